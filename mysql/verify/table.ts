/** A table's definition, reduced to what must be equal on servers with the same data. Pure. */
import { createHash } from "node:crypto";
import { quoteIdentifier } from "../sql/quote.ts";
import { type Row, text } from "../sql/rows.ts";
import { quoteTable, TableName } from "../facts/engines.ts";

export type { TableName };

export interface Column {
  readonly name: string;
  /** As in CREATE TABLE, without the display width of an integer. */
  readonly type: string;
  /** Empty unless the column holds text. */
  readonly collation: string;
  readonly nullable: boolean;
}

/** Digests of a table's definition. */
export interface Definition {
  /** Of the stored columns and the key. Rows can be compared only if this is equal. */
  readonly layout: string;
  /** Of the columns, indexes and engine, which all MySQL series report alike. */
  readonly portable: string;
  /** Of SHOW CREATE TABLE, which each series prints differently. */
  readonly full: string;
  readonly series: string;
}

export interface Table extends TableName {
  readonly engine: string;
  /** Without virtual columns. */
  readonly columns: readonly Column[];
  /** The index by which the table is read in ranges; empty if none is suitable. */
  readonly index: string;
  /** The leading columns of that index. They need not be unique. */
  readonly key: readonly Column[];
  readonly definition: Definition;
}

/** The results of SHOW CREATE TABLE, SHOW FULL COLUMNS and SHOW INDEX. */
export interface TableRows {
  readonly created: string;
  readonly columns: readonly Row[];
  readonly indexes: readonly Row[];
  readonly series: string;
}

/** Other types, such as ENUM and FLOAT, do not compare with a literal in the order of their index. */
const rangeTypes = /^(\w*(?<!po)int|decimal|(var)?(char|binary)|date|datetime|time|timestamp)\b/;

export function decodeTable({ schema, name }: TableName, rows: TableRows): Table {
  const columns = rows.columns.filter((row) => !text(row, "Extra", "").includes("VIRTUAL"))
    .map(decodeColumn);
  const engine = /^\).*? ENGINE=(\w+)/m.exec(rows.created)?.[1] ?? "";
  const { index = "", key = [] } = chooseIndex(rows.indexes, columns) ?? {};
  const indexFields = ["Key_name", "Seq_in_index", "Column_name", "Non_unique"];
  const indexes = rows.indexes.map((row) =>
    indexFields.map((field) => text(row, field, "")).join()
  );
  const definition = {
    layout: `${digest(columns)} ${digest(key)}`,
    portable: digest([rows.columns.map(decodeColumn), indexes.sort(), engine]),
    full: digest(comparableLines(rows.created)),
    series: rows.series,
  };
  return { schema, name, engine, columns, index, key, definition };
}

/** Equal for tables with the same columns and indexes. Other engines can disable indexes unseen. */
export function shapeOf(name: TableName, created: string): string {
  const start = `CREATE TABLE ${quoteIdentifier(name.name)}`;
  const isShared = created.startsWith(start) && /^\).*? ENGINE=InnoDB/m.test(created);
  return (isShared ? created.slice(start.length) : quoteTable(name) + created).replace(
    / AUTO_INCREMENT=\d+/,
    "",
  );
}

/** Describes a table from another one with the same `shapeOf`. */
export function tableLike(other: Table, { schema, name }: TableName, created: string): Table {
  const definition = { ...other.definition, full: digest(comparableLines(created)) };
  return { ...other, schema, name, definition };
}

export function sameDefinition(one: Definition, other: Definition): boolean {
  return one.layout === other.layout && one.portable === other.portable &&
    (one.series !== other.series || one.full === other.full);
}

/** Whether two layouts differ at most in the key, which a new index can change. */
export function sameColumns(one: string, other: string): boolean {
  return one.split(" ")[0] === other.split(" ")[0];
}

/** False for engines that only refer to other tables or servers. */
export function storesRows({ engine }: Pick<Table, "engine">): boolean {
  return !/^(FEDERATED|MRG_MyISAM|BLACKHOLE)$/i.test(engine);
}

/**
 * Whether this is pt-table-checksum's table, under any name. Each replica computes its own this_crc
 * and this_cnt, also for MySQL's system tables, so its rows differ between servers with equal data.
 */
export function isPerServer({ columns }: Pick<Table, "columns">): boolean {
  const has = (wanted: string) => columns.some(({ name }) => name === wanted);
  return ["db", "tbl", "chunk", "this_crc", "this_cnt"].every(has) &&
    ["master_crc", "source_crc"].some(has);
}

/** The name for messages. */
export function tableLabel({ schema, name }: TableName): string {
  return `${schema}.${name}`.replace(/\p{Cc}/gu, "?");
}

/** An order that does not depend on a server's collation. */
export function compareNames(one: TableName, other: TableName): number {
  const left = `${one.schema}\0${one.name}`;
  const right = `${other.schema}\0${other.name}`;
  return Number(left > right) - Number(left < right);
}

function decodeColumn(row: Row): Column {
  return {
    name: text(row, "Field"),
    type: text(row, "Type").replace(/^(\w*int|year)\(\d+\)/, "$1")
      .replace(/^geometrycollection/, "geomcollection"),
    collation: text(row, "Collation", "").replace(/^utf8mb3_/, "utf8_"),
    nullable: text(row, "Null") === "YES",
  };
}

/** The primary key, else a unique index, else any; by name, so that all servers choose the same. */
function chooseIndex(indexes: readonly Row[], columns: readonly Column[]) {
  const usable = indexes.filter((row) =>
    text(row, "Index_type") === "BTREE" && text(row, "Visible", "YES") === "YES" &&
    text(row, "Comment", "") !== "disabled"
  );
  return [...Map.groupBy(usable, (row) => text(row, "Key_name"))].map(([index, parts]) => ({
    index,
    key: leadingColumns(parts, columns),
    rank: index === "PRIMARY" ? "" : `${text(parts[0] ?? {}, "Non_unique")}${index}`,
  })).sort((one, other) => one.rank < other.rank ? -1 : 1).find(({ key }) => key.length > 0);
}

function leadingColumns(parts: readonly Row[], columns: readonly Column[]): readonly Column[] {
  const key: Column[] = [];
  for (const part of parts) {
    const column = columns.find(({ name }) => name === text(part, "Column_name", ""));
    const sorted = text(part, "Sub_part", "") === "" && part.Collation === parts[0]?.Collation;
    if (column === undefined || column.nullable || !sorted || !rangeTypes.test(column.type)) break;
    key.push(column);
  }
  return key;
}

/**
 * Removes what depends on a server's history: the counter, the path, the order of indexes, and the
 * spelling that a dump or an upgrade changes. Types and collations are compared separately.
 */
function comparableLines(created: string): readonly string[] {
  return created
    .replace(/ (AUTO_INCREMENT=\d+|(DATA|INDEX) DIRECTORY ?= ?'[^']*')/g, "")
    .replace(/ (CHARACTER SET |COLLATE[ =])\w+|\b_(utf8\w*|latin1|ascii)(?=\\?')/g, "")
    .replace(/(int|year)\(\d+\)/g, "$1").replaceAll("utf8mb3", "utf8")
    .split(/,?\n/).sort();
}

function digest(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 32);
}
