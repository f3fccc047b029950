/** What the text of a logged statement shows. Pure. */
import { readingsOf } from "../../mysql/sql/tokens.ts";

export interface Statement {
  /** The SQL text, or a summary such as "DELETE rows in shop.orders" for row events. */
  readonly text: string;
  /** The table of a row event. */
  readonly table: string | null;
  /** The default database of an SQL statement, or the database of `table`. */
  readonly database: string;
}

const removesRows =
  /^(truncate|drop (tables?|database|schema)|alter .* ((drop|truncate|exchange) partition|discard))\b/;
/** The word COLUMN is optional. */
const dropsColumn =
  /^alter table\b.*\bdrop\b(?! (index|key|primary|foreign|check|constraint|default)\b)/is;

/** Whether this DDL may remove rows or the values of a column. */
export function removesData(sql: string): boolean {
  return readingsOf(sql).some((one) =>
    removesRows.test(withoutQuotes(one)) || dropsColumn.test(one)
  );
}

/** Quotes depend on the client's sql_mode. */
function withoutQuotes(sql: string): string {
  return sql.replace(/[`"]*\.[`"]*/g, ".").replace(/[`"]+/g, " ")
    .replace(/\s+/g, " ").trim().toLowerCase();
}

/** `name` is TABLE or DATABASE.TABLE. SQL is matched by words, so a column of that name matches too. */
export function touchesTable({ text, table, database }: Statement, name: string): boolean {
  const plain = withoutQuotes(name);
  const [schema, wanted = ""] = plain.includes(".") ? plain.split(/\.(.*)/s) : [undefined, plain];
  const inSchema = schema === undefined || schema === withoutQuotes(database);
  if (table !== null) return inSchema && withoutQuotes(table) === wanted;
  const sql = readingsOf(text).map(withoutQuotes).join(" ; ");
  const word = (pattern: string) => new RegExp(`(?<![\\w$.])${pattern}(?![\\w$])`).test(sql);
  if (schema === undefined) return word(`(?:[\\w$]*\\.)?${RegExp.escape(wanted)}`);
  return word(`${RegExp.escape(schema)} ?\\. ?${RegExp.escape(wanted)}`) ||
    (inSchema && word(RegExp.escape(wanted))) ||
    word(`drop (database|schema) (if exists )?${RegExp.escape(schema)}`);
}
