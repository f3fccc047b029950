/** Reads the columns, keys and triggers that the tables of an undo have on the primary. */
import { quoteTable } from "../../mysql/facts/engines.ts";
import { systemSchemas } from "../../mysql/facts/tables.ts";
import { quoteIdentifier, quoteString } from "../../mysql/sql/quote.ts";
import { type Row, text } from "../../mysql/sql/rows.ts";
import { tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { isTable } from "../restore/table_names.ts";
import {
  columnOf,
  type DefinedColumn,
  expressionStart,
  readColumnRows,
  readExactType,
} from "../table_import/definition.ts";
import { withSettings } from "../table_import/session.ts";
import { masked, nameOf, splitAtList, splitDefinition, toBytes } from "../table_import/sql.ts";
import { type RefusalReason, UndoRefusal } from "./refusal.ts";
import { listsColumn } from "./selection.ts";

export interface Column extends DefinedColumn {
  /** Without quotes. */
  readonly label: string;
  /** The bytes that define a nullable column for the same values. */
  readonly definition: string;
  readonly isVirtual: boolean;
  readonly isNullable: boolean;
  /** It has ON UPDATE CURRENT_TIMESTAMP. */
  readonly isAutomatic: boolean;
  /** Other work on it is kept, and is no conflict. */
  readonly isIgnored: boolean;
  readonly collationId: number;
  /** What an INSERT without it stores. */
  readonly fallback: "null" | "constant" | "other";
}

export interface UniqueKey {
  /** Quoted. */
  readonly name: string;
  /** Those that its parts use. */
  readonly columns: readonly Column[];
  /** An expression for each part. */
  readonly parts: readonly string[];
  /** It consists of stored columns, or of their prefixes. */
  readonly isPlain: boolean;
}

/** A foreign key, as one of its two tables sees it. */
export interface Reference {
  readonly columns: readonly Column[];
  readonly other: TableName;
  /** Quoted. */
  readonly otherColumns: readonly string[];
  readonly actions: string;
}

export interface Computation {
  /** The ordinary columns from which a generated column is computed. */
  readonly inputs: readonly Column[];
  /** The definitions of the generated columns that it uses, and then its own. */
  readonly definitions: readonly string[];
}

export interface Definition extends TableName {
  readonly columns: readonly Column[];
  /** Identifies a row. It has no columns if the table has no such key. */
  readonly key: UniqueKey;
  readonly uniqueKeys: readonly UniqueKey[];
  readonly parents: readonly Reference[];
  readonly children: readonly Reference[];
  /** A generated column, functional index or CHECK constraint uses a TIMESTAMP column. */
  readonly needsLocalTime: boolean;
  /** The stored generated columns. */
  readonly generated: ReadonlyMap<Column, Computation>;
  readonly triggers: readonly Readonly<Record<"name" | "event" | "body", string>>[];
  readonly fingerprint: string;
  /** They apply if a change of this table is selected. */
  readonly refusals: readonly UndoRefusal[];
}

const noKey: UniqueKey = { name: "", columns: [], parts: [], isPlain: false };
const binaryCollation = 63;

/** Null if it does not exist. `settings` are those of the later fingerprints. */
export async function readTable(
  primary: TableReader,
  logged: TableName,
  { settings, ignored }: { readonly settings: string; readonly ignored: readonly string[] },
): Promise<Definition | null> {
  // DDL before the fingerprint is in the binary log, and DDL after it changes it.
  const fingerprint = await withSettings(primary, settings, () => readFingerprint(primary, logged));
  const described = await primary.describe(logged);
  if (described === null) return null;
  const columns = await readColumns(primary, logged, ignored);
  const created = await showCreate(primary, logged);
  const uniqueKeys = uniqueKeysOf(created, columns);
  const key =
    uniqueKeys.find(({ isPlain, columns }) =>
      isPlain && !columns.some(({ isNullable }) => isNullable)
    ) ?? noKey;
  const refusals: UndoRefusal[] = [];
  const refuse = (reason: RefusalReason, problem: string) =>
    refusals.push(new UndoRefusal(reason, `${tableLabel(logged)} ${problem}`, [logged]));
  if (systemSchemas.includes(logged.schema)) refuse("system", "is one of MySQL's own tables");
  if (described.engine !== "InnoDB") refuse("engine", `uses ${described.engine} instead of InnoDB`);
  if (columns.some(({ label }) => label === "FTS_DOC_ID")) {
    refuse(
      "documentId",
      "has an FTS_DOC_ID column, whose values a full-text index cannot use again",
    );
  }
  if (key === noKey) {
    refuse("key", "has neither a primary key nor a unique key of NOT NULL columns");
  }
  const parents = splitDefinition(created, logged.schema).foreignKeys.map((foreign) => ({
    columns: columnsNamed(columns, foreign.columns),
    other: foreign.parent,
    otherColumns: foreign.parentColumns,
    actions: foreign.actions,
  }));
  const children = await readChildren(primary, logged, columns);
  const triggers = await readTriggers(primary, logged);
  const { items } = splitAtList(created, /\(/)!;
  const needsLocalTime = items.some((item) =>
    expressionStart.test(masked(item)) &&
    columns.some(({ name, type }) => type.startsWith("timestamp") && item.includes(name))
  );
  return {
    ...logged,
    columns,
    key,
    uniqueKeys,
    parents,
    children,
    generated: generatedColumns(items, columns),
    triggers,
    needsLocalTime,
    fingerprint,
    refusals,
  };
}

/** `items` are the definitions in SHOW CREATE TABLE. An expression uses only earlier generated columns. */
function generatedColumns(items: readonly string[], columns: readonly Column[]) {
  const found = new Map<Column, Computation>();
  for (const column of columns.filter(({ isGenerated }) => isGenerated)) {
    const item = items.find((one) => one.trimStart().startsWith(`${column.name} `)) ?? "";
    const used = columns.filter((one) => one !== column && item.includes(one.name));
    found.set(column, {
      inputs: [...new Set(used.flatMap((one) => found.get(one)?.inputs ?? one))],
      definitions: [...new Set(used.flatMap((one) => found.get(one)?.definitions ?? [])), item],
    });
  }
  return new Map([...found].filter(([{ isVirtual }]) => !isVirtual));
}

export function usesTimestamp({ inputs }: Computation): boolean {
  return inputs.some(({ type }) => type.startsWith("timestamp"));
}

/** Changes with any DDL that affects `readTable`. It depends on the session's time zone. */
export async function readFingerprint(primary: TableReader, table: TableName): Promise<string> {
  const [listed] = await primary.query(
    `SELECT CREATE_TIME FROM information_schema.TABLES WHERE ${isTable(table)}`,
  );
  if (listed === undefined) return "";
  return JSON.stringify([
    listed,
    (await showCreate(primary, table)).replace(/ AUTO_INCREMENT=\d+/g, ""),
    await listChildren(primary, table),
    await readTriggers(primary, table),
    await sumTablespaceIds(primary, table),
  ]);
}

/** TRUNCATE replaces the tablespace of a table or partition, unless that is a shared one. */
function sumTablespaceIds(primary: TableReader, { schema, name }: TableName) {
  const withSuffix = (suffix: string) => quoteString(`${schema}/${name}${suffix}`);
  // The suffix of a partition starts with "#".
  return primary.query(
    "SELECT SUM(SPACE) FROM information_schema.INNODB_TABLESPACES_BRIEF " +
      `WHERE NAME = ${withSuffix("")} OR NAME BETWEEN ${withSuffix("#")} AND ${withSuffix("$")}`,
  );
}

/** `names` are quoted. */
export function columnsNamed(
  columns: readonly Column[],
  names: readonly string[],
): readonly Column[] {
  return names.map((wanted) =>
    columns.find(({ name }) => name.toLowerCase() === wanted.toLowerCase())!
  );
}

async function showCreate(primary: TableReader, table: TableName): Promise<string> {
  const [row = {}] = await primary.query(`SHOW CREATE TABLE ${quoteTable(table)}`);
  return text(row, "Create Table", "");
}

async function readColumns(
  primary: TableReader,
  table: TableName,
  ignored: readonly string[],
): Promise<readonly Column[]> {
  const rows = await readColumnRows(primary, table);
  const columns: Column[] = [];
  const collations = await primary.query(
    "SELECT ID AS id, COLLATION_NAME AS name FROM information_schema.COLLATIONS " +
      `WHERE COLLATION_NAME IN (${rows.map((row) => quoteString(text(row, "collation", "")))})`,
  );
  for (const row of rows) {
    const isAutomatic = text(row, "extra", "").includes("on update");
    const column = columnOf(row);
    // MySQL would round the values of FLOAT(M,D) again.
    const type = (await readExactType(primary, table, { row, rows }))
      .replace(/^(float|double)\(.*\)/, "$1");
    const collate = column.collation && `COLLATE ${quoteIdentifier(column.collation)}`;
    columns.push({
      ...column,
      label: text(row, "name"),
      definition: `${toBytes(column.name)} ${type} ${collate} NULL`,
      isVirtual: text(row, "extra", "").includes("VIRTUAL"),
      isNullable: text(row, "nullable") === "YES",
      isAutomatic,
      isIgnored: isAutomatic || listsColumn(ignored, text(row, "name")),
      collationId: Number(
        collations.find(({ name }) => name === column.collation)?.id ?? binaryCollation,
      ),
      fallback: fallbackOf(row),
    });
  }
  return columns;
}

function fallbackOf(row: Row): Column["fallback"] {
  if (text(row, "extra", "").includes("GENERATED")) return "other";
  if (row.fallback !== null) return "constant";
  return text(row, "nullable") === "YES" ? "null" : "other";
}

/** The primary key comes first. A multi-valued index has no expression to compare, and is left out. */
function uniqueKeysOf(created: string, columns: readonly Column[]): readonly UniqueKey[] {
  const isUnique = (item: string) => /^\s*(PRIMARY|UNIQUE) KEY (?!.* array\))/.test(masked(item));
  return splitAtList(created, /\(/)!.items.filter(isUnique).map((item) => {
    const parts = splitAtList(item, /\(/)!.items.map((part) => part.replace(/ DESC$/, ""));
    const names: readonly string[] = parts.join().match(/(?:`[^`]*`)+/g) ?? [];
    const used = columns.filter(({ name }) => names.includes(name));
    return {
      name: quoteIdentifier(/^\s*PRIMARY/.test(item) ? "PRIMARY" : nameOf(toBytes(item))),
      columns: used,
      parts: parts.map((part) => part.replace(/^(`.*`)\((\d+)\)$/s, "LEFT($1, $2)")),
      isPlain: parts.every((part) => part.startsWith("`")) && !used.some((one) => one.isVirtual),
    };
  });
}

function listChildren(primary: TableReader, { schema, name }: TableName): Promise<readonly Row[]> {
  return primary.query(
    "SELECT CONSTRAINT_SCHEMA AS db, TABLE_NAME AS child, CONSTRAINT_NAME AS name " +
      "FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE UNIQUE_CONSTRAINT_CATALOG = 'def' " +
      `AND UNIQUE_CONSTRAINT_SCHEMA = ${quoteString(schema)} ` +
      `AND REFERENCED_TABLE_NAME = ${quoteString(name)} ORDER BY 1, 2, 3`,
  );
}

async function readChildren(
  primary: TableReader,
  table: TableName,
  columns: readonly Column[],
): Promise<readonly Reference[]> {
  const children: Reference[] = [];
  for (const row of await listChildren(primary, table)) {
    const other = { schema: text(row, "db"), name: text(row, "child") };
    const { foreignKeys } = splitDefinition(await showCreate(primary, other), other.schema);
    const foreign = foreignKeys.find(({ name }) => name === text(row, "name"));
    if (foreign === undefined) {
      throw new UndoRefusal("ddl", `a foreign key of ${tableLabel(other)} is being changed`);
    }
    children.push({
      columns: columnsNamed(columns, foreign.parentColumns),
      other,
      otherColumns: foreign.columns,
      actions: foreign.actions,
    });
  }
  return children;
}

/** These tables, and all that reference them directly or indirectly. */
export async function withDescendants(
  primary: TableReader,
  tables: readonly TableName[],
): Promise<readonly TableName[]> {
  const found = new Map(tables.map((table) => [quoteTable(table), table]));
  for (const table of found.values()) {
    for (const row of await listChildren(primary, table)) {
      const child = { schema: text(row, "db"), name: text(row, "child") };
      found.set(quoteTable(child), child);
    }
  }
  return [...found.values()];
}

export async function readTriggers(primary: TableReader, { schema, name }: TableName) {
  const rows = await primary.query(
    "SELECT TRIGGER_NAME AS name, EVENT_MANIPULATION AS event, ACTION_STATEMENT AS body " +
      "FROM information_schema.TRIGGERS " +
      `WHERE EVENT_OBJECT_SCHEMA = ${quoteString(schema)} ` +
      `AND EVENT_OBJECT_TABLE = ${quoteString(name)} ORDER BY 1`,
  );
  return rows.map((row) => ({
    name: text(row, "name"),
    event: text(row, "event"),
    body: text(row, "body", ""),
  }));
}
