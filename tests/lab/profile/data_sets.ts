/** Large data directories. Each is built once, without GTIDs, and cached as a template for new servers. */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { versionOf } from "../../../mysql/server/server.ts";
import { must } from "../hosts/cleanup.ts";
import {
  connectAsRoot,
  type CreateSandbox,
  createSandbox,
  findFreePorts,
  openForWrites,
  removeSandbox,
  startSandbox,
} from "../../../sandbox/sandbox.ts";
import { sequence } from "./full_binlog.ts";

export interface DataSet {
  /** Rows of `indexedTable`, which has three secondary indexes. */
  readonly indexedRows?: number;
  /** The size of `largeTable`, with about a million rows in each gigabyte. */
  readonly gigabytes?: number;
  /** The size of a table with rows of 4 kB, which loads faster and compresses to a quarter. */
  readonly wideGigabytes?: number;
  /** Empty tables, a thousand in each database. */
  readonly tables?: number;
}

type Source = Pick<CreateSandbox, "mysqld" | "cacheDirectory">;

export const indexedTable = "production.indexed";
export const largeTable = "production.large";

const limit = { deadlineMs: 3_600_000 } as const;
const loadingLines = [
  "skip_log_bin",
  "innodb_buffer_pool_size=1G",
  "innodb_doublewrite=0",
  "loose_innodb_extend_and_initialize=OFF",
  "innodb_flush_log_at_trx_commit=0",
  "innodb_flush_method=nosync",
];

/** The option `template` of `createSandbox`; undefined for an empty data set. */
export async function dataTemplate(data: DataSet, source: Source): Promise<string | undefined> {
  const statements = [...statementsOf(data)];
  if (statements.length === 0) return undefined;
  const { text } = await versionOf(source.mysqld);
  const key = createHash("sha256").update([text, Deno.uid(), ...statements].join("\n"));
  const template = `${source.cacheDirectory}/data-${key.digest("hex").slice(0, 12)}`;
  Deno.mkdirSync(source.cacheDirectory, { recursive: true });
  using lock = Deno.openSync(`${template}.lock`, { write: true, create: true });
  await lock.lock(true);
  if (!existsSync(`${template}/data`)) await build(template, statements, source);
  return template;
}

function* statementsOf(
  { indexedRows = 0, gigabytes = 0, wideGigabytes = 0, tables = 0 }: DataSet,
): Generator<string> {
  if (indexedRows + gigabytes + wideGigabytes > 0) yield "CREATE DATABASE production";
  if (indexedRows > 0) {
    yield `CREATE TABLE ${indexedTable} (id INT PRIMARY KEY, a BIGINT, b BIGINT, c BIGINT)`;
    yield* inserts(indexedTable, "id, id, id", indexedRows);
    yield `ALTER TABLE ${indexedTable} ADD INDEX (a), ADD INDEX (b), ADD INDEX (c)`;
  }
  if (gigabytes > 0) {
    yield `CREATE TABLE ${largeTable} (id INT PRIMARY KEY, body VARBINARY(1000))`;
    yield* inserts(largeTable, "RANDOM_BYTES(950)", gigabytes * 1e6);
  }
  if (wideGigabytes > 0) {
    yield "CREATE TABLE production.wide (id INT PRIMARY KEY, body VARBINARY(4000))";
    yield* inserts("production.wide", "REPEAT(RANDOM_BYTES(930), 4)", wideGigabytes * 250_000);
  }
  for (let table = 0; table < tables; table++) {
    const database = `tenant${Math.floor(table / 1_000)}`;
    if (table % 1_000 === 0) yield `CREATE DATABASE ${database}`;
    yield `CREATE TABLE ${database}.t${table} (id INT PRIMARY KEY, body VARCHAR(100))`;
  }
}

function* inserts(table: string, values: string, rows: number): Generator<string> {
  for (let first = 0; first < rows; first += 10 ** 5) {
    const ids = `(SELECT ${first} + n AS id FROM ${sequence(5)}) AS ids`;
    yield `INSERT INTO ${table} SELECT id, ${values} FROM ${ids} WHERE id < ${rows} ORDER BY id`;
  }
}

async function build(template: string, statements: readonly string[], source: Source) {
  await must(["rm", "-rf", "--", template]);
  const sandbox = await createSandbox({
    ...source,
    directory: `${template}/loading`,
    serverId: 1,
    port: findFreePorts(1)[0]!,
    extraLines: loadingLines,
  });
  try {
    await startSandbox(sandbox, limit);
    await openForWrites(sandbox);
    await using connection = await connectAsRoot(sandbox);
    const redoLog = (verb: string) => `/*!80021 ALTER INSTANCE ${verb} INNODB REDO_LOG */`;
    for (const sql of [redoLog("DISABLE"), ...statements, redoLog("ENABLE")]) {
      await connection.query(sql, limit);
    }
    await sandbox.server.shutdown({ termMs: limit.deadlineMs });
    // Each copy then generates its own server_uuid.
    Deno.removeSync(`${sandbox.dataDirectory}/auto.cnf`);
    Deno.renameSync(sandbox.dataDirectory, `${template}/data`);
  } finally {
    await removeSandbox(sandbox);
  }
}
