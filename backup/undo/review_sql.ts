/** The text of the SQL file that an operator can review and run in place of an undo. Pure. */
import { type Buffer, isAscii, isUtf8 } from "node:buffer";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { jsonExpression, selectJson, splitJson } from "../table_import/json.ts";
import { hexLiteral, importedValue, isNumbered } from "../table_import/sql.ts";
import { setMarker } from "./markers.ts";
import type { RefusalReason } from "./refusal.ts";
import { hasExactOrder } from "./sql.ts";
import type { Column, Definition, Reference } from "./tables.ts";

/** Why the statements are not an exact undo. */
export interface Caveat {
  readonly reason: RefusalReason | "conflicts" | "order";
  readonly message: string;
}

/** The results of `selectValue`, by column. Null if the row did not exist. */
export type Values = ReadonlyMap<Column, Buffer | null> | null;

/** A user variable tells the statement of a child whether its parent was restored. */
export interface Family {
  /** The number of the change, if it restores a parent or may need a `correction`. */
  readonly own: number | null;
  readonly parents: readonly number[];
}

const consequences: Readonly<Partial<Record<Caveat["reason"], string>>> = {
  gap: "The changes of those transactions are unknown",
  statement: "Check what that transaction did",
  laterStatement: "Only the guards protect its changes",
  xa: "Check that it was committed",
  partialImage: "Those changes are left out",
  size: "Rows that are too large are left out, and the file is one transaction",
  ddl: "Values are matched to today's columns by position, and rows that do not fit are left out",
  system: "Prefer the statements that MySQL has for that table",
  engine: "ROLLBACK may not work there",
  key: "Each change is reversed on any row with equal values, and a second run repeats it",
  documentId: "Rebuild the full-text index afterwards",
  trigger:
    "The triggers of that table fire for these statements. Rows of other tables follow them " +
    "unless they are needed earlier, and are skipped if a trigger has already changed them",
  cascade: "Those rows are left out, and need a backup",
  movedKey: "Check the parents of those rows",
};

export function caveatOf({ reason, message }: Caveat): Caveat {
  return { reason, message: [message, consequences[reason]].filter(Boolean).join(". ") };
}

export function scriptStart(gtid: string, caveats: readonly Caveat[], needsUtc: boolean): string {
  const comments = [
    `Reverses row changes of ${gtid}`,
    "Run it with mysql < FILE, which stops at an error and then commits nothing.",
    "A statement has no effect if its row has other values than those changes left.",
    "With IGNORE, it also has no effect if a constraint rejects the row.",
    "A row that is replaced or changed back after this file was written passes that guard.",
    ...needsUtc ? ["Triggers and generated columns are computed in UTC."] : [],
    ...caveats.map(({ reason, message }) => `Caveat (${reason}): ${message}.`),
  ];
  return [
    ...comments.map((line) => `-- ${line.replace(/\p{Cc}/gu, "?")}`),
    "SET NAMES utf8mb4;",
    "SET SESSION sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', @restored = 0;",
    ...needsUtc ? ["SET SESSION time_zone = '+00:00';"] : [],
    "START TRANSACTION;\n",
  ].join("\n");
}

/** The marker keeps the file's transaction out of the time range of a later undo. */
export function scriptEnd(gtid: string, statements: number): string {
  return `${setMarker(gtid)};\nCOMMIT;\n` +
    `SELECT @restored AS restored, ${statements} - @restored AS skipped;\n`;
}

export const partStart = "SET @before = @restored;\n";

/** Outside a stored program, SQL cannot raise an error. An invalid value does that, and shows the text. */
export function partEnd(statements: number): string {
  return `SET SESSION sql_mode = IF(@restored - @before IN (0, ${statements}), @@sql_mode,\n` +
    "  'a transaction would be undone only in part: ROLLBACK and write the file again');\n";
}

/** Such a statement has no effect if other work has written those columns, which is no conflict. */
export function changesOnlyIgnored(old: Values, latest: Values): boolean {
  return old !== null && latest !== null &&
    old.keys().every((one) =>
      one.isIgnored || one.isGenerated || literal(one, old) === literal(one, latest)
    );
}

/** Keeps a statement out of the count of `partEnd`. */
export function uncounted(sql: string): string {
  return `SET @before = @before - @restored;\n${sql}SET @before = @before + @restored;\n`;
}

export function selectValue({ name, type }: Column, alias: string): string {
  return type === "json"
    ? selectJson(`${alias}.${name}`)
    : importedValue(`${alias}.${name}`, type).select;
}

/** Null if the row has no lasting change. `table` has all of today's columns. */
export function reversal(
  table: Definition,
  old: Values,
  latest: Values,
  { own, parents }: Family = { own: null, parents: [] },
): string | null {
  const guards = parents.map((parent) => `@parent_${parent} = 1`);
  const sql = latest === null ? insertion(table, old!, guards) : change(table, old, latest, guards);
  const forChildren = own === null ? "" : `, @parent_${own} = ROW_COUNT()`;
  return sql && `${sql};\nSET @restored = @restored + ROW_COUNT()${forChildren};\n`;
}

/**
 * Sets a row back again if the file has restored it, and a trigger has changed it since. The file holds
 * its lock, so no client has. Only the columns that the selection has `updated` are corrected: if the
 * filters have kept a trigger's updates, the old row lacks what the triggers now add.
 */
export function correction(
  table: Definition,
  old: Values,
  latest: Values,
  { own, updated }: { readonly own: number; readonly updated: ReadonlySet<Column> },
): string | null {
  const key = table.key.columns;
  if (old === null || key.length === 0) return null;
  const columns = [...old.keys()].filter((one) =>
    updated.has(one) && !one.isGenerated && !key.includes(one) &&
    (latest === null || !one.isIgnored && literal(one, old) !== literal(one, latest))
  );
  if (columns.length === 0) return null;
  const assignments = table.columns.filter((one) => one.isAutomatic || columns.includes(one))
    .map((one) => `${one.name} = ${columns.includes(one) ? literal(one, old) : one.name}`);
  const guards = [
    ...key.map((one) => equals(one, old)),
    `@parent_${own} = 1`,
    `(${columns.map((one) => holds(one, old)).join(" AND ")}) IS NOT TRUE`,
  ];
  const where = `\n  WHERE ${guards.join(" AND ")}`;
  return `UPDATE ${quoteTable(table)} SET ${assignments.join(", ")}${where};\n`;
}

function insertion(
  table: Definition,
  old: NonNullable<Values>,
  ofParents: readonly string[],
): string {
  const columns = [...old.keys()].filter(({ isGenerated }) => !isGenerated);
  const names = columns.map(({ name }) => name).join(", ");
  const insert = `INSERT${ignoring(table)} INTO ${quoteTable(table)} (${names})\n` +
    `  SELECT ${columns.map((column) => literal(column, old)).join(", ")}`;
  const hasKey = table.key.columns.map((column) => equals(column, old)).join(" AND ");
  const existing = `SELECT 1 FROM ${quoteTable(table)} WHERE ${hasKey}`;
  const guards = hasKey === "" ? ofParents : [`NOT EXISTS (${existing})`, ...ofParents];
  return guards.length === 0 ? insert : `${insert}\n  FROM DUAL WHERE ${guards.join(" AND ")}`;
}

function change(
  table: Definition,
  old: Values,
  latest: NonNullable<Values>,
  ofParents: readonly string[],
): string | null {
  const key = table.key.columns;
  const columns = [...latest.keys()].filter(({ isGenerated }) => !isGenerated);
  const changed = columns.filter((one) =>
    old === null || literal(one, old) !== literal(one, latest)
  );
  const guarded = key.length === 0
    ? columns
    : [...key, ...changed.filter(({ isIgnored }) => !isIgnored)];
  const guards = [
    ...key.map((one) => equals(one, latest)),
    ...guarded.map((one) => holds(one, latest)),
    ...ofParents,
  ];
  if (old === null) guards.push(...hasNoChildren(table, latest));
  const limit = key.length === 0 ? " LIMIT 1" : "";
  const where = `\n  WHERE ${[...new Set(guards)].join(" AND ")}${limit}`;
  if (old === null) return `DELETE FROM ${quoteTable(table)}${where}`;
  if (changed.length === 0) return null;
  const valueOf = (one: Column) => {
    if (!changed.includes(one)) return one.name;
    return one.isIgnored
      ? `IF(${holds(one, latest)}, ${literal(one, old)}, ${kept(one)})`
      : literal(one, old);
  };
  const assignments = table.columns.filter((one) => one.isAutomatic || changed.includes(one))
    .map((one) => `${one.name} = ${valueOf(one)}`);
  return `UPDATE${ignoring(table)} ${quoteTable(table)} SET ${assignments.join(", ")}${where}`;
}

/**
 * One rejected row would otherwise fail the whole file. With triggers that is the safer result, because
 * IGNORE keeps what a BEFORE trigger has written for a skipped row.
 */
function ignoring({ triggers }: Definition): string {
  return triggers.length === 0 ? " IGNORE" : "";
}

/**
 * An expression for each of `obstacles`, which counts the rows on the primary that would prevent the
 * reversal. Only the keys that it changes can have any.
 */
export function obstacleCounts(table: Definition, old: Values, latest: Values): readonly string[] {
  const changed = <Key extends Pick<Reference, "columns">>(keys: readonly Key[], row: Values) =>
    keys.filter(({ columns }) =>
      columns.every((one) => (row?.get(one) ?? null) !== null) &&
      columns.some((one) => literal(one, old) !== literal(one, latest))
    );
  const duplicates = changed(table.uniqueKeys, old).filter(({ isPlain }) => isPlain).map((key) => {
    const hasOld = key.columns.map((column) => equals(column, old));
    // With a collation, the row itself can have a value that equals the old one.
    const isItself = key.columns.map((column) => `${column.name} <=> ${literal(column, latest)}`);
    return `EXISTS (SELECT 1 FROM ${quoteTable(table)} ` +
      `WHERE ${hasOld.join(" AND ")} AND NOT (${isItself.join(" AND ")}))`;
  });
  const parents = changed(table.parents, old)
    .map((key) => `(NOT EXISTS (SELECT 1 ${relatedRows(key, old)}))`);
  const children = changed(table.children, latest)
    .map((key) => `(SELECT COUNT(*) ${relatedRows(key, latest)})`);
  return [duplicates, parents, children].map((terms) => terms.join(" + ") || "0");
}

function relatedRows({ columns, other, otherColumns }: Reference, row: Values): string {
  const references = columns.map((column, at) => `${otherColumns[at]} = ${literal(column, row)}`);
  return `FROM ${quoteTable(other)} WHERE ${references.join(" AND ")}`;
}

/** As a result of IF, a VECTOR is an error, and a FLOAT is rounded to six digits. */
function kept({ name, type }: Column): string {
  if (/^(vector|float)/.test(type)) return importedValue(name, type).select;
  return isNumbered(type) ? `CAST(${name} AS UNSIGNED)` : name;
}

/** A cascade would change later rows. Only a derived table can read the table of a DELETE. */
function hasNoChildren({ children }: Definition, row: Values): readonly string[] {
  return children.map((key) =>
    `NOT EXISTS (SELECT 1 FROM (SELECT 1 ${relatedRows(key, row)} LIMIT 1) AS child)`
  );
}

/** Can use an index. */
function equals(column: Column, row: Values): string {
  return `${column.name} = ${literal(column, row)}`;
}

/** Compares the bytes. */
function holds(column: Column, row: Values): string {
  const { name, type } = column;
  const value = row?.get(column) ?? null;
  // IS NULL can be true for a zero date or the last inserted ID, and a VECTOR allows no other comparison.
  if (value === null) return `${name} ${type.startsWith("vector") ? "IS" : "<=>"} NULL`;
  if (hasExactOrder(type)) return equals(column, row);
  const bytes = type === "json" ? splitJson(value).text : value;
  return `${importedValue(name, type).select} = ${quoted(bytes)}`;
}

function literal(column: Column, row: Values): string {
  const { name, type, collation } = column;
  const value = row?.get(column) ?? null;
  if (value === null) return "NULL";
  if (type === "json") {
    const { text, types } = splitJson(value);
    return `CAST(${jsonExpression(quoted(text), text, types)} AS JSON)`;
  }
  // MySQL may compare a number with a string as a DOUBLE.
  if (/^((tiny|small|medium|big)?int|decimal)/.test(type)) return String(value);
  const isReadable = collation.startsWith("utf8") ||
    /^(latin1|ascii)/.test(collation) && isAscii(value);
  return isReadable && !isNumbered(type) ? quoted(value) : importedValue(name, type).literal(value);
}

/** Text that a terminal or the mysql client would interpret is in hexadecimal. */
function quoted(value: Buffer): string {
  const text = value.toString();
  if (!isUtf8(value) || /[\p{C}\p{Zl}\p{Zp}\\]/u.test(text)) return hexLiteral(value);
  return `'${text.replaceAll("'", "''")}'`;
}
