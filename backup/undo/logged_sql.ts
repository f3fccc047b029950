/** Recognizes the tables that a logged SQL statement changes. */
import { bodyBytesMax } from "../../mysql/binary_log/log_file.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { type Statement, touchesTable } from "../archive/statements.ts";

const tokens =
  /`[^`]*`|"[^"]*"|'[^'\\]*(?:\\.[^'\\]*)*'|\/\*!\d*|\/\*.*?\*\/|\*\/|(?:#|--\s)[^\n]*/gs;
const name = '(?:`[^`]*`|"[^"]*"|[\\w$\\P{ASCII}])+';
const qualified = `${name}(?: ?\\. ?${name})?`;
const ddl =
  /^(ALTER TABLE|DROP (TABLES?|INDEX|DATABASE|SCHEMA)|RENAME TABLES?|TRUNCATE|CREATE UNIQUE)\b/i;
const alteredTable = new RegExp(`^ALTER TABLE ?${qualified}`, "iu");
const harmlessClause = [
  `ADD (?:INDEX|KEY)\\b ?(?:${name})? ?\\((?:[^()]|\\(\\d+\\))*\\)`,
  "(?:ALGORITHM|LOCK|AUTO_INCREMENT) ?=? ?\\w+",
].join("|");
const harmlessClauses = new RegExp(`^(?: ?(?:${harmlessClause}) ?(?:,|$))+$`, "iu");
/** A longer statement may have been cut, because a character has up to three bytes. */
const wholeLengthMax = bodyBytesMax / 4;

function withoutComments(sql: string): string {
  return sql.replace(tokens, (token) => /^[`"']/.test(token) ? token : " ")
    .replace(/\s+/g, " ").trim();
}

/** In case of doubt, a statement counts as a change. */
export function changesTable(statement: Statement, table: TableName): boolean {
  if (statement.table !== null) return false;
  const sql = withoutComments(statement.text);
  if (!ddl.test(sql)) return false;
  const head = alteredTable.exec(sql)?.[0];
  if (head === undefined && statement.text.length > wholeLengthMax) return true;
  if (head !== undefined && harmlessClauses.test(sql.slice(head.length))) return false;
  const text = head === undefined || /\b(RENAME|EXCHANGE)\b/i.test(sql) ? sql : head;
  // A search would divide the name at the schema's dot.
  if (table.schema.includes(".")) {
    return [table.schema, table.name].some((part) =>
      text.toLowerCase().includes(part.toLowerCase())
    );
  }
  return touchesTable({ ...statement, text }, `${table.schema}.${table.name}`);
}

/** Such a statement does not name the parent table. */
export function dropsForeignKey({ table, text }: Statement): boolean {
  return table === null &&
    /^ALTER TABLE\b.*\bDROP (FOREIGN KEY|CONSTRAINT)\b/i.test(withoutComments(text));
}

const firstWords = "UPDATE|DELETE FROM|(?:INSERT|REPLACE)(?: IGNORE)? INTO|TRUNCATE(?: TABLE)?|" +
  "(?:ALTER|DROP) TABLE(?: IF EXISTS)?";
const firstTable = new RegExp(
  `^(?:${firstWords})(?: LOW_PRIORITY)?(?: IGNORE)? (?:(${name}) ?\\. ?)?(${name})`,
  "iu",
);

/** The first table of a common statement, for the advice after a refusal. */
export function namedTable({ text, database }: Omit<Statement, "table">): TableName | null {
  const [, schema, table] = firstTable.exec(withoutComments(text)) ?? [];
  if (table === undefined) return null;
  const unquoted = (name: string) => name.replace(/^[`"]|[`"]$/g, "").replaceAll("``", "`");
  return { schema: schema === undefined ? database : unquoted(schema), name: unquoted(table) };
}
