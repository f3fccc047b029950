/** Reads and writes the SQL that recreates a table and its values on another server. Pure. */
import { Buffer } from "node:buffer";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import type { TableName } from "../../mysql/verify/table.ts";

/**
 * Stored definitions may mix character sets, so they are handled as bytes: strings with one character
 * for each byte.
 */
export function toBytes(text: string): string {
  return Buffer.from(text).toString("latin1");
}

export function fromBytes(bytes: string): string {
  return Buffer.from(bytes, "latin1").toString();
}

export interface ImportedValue {
  /** Selects the value as bytes, which no character set or driver converts. */
  readonly select: string;
  readonly literal: (value: Buffer) => string;
}

/** `name` is quoted. */
export function importedValue(name: string, type: string): ImportedValue {
  const column = (value: string, literal: ImportedValue["literal"]): ImportedValue => ({
    select: `CAST(${value} AS BINARY)`,
    literal,
  });
  const quoted = (value: Buffer) => `'${value.toString()}'`;
  if (isNumbered(type)) return column(`CAST(${name} AS UNSIGNED)`, String);
  // A FLOAT is printed with only six digits unless it is converted to DOUBLE.
  if (/^(float|double)/.test(type)) return column(`${name} * 1e0`, quoted);
  if (/^((tiny|small|medium|big)?int|decimal|date|time|year)/.test(type)) {
    return column(name, quoted);
  }
  return column(name, hexLiteral);
}

/** Whether the values of a type are imported by their numbers. */
export function isNumbered(type: string): boolean {
  return /^(enum|set|bit)\b/.test(type);
}

export function hexLiteral(value: Buffer): string {
  return `X'${value.toHex()}'`;
}

/**
 * Hides the content of strings and names, and keeps every position. `a 'b,c'` becomes `a '___'`.
 */
export function masked(sql: string): string {
  return sql.replace(
    /`[^`]*`|'[^'\\]*(?:\\.[^'\\]*)*'/gs,
    (quoted) => quoted[0]!.padEnd(quoted.length - 1, "_") + quoted[0],
  );
}

/** Removes the matches of a global pattern outside strings and names. */
export function withoutMatches(sql: string, pattern: RegExp): string {
  return [...masked(sql).matchAll(pattern)].reduceRight(
    (rest, { index, 0: found }) => rest.slice(0, index) + rest.slice(index + found.length),
    sql,
  );
}

/**
 * Divides `sql` at the list whose opening parenthesis is the end of the first match; null if there
 * is none. `KEY (a,f(b,c)) x` has the items `a` and `f(b,c)`, between `KEY (` and `) x`.
 */
export function splitAtList(sql: string, start: RegExp) {
  const plain = masked(sql);
  const found = start.exec(plain);
  if (found === null) return null;
  const first = found.index + found[0].length;
  const items: string[] = [];
  let from = first;
  let depth = 0;
  for (let at = first; at < plain.length; at++) {
    if (depth === 0 && (plain[at] === "," || plain[at] === ")")) {
      items.push(sql.slice(from, at));
      from = at + 1;
    }
    if (plain[at] === "(") depth++;
    else if (plain[at] === ")" && depth-- === 0) {
      return { before: sql.slice(0, first), items, after: sql.slice(at) };
    }
  }
  return null;
}

/** Changes the items of the list that `splitAtList` finds. */
export function changeList(
  sql: string,
  start: RegExp,
  change: (items: readonly string[]) => readonly string[],
): string {
  const list = splitAtList(sql, start);
  return list === null ? sql : list.before + change(list.items).join() + list.after;
}

/** The first name in a line of the definition. */
export function nameOf(item: string): string {
  return fromBytes(/`((?:[^`]|``)+)`/.exec(item)?.[1] ?? "").replaceAll("``", "`");
}

/**
 * Replaces a schema in the text of a view, in which MySQL qualifies and quotes every name. Only the
 * first part of a name such as shop.orders.id changes, and no string does.
 */
export function renameSchema(view: string, from: string, to: string): string {
  const [old, wanted] = [from, to].map((schema) => `${toBytes(quoteIdentifier(schema))}.`);
  return view.replace(
    /(?:(?:`[^`]*`)+\.?)+|'[^'\\]*(?:\\.[^'\\]*)*'/gs,
    (token) => token.startsWith(old!) ? wanted + token.slice(old!.length) : token,
  );
}

export interface ForeignKey {
  readonly name: string;
  readonly parent: TableName;
  /** Quoted. */
  readonly columns: readonly string[];
  readonly parentColumns: readonly string[];
  readonly actions: string;
}

/** A quoted name, in which a backtick is doubled. */
const name = "`(?:[^`]|``)+`";
/** Quoted names in parentheses. The group is the text between those. */
const names = `\\(((?:${name}|[, ])+)\\)`;
/**
 * A line of SHOW CREATE TABLE with the comma before it. Without the backticks: `CONSTRAINT fk
 * FOREIGN KEY (a, b) REFERENCES shop.parent (x, y) ON DELETE CASCADE`. The groups are `fk`, `a, b`,
 * `shop` (absent for the table's own schema), `parent`, `x, y` and the actions.
 */
const foreignKey = new RegExp(
  `,\\n  CONSTRAINT (${name}) FOREIGN KEY ${names} REFERENCES (?:(${name})\\.)?(${name}) ${names}([A-Z ]*)`,
  "g",
);

/** Divides the result of SHOW CREATE TABLE into the foreign keys, and the rest after the table's name. */
export function splitDefinition(created: string, schema: string) {
  const unquote = (quoted = "") => quoted.slice(1, -1).replaceAll("``", "`");
  const list = (quoted = "") => quoted.match(new RegExp(name, "g")) ?? [];
  return {
    body: created.replace(new RegExp(`^[^\`]*${name}`), "").replace(foreignKey, ""),
    foreignKeys: [...created.matchAll(foreignKey)].map((
      [, key, columns, parentSchema, parent, parentColumns, actions = ""],
    ): ForeignKey => ({
      name: unquote(key),
      parent: { schema: unquote(parentSchema) || schema, name: unquote(parent) },
      columns: list(columns),
      parentColumns: list(parentColumns),
      actions,
    })),
  };
}

/**
 * From SHOW CREATE TRIGGER, because information_schema loses the escapes in string literals. It is
 * the text after the first unquoted FOR EACH ROW.
 */
export function triggerBody(created: string): string {
  const head = /^(?:`[^`]*`|"[^"]*"|[^`"])*?\bFOR\s+EACH\s+ROW\b/i.exec(created);
  if (head === null) throw new Error("Cannot read the definition of a trigger");
  return created.slice(head[0].length);
}
