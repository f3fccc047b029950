/**
 * Parts of the statements of an undo. They use these aliases: `t` is the row on the primary, `o` has its
 * old values from before the selection, and `n` its new ones from after it. Pure.
 */
import { quoteTable } from "../../mysql/facts/engines.ts";
import { jsonTypes } from "../table_import/json.ts";
import { importedValue } from "../table_import/sql.ts";
import type { ChangeKind } from "./rows.ts";
import type { Column, Definition, Reference } from "./tables.ts";

/** The column that numbers the images on the decoder, and the changes on the primary. */
export const numberColumn = "xenon_undo_number";
/** For a statement whose time grows with the selection. */
export const longMs = 24 * 3_600_000;

/** Expressions that are equal only for identical values, whatever the collation and time zone. */
export function exactForms({ name, type }: Column, alias: string): readonly string[] {
  const value = `${alias}.${name}`;
  if (type.startsWith("timestamp")) return [`UNIX_TIMESTAMP(${value})`];
  if (hasExactOrder(type)) return [value];
  // CAST yields NULL for a value that exceeds max_allowed_packet.
  const forms = [importedValue(value, type).select, `(${value} IS NULL)`];
  return type === "json" ? [...forms, jsonTypes(value)] : forms;
}

/** The value to assign to a column. MySQL may copy an ENUM or SET by its text, which can be ambiguous. */
export function copied({ name, type }: Column, alias: string): string {
  return /^(enum|set)\(/.test(type) ? `CAST(${alias}.${name} AS UNSIGNED)` : `${alias}.${name}`;
}

/** Whether MySQL compares and sorts values of this type without collation, padding or rounding. */
export function hasExactOrder(type: string): boolean {
  return /^((tiny|small|medium|big)?int|decimal|date|time|year)/.test(type);
}

/** Whether two rows have the same bytes in these columns. */
export function same(columns: readonly Column[], one: string, other: string): string {
  const conditions = columns.flatMap((column) => {
    const others = exactForms(column, other);
    return exactForms(column, one).map((form, index) => `${form} <=> ${others[index]}`);
  });
  return `(${conditions.join(" AND ") || "TRUE"})`;
}

/** Whether an index takes the values as equal. An hour of local time can occur twice. */
export function equal(columns: readonly Column[], one: string, other: string): string {
  const stamps = columns.filter(({ type }) => type.startsWith("timestamp"));
  const conditions = columns.map(({ name }) => `${one}.${name} = ${other}.${name}`);
  return `(${conditions.join(" AND ")} AND ${same(stamps, one, other)})`;
}

export function references(
  { columns, otherColumns }: Reference,
  own: string,
  other: string,
): string {
  return columns.map(({ name }, at) => `${other}.${otherColumns[at]} = ${own}.${name}`).join(
    " AND ",
  );
}

export function hasNoNull(columns: readonly Column[], alias: string): string {
  return columns.map(({ name }) => `${alias}.${name} IS NOT NULL`).join(" AND ");
}

/** Follows JOIN. A scan would lock rows that the selection has not changed. */
export function rowWithKey(table: Definition, keyOf: string, alias = "t"): string {
  const { name, columns } = table.key;
  return `${quoteTable(table)} AS ${alias} FORCE INDEX (${name}) ` +
    `ON ${equal(columns, alias, keyOf)}`;
}

/** Follows FROM. */
export function stagedRows(
  { oldRows, newRows }: Record<"oldRows" | "newRows", string>,
  kind: ChangeKind,
): string {
  const ofOld = `${oldRows} AS o FORCE INDEX (PRIMARY)`;
  const ofNew = `${newRows} AS n FORCE INDEX (PRIMARY)`;
  if (kind !== "updated") return kind === "deleted" ? ofOld : ofNew;
  return `${ofNew} STRAIGHT_JOIN ${ofOld} ON o.${numberColumn} = n.${numberColumn}`;
}

export function hasNumber(alias: string, numbers: readonly number[]): string {
  const sorted = Uint32Array.from(numbers).sort();
  const column = `${alias}.${numberColumn}`;
  const isRange = sorted.length > 0 && sorted.every((number, at) => number === sorted[0]! + at);
  return isRange
    ? `${column} BETWEEN ${sorted[0]} AND ${sorted.at(-1)}`
    : `${column} IN (${numbers})`;
}
