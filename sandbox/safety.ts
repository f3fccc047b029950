/** Checks whose failure no machine load can excuse. The test runner never retries them. */
import type { Connection, Row } from "../mysql/client/client.ts";
import { connectAsRoot, type Sandbox } from "./sandbox.ts";

/** A lost or duplicated write, differing data, two writable servers, or another broken invariant. */
export class SafetyError extends Error {
  override readonly name = "SafetyError";
}

/** Like `assert.ok`, but throws a SafetyError. */
export function assertSafe(condition: unknown, message: string): asserts condition {
  if (!condition) throw new SafetyError(message);
}

/** A node of any test cluster, or a single server. */
export type Server = Sandbox | {
  readonly id: string;
  root(connectMs: number): Promise<Connection>;
};

const connectMs = 10_000;
const limit = { deadlineMs: 120_000 } as const;

/**
 * Throws a SafetyError unless all servers have the same user tables with the same rows, in any storage
 * engine. Call it while nothing writes. Each server first gets `catchUpSeconds` to execute the GTID set
 * of the first writable one, or else of the first one; with 0, GTID sets are ignored.
 */
export async function assertSameData(
  servers: readonly Server[],
  { catchUpSeconds = 90 }: { readonly catchUpSeconds?: number } = {},
): Promise<void> {
  const [first, ...others] = servers;
  if (first === undefined || others.length === 0) {
    throw new RangeError(`Cannot compare the data of ${servers.length} servers: pass at least two`);
  }
  if (catchUpSeconds > 0) {
    const writable = await Promise.all(servers.map(isWritable));
    const source = servers[writable.indexOf(true)] ?? first;
    await catchUp(source, servers.filter((server) => server !== source), catchUpSeconds);
  }
  const checksums = await Promise.all(servers.map(tableChecksums));
  const tables = new Set(checksums.flatMap((one) => [...one.keys()]));
  const differences = [...tables].flatMap((table) => {
    const values = checksums.map((one) => one.get(table) ?? "no such table");
    if (new Set(values).size === 1) return [];
    return `${table}: ${servers.map((one, at) => `${nameOf(one)} has ${values[at]}`).join("; ")}`;
  });
  assertSafe(differences.length === 0, `The data differs:\n${differences.join("\n")}`);
}

/**
 * Row count and checksum of each user table, by its quoted name. CHECKSUM TABLE is not used because its
 * result depends on the row format and the MySQL version.
 */
export async function tableChecksums(server: Server): Promise<ReadonlyMap<string, string>> {
  await using connection = await connect(server);
  await connection.query("SET SESSION time_zone = '+00:00', sql_select_limit = 1000000000", limit);
  const checksums = new Map<string, string>();
  for (const [table, columns] of await userTables(connection)) {
    const values = columns.map((name) => `IFNULL(SHA2(CAST(${name} AS BINARY), 256), 'NULL')`);
    // A sum, because equal rows would cancel each other in an XOR.
    const hash = `CONV(LEFT(SHA2(CONCAT(${values.join(", ")}), 256), 15), 16, 10)`;
    const sql = `SELECT COUNT(*) AS n, IFNULL(SUM(CAST(${hash} AS UNSIGNED)), 0) AS checksum`;
    const [row] = await connection.query(`${sql} FROM ${table}`, limit);
    checksums.set(table, `${row?.["n"]} rows with checksum ${row?.["checksum"]}`);
  }
  return checksums;
}

/** The quoted columns of each table. */
async function userTables(connection: Connection): Promise<ReadonlyMap<string, string[]>> {
  const select = "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS tbl";
  const where =
    "WHERE TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')";
  // A case-sensitive join of the two views could use no index.
  const names = await connection.query(
    `${select} FROM information_schema.TABLES ${where} AND TABLE_TYPE = 'BASE TABLE'`,
    limit,
  );
  const columns = await connection.query(
    `${select}, COLUMN_NAME AS col FROM information_schema.COLUMNS ${where}
    ORDER BY ORDINAL_POSITION`,
    limit,
  );
  const keyOf = ({ db, tbl }: Row) => `${quoted(db)}.${quoted(tbl)}`;
  const tables = new Map<string, string[]>(names.map((row) => [keyOf(row), []]));
  for (const row of columns) tables.get(keyOf(row))?.push(quoted(row.col));
  return tables;
}

export async function isWritable(server: Server): Promise<boolean> {
  await using connection = await connect(server);
  const [row] = await connection.query("SELECT @@GLOBAL.read_only AS closed", limit);
  return Number(row?.["closed"]) === 0;
}

/** A timeout is no SafetyError, because load alone can cause it. */
export async function catchUp(
  source: Server,
  others: readonly Server[],
  seconds: number,
): Promise<void> {
  await using connection = await connect(source);
  const [row] = await connection.query("SELECT @@GLOBAL.gtid_executed AS executed", limit);
  const executed = String(row?.["executed"] ?? "");
  if (executed === "") return;
  for (const server of others) {
    await using other = await connect(server);
    const [waited] = await other.query("SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?) AS late", {
      deadlineMs: 1_000 * seconds + connectMs,
      values: [executed, seconds],
    });
    if (Number(waited?.["late"]) === 0) continue;
    throw new Deno.errors.TimedOut(
      `${nameOf(server)} lacks transactions of ${nameOf(source)} after ${seconds} s: ${executed}`,
    );
  }
}

function connect(server: Server): Promise<Connection> {
  return "root" in server ? server.root(connectMs) : connectAsRoot(server, connectMs);
}

function nameOf(server: Server): string {
  return "root" in server ? server.id : `server ${server.serverId}`;
}

function quoted(name: unknown): string {
  const text = name instanceof Uint8Array ? new TextDecoder().decode(name) : String(name);
  return `\`${text.replaceAll("`", "``")}\``;
}
