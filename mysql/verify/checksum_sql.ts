/** The queries that divide a table into key ranges and compute their checksums. Pure. */
import { Buffer } from "node:buffer";
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";
import { quoteIdentifier, quoteString } from "../sql/quote.ts";
import { type Column, type Table } from "./table.ts";
import { quoteTable } from "../facts/engines.ts";

/** The values of the key columns. Strings are in hexadecimal, which preserves any character set. */
export type Key = readonly string[];

/** The rows with `after` < key <= `through`. Null is unbounded. */
export interface KeyRange {
  readonly after: Key | null;
  readonly through: Key | null;
}

export const wholeTable: KeyRange = { after: null, through: null };

const exactNumber = /^((tiny|small|medium|big)?int|decimal)\b/;
const stringType = /^(var)?(char|binary)\b/;

/**
 * Selects the row count and the sum of the rows' checksums. Unlike CHECKSUM TABLE, the result does
 * not depend on the row format or the MySQL version, and the results of ranges add up.
 *
 * Duplicate rows would cancel each other in an XOR. CRC32 is linear, so values that are swapped
 * between rows could cancel too; the second CRC32, of the first one's digits, prevents that.
 */
export function checksumQuery(table: Table, range: KeyRange, part = 0): string {
  return `SELECT ${part} AS part, COUNT(*) AS count, IFNULL(SUM(${rowSum(table)}), 0) AS sum ` +
    fromRange(table, range);
}

export function rowsQuery(table: Table, range: KeyRange, values: string): string {
  return `SELECT ${values} ${fromRange(table, range)}`;
}

export function deleteStatement(table: Table, range: KeyRange): string {
  return `DELETE FROM ${quoteTable(table)} WHERE ${condition(table.key, range, literal) || "TRUE"}`;
}

export const smallRowsMax = 2_000;

/** Stops one row beyond `smallRowsMax`, because MySQL's estimate of the size may be outdated. */
export function smallChecksumQuery(table: Table): string {
  const part = rowSum(table);
  return `SELECT COUNT(*) AS count, IFNULL(SUM(part), 0) AS sum FROM (SELECT ${part} AS part ` +
    `${fromRange(table, wholeTable)} LIMIT ${smallRowsMax + 1}) AS small`;
}

function rowSum({ columns }: Table): string {
  return `CRC32(CRC32(CONCAT_WS(',', ${columns.map(columnValue).join(", ") || "''"})))`;
}

/** Selects the key of the range's row number `rows`, if it has that many. */
export function boundaryQuery(table: Table, range: KeyRange, rows: number): string {
  const names = table.key.map(({ name }) => quoteIdentifier(name)).join(", ");
  const values = table.key.map(({ name, type }, at) =>
    `${stringType.test(type) ? "HEX" : "CONCAT"}(${quoteIdentifier(name)}) AS k${at}`
  );
  return `SELECT ${values.join(", ")} FROM (SELECT ${names} ${fromRange(table, range)} ` +
    `ORDER BY ${names} LIMIT ${rows - 1}, 1) AS boundary`;
}

/** Makes a query lock the rows that it reads. */
export function sharedLockClause(version: Version, waits: boolean): string {
  return !waits && has(version, "FOR SHARE NOWAIT") ? "FOR SHARE NOWAIT" : "LOCK IN SHARE MODE";
}

/** The rows per query that would take `targetMs`, growing at most eightfold. */
export function nextRowCount(rows: number, tookMs: number, targetMs: number): number {
  return Math.min(1_000_000, Math.ceil(rows * Math.min(8, targetMs / Math.max(1, tookMs))));
}

/** The range as a condition that an operator can use in a query. TIMESTAMP values are in UTC. */
export function describeRange(key: readonly Column[], range: KeyRange): string {
  return condition(key, range, readableLiteral).replace(/\p{Cc}/gu, "?") || "all rows";
}

/** Always a number, or empty for NULL, so no value can contain the separator or be too long. */
function columnValue({ name, type, nullable }: Column): string {
  const value = asNumber(quoteIdentifier(name), type);
  return nullable ? `IFNULL(${value}, '')` : value;
}

function asNumber(column: string, type: string): string {
  // A FLOAT is printed with only six digits unless it is converted to DOUBLE.
  if (/^(float|double)/.test(type)) return `CRC32(${column} + 0e0)`;
  if (type.startsWith("vector")) return `CRC32(HEX(${column}))`;
  return exactNumber.test(type) ? column : `CRC32(${column})`;
}

function fromRange(table: Table, range: KeyRange): string {
  const index = table.index === "" ? "" : ` FORCE INDEX (${quoteIdentifier(table.index)})`;
  const where = condition(table.key, range, literal) || "TRUE";
  return `FROM ${quoteTable(table)}${index} WHERE ${where}`;
}

/** MySQL uses no index for `(a, b) > (1, 2)`, so the comparison is written out. */
function condition(key: readonly Column[], range: KeyRange, format: typeof literal): string {
  const bound = (values: Key, leading: string, last: string) =>
    key.reduceRight((rest, column, at) => {
      const name = quoteIdentifier(column.name);
      const value = format(column, values[at] ?? "");
      return rest === ""
        ? `${name} ${last} ${value}`
        : `(${name} ${leading} ${value} OR ${name} = ${value} AND ${rest})`;
    }, "");
  const { after, through } = range;
  return [after && bound(after, ">", ">"), through && bound(through, "<", "<=")]
    .filter(Boolean).join(" AND ");
}

/** Numbers are not quoted, because MySQL would compare them as DOUBLE. */
function literal({ name, type, collation }: Column, value: string): string {
  const isString = stringType.test(type);
  if (!isString && !exactNumber.test(type)) return quoteString(value);
  if (!(isString ? /^[0-9A-F]*$/ : /^-?\d+(\.\d+)?$/).test(value)) {
    throw new RangeError(`The key range has an invalid value for ${quoteIdentifier(name)}`);
  }
  if (!isString) return value;
  return collation === "" ? `X'${value}'` : `_${collation.split("_")[0]} X'${value}'`;
}

function readableLiteral(column: Column, value: string): string {
  if (!/^(utf8|latin1|ascii)/.test(column.collation)) return literal(column, value);
  const decoded = Buffer.from(value, "hex").toString();
  const printable = column.collation.startsWith("utf8") ? /^\P{C}*$/u : /^[ -~]*$/;
  return printable.test(decoded) ? quoteString(decoded) : literal(column, value);
}
