/** What the text of a logged statement shows. Pure. */
import { cacheLast } from "../../lib/cache_last.ts";
import { divisionsOf, lowerCase, parseDottedName, unquote } from "../../mysql/sql/names.ts";
import { type Quoting, quotings, tokensOf } from "../../mysql/sql/tokens.ts";

export interface Statement {
  /** The SQL text, or a summary such as "DELETE rows in shop.orders" for row events. */
  readonly text: string;
  /** The table of a row event. */
  readonly table: string | null;
  /** The default database of an SQL statement, or the database of `table`. */
  readonly database: string;
  /** The names in the text are unknown, so it may name any table. */
  readonly isUndecodable?: boolean;
}

/** A statement as the server reads it with one sql_mode. */
export interface Reading {
  /** Each term and a space. A term is an ASCII word in upper case, a symbol, or else "?". */
  readonly shape: string;
  /** For each term, the names that it joins with dots. Any word can be a name. */
  readonly terms: readonly (readonly string[])[];
}

/** Null stands for any schema, or any table. */
interface WantedTable {
  readonly schema: string | null;
  readonly name: string | null;
}

/** Only a backslash makes the sql_mode matter, because text in double quotes always counts as a name. */
export function parseStatement(sql: string): readonly Reading[] {
  return (sql.includes("\\") ? quotings : [""] as const).map((quoting) => readWith(sql, quoting));
}

function readWith(sql: string, quoting: Quoting): Reading {
  const shapes: string[] = [];
  const terms: string[][] = [];
  for (const { kind, text } of tokensOf(sql, quoting)) {
    if (kind === "space") continue;
    const isName = kind !== "symbol" && !text.startsWith("'");
    const names = isName ? [kind === "quoted" ? unquote(text) : text] : [];
    if (isName && shapes.at(-1) === "." && terms.at(-2)?.length) {
      terms.pop();
      terms.at(-1)!.push(...names);
      shapes.splice(-2, 2, "?");
    } else {
      terms.push(names);
      shapes.push(kind === "symbol" || /^\w+$/.test(text) ? text.toUpperCase() : "?");
    }
  }
  return { shape: `${shapes.join(" ")} `, terms };
}

/** The term after the beginning of the shape that `start` matches. */
export function termAfter({ shape, terms }: Reading, start: RegExp): readonly string[] | undefined {
  const matched = start.exec(shape)?.[0];
  return matched === undefined ? undefined : terms[matched.split(" ").length - 1];
}

/** Matches the shape of a statement such as `TRUNCATE t` or `ALTER TABLE t DROP PARTITION p0`. */
const removesRows =
  /^(TRUNCATE|DROP (TABLES?|DATABASE|SCHEMA)|ALTER .* ((DROP|TRUNCATE|EXCHANGE) PARTITION|DISCARD)) /;
/**
 * The word COLUMN is optional. `ALTER TABLE t DROP a` matches, and `ALTER TABLE t DROP INDEX a`
 * does not.
 */
const dropsColumn =
  /^ALTER TABLE .* DROP (?!(INDEX|KEY|PRIMARY|FOREIGN|CHECK|CONSTRAINT|DEFAULT) )/;

/** Whether this DDL may remove rows or the values of a column. */
export function removesData(sql: string): boolean {
  return parseStatement(sql).some(({ shape }) =>
    removesRows.test(shape) || dropsColumn.test(shape)
  );
}

/** A server may ignore the case of names, so this always does. */
export function isSameName(wanted: string | null, name: string | undefined): boolean {
  return name !== undefined && (wanted === null || lowerCase(wanted) === lowerCase(name));
}

/** A term is TABLE, SCHEMA.TABLE, or one of these and a column. `database` is the default. */
export function isTableTerm(
  [first, second]: readonly string[],
  database: string,
  { schema, name }: WantedTable,
): boolean {
  return isSameName(name, first) && isSameName(schema, database) ||
    isSameName(name, second) && isSameName(schema, first);
}

/** Also true for a column or alias with the table's name, and if the statement drops its schema. */
export function namesTable(reading: Reading, database: string, table: WantedTable): boolean {
  const [dropped] = termAfter(reading, /^DROP (DATABASE|SCHEMA) (IF EXISTS )?/) ?? [];
  if (dropped !== undefined) return table.schema !== null && isSameName(table.schema, dropped);
  return reading.terms.some((term) => isTableTerm(term, database, table));
}

const tablesNamed = cacheLast((name: string): readonly WantedTable[] => {
  const parts = parseDottedName(name);
  const tables: WantedTable[] = [...divisionsOf(parts.length > 0 ? parts : name.split("."))];
  if (parts.length === 1 || !name.includes("`")) {
    tables.push({ schema: null, name: parts.join(".") || name });
  }
  return tables;
});

/** `name` is TABLE, SCHEMA.TABLE or SCHEMA.*. Without backticks, any dot may also belong to a name. */
export function touchesTable(statement: Statement, name: string): boolean {
  const { text, table, database, isUndecodable } = statement;
  if (isUndecodable) return true;
  const tables = tablesNamed(name);
  if (table !== null) return tables.some((one) => isTableTerm([table], database, one));
  return parseStatement(text).some((sql) => tables.some((one) => namesTable(sql, database, one)));
}
