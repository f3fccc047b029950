/**
 * Imports restored tables into the primary. Each is loaded and compared under a temporary name, and only
 * then gets its triggers. One RENAME gives all of them their names. Routines precede it,
 * because triggers call them; views and events follow.
 */
import { plural } from "../../lib/text.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { dictionaryScanMs, quoteTable } from "../../mysql/facts/engines.ts";
import { quoteAccount, quoteIdentifier, quoteString } from "../../mysql/sql/quote.ts";
import { integer, text } from "../../mysql/sql/rows.ts";
import { storesRows, tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { otherImport } from "./checks.ts";
import { addForeignKeys, createStaging } from "./create.ts";
import { importHistograms } from "./histograms.ts";
import {
  createObject,
  isSameObject,
  listObjects,
  objectLabel,
  readObject,
  readTriggers,
  type StoredObject,
} from "./objects.ts";
import {
  exists,
  type ImportOptions,
  isSameTable,
  planImport,
  type PlannedTable,
  temporaryNames,
} from "./plan.ts";
import { importRows, verifyRows } from "./rows.ts";
import {
  computingSettings,
  preparePrimary,
  prepareSource,
  readBytes,
  runDdl,
  withSettings,
  writeMs,
} from "./session.ts";
import { type ForeignKey, fromBytes, splitDefinition } from "./sql.ts";

export type { ImportOptions };

interface Importing extends ImportOptions {
  /** The schemas that this import has created. */
  readonly created: readonly string[];
}

/** Returns one line for each table and object. */
export async function importTables(options: ImportOptions): Promise<readonly string[]> {
  const { source, primary } = options;
  await prepareSource(source);
  await preparePrimary(primary);
  const [lock = {}] = await primary.query(
    "SELECT GET_LOCK('xenon_copy', 5) AS granted, IS_USED_LOCK('xenon_copy') AS id",
  );
  if (text(lock, "granted") !== "1") throw otherImport(String(lock.id));
  await dropLeftovers(primary);
  const { tables, objects, schemas } = await planImport(options);
  const ofKind = (...kinds: readonly string[]) =>
    objects.filter(({ kind }) => kinds.includes(kind));
  try {
    const importing = { ...options, created: await createSchemas(options, schemas) };
    const lines: string[] = [];
    for (const planned of tables) lines.push(await importTable(importing, planned, tables));
    // A foreign key restricts the clients of its parent, so those to tables in use come last.
    const keys: (readonly ForeignKey[])[] = [];
    for (const planned of tables) keys.push(await chooseForeignKeys(options, planned, tables));
    await checkChildren(options, tables);
    lines.push(...await importObjects(importing, ofKind("FUNCTION", "PROCEDURE")));
    await options.progress("Renaming the tables");
    for (const [index, planned] of tables.entries()) {
      await addForeignKeys(primary, planned, keys[index]!);
    }
    const renames = tables.map(({ staging, target }) =>
      `${quoteTable(staging)} TO ${quoteTable(target)}`
    );
    // It also resolves the columns of the views that waited for these tables.
    const rename = () => runDdl(primary, `RENAME TABLE ${renames.join(", ")}`);
    const { forViews } = await computingSettings(primary);
    if (renames.length > 0) await withSettings(primary, forViews, rename);
    return [...lines, ...await importObjects(importing, ofKind("VIEW", "EVENT"))];
  } catch (error) {
    await dropLeftovers(primary).catch(() =>
      options.report("Warning: tables named xenon_copy_* may remain until the next copy drops them")
    );
    throw error;
  }
}

const temporary = `REGEXP ${quoteString(temporaryNames.source)}`;

async function dropLeftovers(primary: TableReader): Promise<void> {
  const tables = await primary.query(
    `SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.TABLES WHERE TABLE_NAME ${temporary}`,
    writeMs,
  );
  for (const row of tables) {
    await runDdl(
      primary,
      `DROP TABLE ${quoteTable({ schema: text(row, "db"), name: text(row, "name") })}`,
    );
  }
  await dropLeftoverAccounts(primary);
}

/** Those of earlier commands that lost their connection. */
export async function dropLeftoverAccounts(primary: TableReader): Promise<void> {
  const accounts = await primary.query(
    `SELECT User AS user FROM mysql.user WHERE User ${temporary} AND CONCAT(User, '@%') <> CURRENT_USER() ` +
      "AND CAST(User AS BINARY) NOT IN (SELECT CAST(USER AS BINARY) FROM information_schema.PROCESSLIST WHERE USER IS NOT NULL)",
  );
  for (const row of accounts) {
    await primary.query(`DROP USER IF EXISTS ${quoteAccount(text(row, "user"), "%")}`);
  }
}

/** Undefined if there is no such schema. */
async function collationOf(server: TableReader, schema: string): Promise<string | undefined> {
  const [row] = await server.query(
    "SELECT DEFAULT_COLLATION_NAME AS name FROM information_schema.SCHEMATA " +
      `WHERE SCHEMA_NAME = ${quoteString(schema)}`,
  );
  return row && text(row, "name");
}

async function createSchemas(
  { source, primary }: ImportOptions,
  schemas: ReadonlyMap<string, string>,
) {
  const created: string[] = [];
  for (const [target, original] of schemas) {
    if (await collationOf(primary, target) !== undefined) continue;
    const [row = {}] = await source.query(`SHOW CREATE DATABASE ${quoteIdentifier(original)}`);
    const sql = text(row, "Create Database").replace(/`.*`/s, () => quoteIdentifier(target));
    await runDdl(primary, `${sql} COLLATE ${await collationOf(source, original)}`);
    created.push(target);
  }
  return created;
}

async function importTable(
  importing: Importing,
  planned: PlannedTable,
  tables: readonly PlannedTable[],
): Promise<string> {
  const { primary } = importing;
  const { table, target, staging, triggers } = planned;
  const keys = planned.foreignKeys.flatMap((key) => {
    const parent = tables.find((other) => isSameTable(other.table, key.parent))?.staging;
    return parent === undefined ? [] : [{ ...key, parent }];
  });
  await createStaging(importing, planned, keys);
  if (storesRows(table)) await importRows(importing, planned);
  const result = storesRows(table) ? await verifyRows(importing, planned) : "only its definition";
  // A table with STATS_AUTO_RECALC = 0 would keep the statistics of an empty one.
  if (storesRows(table)) await primary.scan(table, `ANALYZE TABLE ${quoteTable(staging)}`);
  await importHistograms(importing, planned);
  for (const trigger of triggers) await create(importing, trigger);
  const found = triggers.length === 0 ? [] : await readTriggers(primary, staging, staging);
  const changed = triggers.find((trigger) => !found.some((other) => isSameObject(trigger, other)));
  if (changed !== undefined) {
    throw new Error(`The copy of ${objectLabel(changed)} has another definition`);
  }
  return `Copied ${tableLabel(target)}: ${result}, ${plural(triggers.length, "trigger")}`;
}

/** The variables of a stored program get the collation that its schema has at that time. */
async function create(
  { primary, created, report }: Importing,
  object: StoredObject,
): Promise<void> {
  const { schema, schemaCollation: wanted, statement } = object;
  const current = await collationOf(primary, schema);
  const [from, to] = [current, wanted ?? current].map((name) => name?.replace("utf8mb3", "utf8"));
  if (from === to) return await createObject(primary, object);
  if (!created.includes(schema)) {
    await createObject(primary, object);
    if (!/char|text|enum|set\s*\(/i.test(statement)) return;
    return report(
      `Warning: the variables of ${objectLabel(object)} use ${current} instead of ${wanted}`,
    );
  }
  const alter = `ALTER DATABASE ${quoteIdentifier(schema)} COLLATE`;
  await runDdl(primary, `${alter} ${wanted}`);
  await createObject(primary, object).finally(() => runDdl(primary, `${alter} ${current}`));
}

/** A view may need another one, so those that fail are repeated while any succeeds. */
async function importObjects(
  importing: Importing,
  objects: readonly StoredObject[],
): Promise<string[]> {
  const lines: string[] = [];
  const failures = new Map<StoredObject, string>();
  for (let rest = objects; rest.length > 0; rest = [...failures.keys()]) {
    failures.clear();
    for (const object of rest) {
      await importing.progress(`Creating ${objectLabel(object)}`);
      const failure = await tryImport(importing, object);
      if (failure !== null) failures.set(object, failure);
      else {lines.push(
          `Copied ${objectLabel(object)}${object.kind === "EVENT" ? ", disabled" : ""}`,
        );}
    }
    if (failures.size === rest.length) break;
  }
  for (const [object, failure] of failures) {
    importing.report(`Not copied: ${objectLabel(object)}: ${failure}`);
  }
  return lines;
}

/** Null if the primary has an identical object afterwards; otherwise it has none. */
async function tryImport(importing: Importing, object: StoredObject): Promise<string | null> {
  const { primary } = importing;
  try {
    await create(importing, object);
  } catch (error) {
    if (error instanceof DatabaseError && error.kind === "sql") return error.detail;
    throw error;
  }
  const isDropped = object.kind === "EVENT" && !(await listObjects(primary, object.schema))
    .some((other) => other.kind === "EVENT" && isSameTable(other, object));
  if (isDropped) return "its schedule has ended";
  if (isSameObject(object, await readObject(primary, object))) return null;
  await runDdl(primary, `DROP ${object.kind} ${quoteTable(object)}`);
  return "MySQL changes its definition";
}

/** Those to tables in use, which an imported table in another schema must not restrict. */
async function chooseForeignKeys(
  options: ImportOptions,
  { table, target, staging, foreignKeys }: PlannedTable,
  tables: readonly PlannedTable[],
): Promise<readonly ForeignKey[]> {
  const chosen: ForeignKey[] = [];
  for (const key of foreignKeys) {
    if (tables.some((other) => isSameTable(other.table, key.parent))) continue;
    const subject = keyLabel(target, key);
    if (target.schema !== table.schema) {
      options.report(`Not copied: ${subject}`);
      continue;
    }
    await reportOrphans(options, { subject, child: staging, key });
    chosen.push(key);
  }
  return chosen;
}

/** A table in use keeps its foreign key if the parent is dropped with foreign_key_checks off. */
async function checkChildren(
  options: ImportOptions,
  tables: readonly PlannedTable[],
): Promise<void> {
  const { primary } = options;
  for (const [schema, planned] of Map.groupBy(tables, ({ target }) => target.schema)) {
    const children = await primary.query(
      "SELECT DISTINCT CONSTRAINT_SCHEMA AS db, TABLE_NAME AS name, REFERENCED_TABLE_NAME AS parent " +
        "FROM information_schema.REFERENTIAL_CONSTRAINTS " +
        `WHERE UNIQUE_CONSTRAINT_SCHEMA = ${quoteString(schema)}`,
      dictionaryScanMs,
    );
    for (const row of children) {
      const parent = planned.find(({ target }) => target.name === text(row, "parent"));
      if (parent === undefined) continue;
      const child = { schema: text(row, "db"), name: text(row, "name") };
      const shown = await readBytes(primary, `SHOW CREATE TABLE ${quoteTable(child)}`);
      const { foreignKeys } = splitDefinition(fromBytes(shown["Create Table"]!), child.schema);
      for (const key of foreignKeys) {
        if (!isSameTable(key.parent, parent.target)) continue;
        const subject = keyLabel(child, key);
        await reportOrphans(options, { subject, child, key: { ...key, parent: parent.staging } });
      }
    }
  }
}

function keyLabel(child: TableName, { parent }: ForeignKey): string {
  return `the foreign key from ${tableLabel(child)} to ${tableLabel(parent)}`;
}

/** The table in use may have changed since the restored point. */
async function reportOrphans(
  { primary, report, progress }: ImportOptions,
  { subject, child, key }: {
    readonly subject: string;
    readonly child: TableName;
    readonly key: ForeignKey;
  },
): Promise<void> {
  await progress(`Checking ${subject}`);
  const conditions = key.columns.map((column) => `c.${column} IS NOT NULL`);
  if (await exists(primary, "TABLE", key.parent)) {
    const equal = key.columns.map((column, index) => `c.${column} = p.${key.parentColumns[index]}`);
    conditions.push(
      `NOT EXISTS (SELECT 1 FROM ${quoteTable(key.parent)} AS p WHERE ${equal.join(" AND ")})`,
    );
  }
  const where = conditions.join(" AND ");
  const sql = `SELECT COUNT(*) AS count FROM ${quoteTable(child)} AS c WHERE ${where}`;
  const orphans = integer((await primary.scan(key.parent, sql))[0] ?? {}, "count");
  if (orphans > 0) report(`Warning: ${subject} finds no parent for ${plural(orphans, "row")}`);
}
