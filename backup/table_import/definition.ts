/**
 * Reads the exact definition of a table. SHOW CREATE TABLE prints "?" for some characters, rounds FLOAT
 * defaults and rewrites expressions, so those parts come from the data dictionary or from stored values.
 */
import { Buffer } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { has } from "../../mysql/capabilities.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { quoteIdentifier, quoteString } from "../../mysql/sql/quote.ts";
import { type Row, text } from "../../mysql/sql/rows.ts";
import type { Table, TableName } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { withExpressions } from "./expressions.ts";
import { type DefinedIndex, isIndex, readIndexes } from "./indexes.ts";
import { readBytes, withSettings } from "./session.ts";
import {
  changeList,
  type ForeignKey,
  fromBytes,
  importedValue,
  masked,
  nameOf,
  splitAtList,
  splitDefinition,
  toBytes,
  withoutMatches,
} from "./sql.ts";
import { isTable } from "../restore/table_names.ts";

export interface DefinedColumn {
  /** Quoted. */
  readonly name: string;
  readonly type: string;
  /** Empty unless the column holds text. */
  readonly collation: string;
  readonly isGenerated: boolean;
}

export interface ExactDefinition {
  readonly table: Table;
  readonly columns: readonly DefinedColumn[];
  /** The bytes of CREATE TABLE after the name, without foreign keys. */
  readonly body: string;
  /** The same, with the expressions as the server has resolved them. */
  readonly resolved: string;
  /** The members and defaults that were read from stored values. */
  readonly values: readonly string[];
  /** The statement that sets the time zone of the TIMESTAMP defaults in `body`. */
  readonly zoneSetting: string;
  /** The clauses without which ALTER TABLE would round a default. */
  readonly floatDefaults: readonly string[];
  /** The columns with DEFAULT NULL, which CREATE TABLE also gives to one whose default was dropped. */
  readonly nullDefaults: readonly string[];
  readonly foreignKeys: readonly ForeignKey[];
  readonly indexes: readonly DefinedIndex[];
  /** Whether an INSERT computes a generated column, a functional index or a CHECK constraint. */
  readonly computes: boolean;
  /** The indexes with one entry for each row, on an expression or a virtual column. */
  readonly computedIndexes: readonly string[];
  /** False for MySQL 5.7, which prints definitions differently. */
  readonly hasDictionary: boolean;
}

/** Finds a generated column, CHECK constraint or functional index in a masked definition. */
export const expressionStart = /GENERATED ALWAYS AS \(| CHECK \(|KEY [`_]+ .*[(,]\(/;
const probe = "xenon_copy_values";
const list = /\(/;
const typeList = /^\s*[`_]+ \w+\(/;

export async function readDefinition(
  server: TableReader,
  name: TableName,
): Promise<ExactDefinition> {
  const rows = await readColumnRows(server, name);
  const show = async () =>
    (await readBytes(server, `SHOW CREATE TABLE ${quoteTable(name)}`))["Create Table"]!;
  const inUtc = await show();
  const zoneSetting = `SET SESSION time_zone = '${zoneOfDefaults(inUtc, rows)}'`;
  const created = /timestamp/.test(inUtc) ? await withSettings(server, zoneSetting, show) : inUtc;
  const { before, items, after } = splitAtList(splitDefinition(created, name.schema).body, list)!;
  const floatDefaults: string[] = [];
  const values: string[] = [];
  // The columns are the first items.
  for (const [index, row] of rows.entries()) {
    const stored = await readStoredValues(server, name, { row, rows });
    items[index] = withValues(items[index]!, stored);
    values.push(JSON.stringify(stored));
    if (stored.fallback === null || !text(row, "type").startsWith("float")) continue;
    floatDefaults.push(`ALTER COLUMN ${columnOf(row).name} SET DEFAULT ${stored.fallback}`);
  }
  const hasDictionary = has(server.version, "expressions in the data dictionary");
  const exact = hasDictionary ? await withExpressions(server, name, { items, rows }) : items;
  return {
    table: (await server.describe(name))!,
    columns: rows.map(columnOf),
    body: before + exact.join() + after,
    resolved: before + items.join() + after,
    values,
    zoneSetting,
    floatDefaults,
    nullDefaults: items.filter((item) => masked(item).includes(" DEFAULT NULL")).map(nameOf),
    foreignKeys: splitDefinition(fromBytes(created), name.schema).foreignKeys,
    indexes: await readIndexes(server, name, { exact, printed: items, rows }),
    computes: expressionStart.test(masked(created)),
    computedIndexes: items.slice(rows.length).filter((item) => isComputedIndex(item, rows)).map(
      nameOf,
    ),
    hasDictionary,
  };
}

/** The dictionary shows a TIMESTAMP default in the time zone of the session that has set it. */
function zoneOfDefaults(inUtc: string, rows: readonly Row[]): string {
  const { items } = splitAtList(inUtc, list)!;
  const timeOf = (value = "") => Date.parse(`${value.replace(" ", "T")}Z`);
  const minutes =
    rows.map((row, at) =>
      text(row, "type").startsWith("timestamp")
        ? (timeOf(text(row, "fallback", "")) - timeOf(/ DEFAULT '([^']*)'/.exec(items[at]!)?.[1])) /
          60_000
        : NaN
    ).find((offset) => Number.isInteger(offset) && offset > -13 * 60 && offset <= 13 * 60) ?? 0;
  return (minutes < 0 ? "-" : "+") +
    new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
}

function isComputedIndex(item: string, columns: readonly Row[]): boolean {
  if (!isIndex(item) || / array\)/.test(masked(item))) return false;
  return splitAtList(item, list)!.items.some((part) =>
    part.startsWith("(") ||
    columns.some((row) => row.name === nameOf(part) && text(row, "extra", "").includes("VIRTUAL"))
  );
}

export function readColumnRows(server: TableReader, name: TableName): Promise<readonly Row[]> {
  return server.query(
    "SELECT COLUMN_NAME AS name, COLUMN_TYPE AS type, COLLATION_NAME AS collation, EXTRA AS extra, " +
      "COLUMN_DEFAULT AS fallback, GENERATION_EXPRESSION AS expression, IS_NULLABLE AS nullable " +
      `FROM information_schema.COLUMNS WHERE ${isTable(name)} ORDER BY ORDINAL_POSITION`,
  );
}

/** The bytes of a column's type, with the exact members of an ENUM or SET. */
export async function readExactType(
  server: TableReader,
  table: TableName,
  column: { readonly row: Row; readonly rows: readonly Row[] },
): Promise<string> {
  const type = toBytes(text(column.row, "type"));
  if (!/^(enum|set)\(/.test(type)) return type;
  const { members } = await readStoredValues(server, table, column);
  return members === null ? type : changeList(type, list, () => members);
}

export function columnOf(row: Row): DefinedColumn {
  return {
    name: quoteIdentifier(text(row, "name")),
    type: text(row, "type"),
    collation: text(row, "collation", ""),
    isGenerated: /(VIRTUAL|STORED) GENERATED/.test(text(row, "extra", "")),
  };
}

/** Literals as bytes; null where the printed ones are exact. */
interface StoredValues {
  readonly members: readonly string[] | null;
  readonly fallback: string | null;
}

async function readStoredValues(
  server: TableReader,
  table: TableName,
  { row, rows }: { readonly row: Row; readonly rows: readonly Row[] },
): Promise<StoredValues> {
  const { name, type, collation } = columnOf(row);
  const printed = text(row, "fallback", "");
  const isExpression = text(row, "extra", "").includes("DEFAULT_GENERATED");
  const isFloat = /^(float|double)/.test(type);
  const read = async (value: string, from: string) => {
    const { select, literal } = importedValue(value, isFloat ? type : "blob");
    const found = await server.query(`SELECT ${select} AS value FROM ${from}`);
    return found.map(({ value }) => Buffer.from(value as Uint8Array)).map((value) =>
      collation.startsWith("utf8") && !value.includes(0)
        ? quoteString(value.toString("latin1"))
        : literal(value)
    );
  };
  // The table may be empty, and DEFAULT() needs a row.
  const oneRow = `(SELECT ${name} FROM (SELECT 1 AS xenon_one) AS xenon_row ` +
    `LEFT JOIN ${quoteTable(table)} AS xenon_table ON FALSE LIMIT 1) AS one`;
  const [fallback = null] = !isExpression && (isFloat ? /[1-9]/ : /[?\ufffd]/).test(printed)
    ? await read(`DEFAULT(${name})`, oneRow)
    : [];
  if (!/^(enum|set)\(.*[?\ufffd]/s.test(type)) return { members: null, fallback };
  // The selected column keeps its default, which may use other columns.
  const used = rows.map((other) => columnOf(other).name).filter((other) =>
    isExpression && other !== name && printed.includes(toBytes(other))
  );
  const temporary = quoteTable({ ...table, name: probe });
  await server.query(
    `CREATE TEMPORARY TABLE ${temporary} ENGINE=InnoDB ` +
      `SELECT ${[...used.map((other) => `NULL AS ${other}`), name]} ` +
      `FROM ${quoteTable(table)} LIMIT 0`,
  );
  try {
    const numbers = splitAtList(type, list)!.items.map((_, at) =>
      `(${type.startsWith("set") ? 1n << BigInt(at) : at + 1})`
    );
    await server.query(`INSERT INTO ${temporary} (${name}) VALUES ${numbers}`);
    return { members: await read(name, temporary), fallback };
  } finally {
    await server.query(`DROP TEMPORARY TABLE ${temporary}`);
  }
}

function withValues(item: string, { members, fallback }: StoredValues): string {
  if (members !== null) item = changeList(item, typeList, () => members);
  const printed = fallback === null ? null : /(?<= DEFAULT )(\w*'['_]*'|\w+)/.exec(masked(item));
  if (printed === null) return item;
  return item.slice(0, printed.index) + fallback + item.slice(printed.index + printed[0].length);
}

/**
 * Names a part of the original that the imported table lacks; null if they are equal. Foreign keys and
 * `nullDefaults` are left out. `reworded` accepts other expressions, which ALTER TABLE stores with
 * their implicit conversions.
 */
export function differenceOf(
  original: ExactDefinition,
  imported: ExactDefinition,
  reworded = false,
): string | null {
  const expected = linesOf(original.body);
  const found = linesOf(imported.body);
  // MySQL does not always print an expression that it has parsed in the same words.
  const sameText = isDeepStrictEqual(expected, found) ||
    isDeepStrictEqual(linesOf(original.resolved), linesOf(imported.resolved));
  if (
    (sameText || reworded && original.computes ||
      original.hasDictionary !== imported.hasDictionary) &&
    original.table.definition.portable === imported.table.definition.portable &&
    isDeepStrictEqual(original.values, imported.values)
  ) return null;
  const lacking = expected.find((line) => !found.includes(line));
  const added = found.find((line) => !expected.includes(line));
  return lacking === undefined && added === undefined
    ? "a column has another collation"
    : fromBytes(`${lacking ?? "nothing"} became ${added ?? "nothing"}`).replace(/\p{Cc}/gu, " ");
}

/** Without the counter, and the spelling that depends on a table's history. Collations are compared separately. */
function linesOf(body: string): readonly string[] {
  const { items, after } = splitAtList(body, list)!;
  const optional =
    / CHARACTER SET \w+| COLLATE \w+(?![^(]*\))|(?<=int|year)\(\d+\)(?! unsigned zerofill)| AUTO_INCREMENT=\d+| DEFAULT NULL/g;
  return [...items, after.slice(1).replace(/ \/\*!80016 ENCRYPTION='N' \*\//, "")].map((item) =>
    withoutMatches(item, optional).replaceAll("utf8mb3", "utf8").trim()
  ).sort();
}
