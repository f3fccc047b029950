/**
 * Copies restored tables to the primary. Each is loaded and compared under a temporary name, and only
 * then gets its triggers. One RENAME gives all of them their names. Routines precede it,
 * because triggers call them; views and events follow.
 */
import { plural } from "../../lib/text.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { quoteAccount, quoteIdentifier, quoteString } from "../../mysql/sql/quote.ts";
import { integer, text } from "../../mysql/sql/rows.ts";
import { storesRows, tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { otherCopy } from "./checks.ts";
import { addForeignKeys, createCopy } from "./create.ts";
import { copyHistograms } from "./histograms.ts";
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
  type CopyOptions,
  exists,
  isSameTable,
  planCopy,
  type TableCopy,
  temporaryNames,
} from "./plan.ts";
import { copyRows, verifyRows } from "./rows.ts";
import { computingSettings, prepareSessions, runDdl, withSettings, writeMs } from "./session.ts";
import type { ForeignKey } from "./sql.ts";

export type { CopyOptions };

interface Copying extends CopyOptions {
  /** The schemas that this copy has created. */
  readonly created: readonly string[];
}

/** Returns one line for each table and object. */
export async function copyTables(options: CopyOptions): Promise<readonly string[]> {
  const { source, primary } = options;
  await prepareSessions(source, primary);
  const [lock = {}] = await primary.query(
    "SELECT GET_LOCK('xenon_copy', 5) AS granted, IS_USED_LOCK('xenon_copy') AS id",
  );
  if (text(lock, "granted") !== "1") throw otherCopy(String(lock.id));
  await dropLeftovers(primary);
  const { tables, objects, schemas } = await planCopy(options);
  const ofKind = (...kinds: readonly string[]) =>
    objects.filter(({ kind }) => kinds.includes(kind));
  try {
    const copying = { ...options, created: await createSchemas(options, schemas) };
    const lines: string[] = [];
    for (const copy of tables) lines.push(await copyTable(copying, copy, tables));
    // A foreign key restricts the clients of its parent, so those to tables in use come last.
    const keys: (readonly ForeignKey[])[] = [];
    for (const copy of tables) keys.push(await chooseForeignKeys(options, copy, tables));
    lines.push(...await copyObjects(copying, ofKind("FUNCTION", "PROCEDURE")));
    await options.progress("Renaming the tables");
    for (const [index, copy] of tables.entries()) await addForeignKeys(primary, copy, keys[index]!);
    const renames = tables.map(({ staging, target }) =>
      `${quoteTable(staging)} TO ${quoteTable(target)}`
    );
    // It also resolves the columns of the views that waited for these tables.
    const rename = () => runDdl(primary, `RENAME TABLE ${renames.join(", ")}`);
    const { forViews } = await computingSettings(primary);
    if (renames.length > 0) await withSettings(primary, forViews, rename);
    return [...lines, ...await copyObjects(copying, ofKind("VIEW", "EVENT"))];
  } catch (error) {
    await dropLeftovers(primary).catch(() =>
      options.report("Warning: tables named xenon_copy_* may remain until the next copy drops them")
    );
    throw error;
  }
}

async function dropLeftovers(primary: TableReader): Promise<void> {
  const temporary = `REGEXP ${quoteString(temporaryNames.source)}`;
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
  const accounts = await primary.query(
    `SELECT User AS user FROM mysql.user WHERE User ${temporary} AND CONCAT(User, '@%') <> CURRENT_USER()`,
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
  { source, primary }: CopyOptions,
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

async function copyTable(
  copying: Copying,
  copy: TableCopy,
  copies: readonly TableCopy[],
): Promise<string> {
  const { primary } = copying;
  const { table, target, staging, triggers } = copy;
  const keys = copy.foreignKeys.flatMap((key) => {
    const parent = copies.find((other) => isSameTable(other.table, key.parent))?.staging;
    return parent === undefined ? [] : [{ ...key, parent }];
  });
  await createCopy(copying, copy, keys);
  if (storesRows(table)) await copyRows(copying, copy);
  const result = storesRows(table) ? await verifyRows(copying, copy) : "only its definition";
  // A table with STATS_AUTO_RECALC = 0 would keep the statistics of an empty one.
  if (storesRows(table)) await primary.scan(table, `ANALYZE TABLE ${quoteTable(staging)}`);
  await copyHistograms(copying, copy);
  for (const trigger of triggers) await create(copying, trigger);
  const found = triggers.length === 0 ? [] : await readTriggers(primary, staging, staging);
  const changed = triggers.find((trigger) => !found.some((other) => isSameObject(trigger, other)));
  if (changed !== undefined) {
    throw new Error(`The copy of ${objectLabel(changed)} has another definition`);
  }
  return `Copied ${tableLabel(target)}: ${result}, ${plural(triggers.length, "trigger")}`;
}

/** The variables of a stored program get the collation that its schema has at that time. */
async function create({ primary, created, report }: Copying, object: StoredObject): Promise<void> {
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
async function copyObjects(copying: Copying, objects: readonly StoredObject[]): Promise<string[]> {
  const lines: string[] = [];
  const failures = new Map<StoredObject, string>();
  for (let rest = objects; rest.length > 0; rest = [...failures.keys()]) {
    failures.clear();
    for (const object of rest) {
      await copying.progress(`Creating ${objectLabel(object)}`);
      const failure = await tryCopy(copying, object);
      if (failure !== null) failures.set(object, failure);
      else {lines.push(
          `Copied ${objectLabel(object)}${object.kind === "EVENT" ? ", disabled" : ""}`,
        );}
    }
    if (failures.size === rest.length) break;
  }
  for (const [object, failure] of failures) {
    copying.report(`Not copied: ${objectLabel(object)}: ${failure}`);
  }
  return lines;
}

/** Null if the primary has an exact copy afterwards; otherwise it has none. */
async function tryCopy(copying: Copying, object: StoredObject): Promise<string | null> {
  const { primary } = copying;
  try {
    await create(copying, object);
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

/** Those to tables in use, which a copy in another schema must not restrict. */
async function chooseForeignKeys(
  { primary, report, progress }: CopyOptions,
  { table, target, staging, foreignKeys }: TableCopy,
  copies: readonly TableCopy[],
): Promise<readonly ForeignKey[]> {
  const chosen: ForeignKey[] = [];
  for (const key of foreignKeys) {
    if (copies.some((other) => isSameTable(other.table, key.parent))) continue;
    const subject = `the foreign key from ${tableLabel(target)} to ${tableLabel(key.parent)}`;
    if (target.schema !== table.schema) {
      report(`Not copied: ${subject}`);
      continue;
    }
    await progress(`Checking ${subject}`);
    const orphans = await countOrphans(primary, staging, key);
    if (orphans > 0) report(`Warning: ${subject} finds no parent for ${plural(orphans, "row")}`);
    chosen.push(key);
  }
  return chosen;
}

/** The parent may have changed since the restored point. */
async function countOrphans(
  primary: TableReader,
  child: TableName,
  key: ForeignKey,
): Promise<number> {
  const conditions = key.columns.map((column) => `c.${column} IS NOT NULL`);
  if (await exists(primary, "TABLE", key.parent)) {
    const equal = key.columns.map((column, index) => `c.${column} = p.${key.parentColumns[index]}`);
    conditions.push(
      `NOT EXISTS (SELECT 1 FROM ${quoteTable(key.parent)} AS p WHERE ${equal.join(" AND ")})`,
    );
  }
  const where = conditions.join(" AND ");
  const sql = `SELECT COUNT(*) AS count FROM ${quoteTable(child)} AS c WHERE ${where}`;
  return integer((await primary.scan(key.parent, sql))[0] ?? {}, "count");
}
