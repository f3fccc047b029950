/** Steps that the tests of held and delayed replicas share. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { tableName } from "../../../sandbox/workload.ts";
import type { Row } from "../../../mysql/client/client.ts";

export const patienceMs = 90_000;

/**
 * Runs statements as root, in the old syntax on MySQL 5.7, and returns the rows of the last one.
 */
export async function sql(node: ClusterNode, ...statements: string[]): Promise<readonly Row[]> {
  await using root = await node.root();
  const limit = { deadlineMs: patienceMs };
  const [version] = await root.query("SELECT @@version LIKE '5.%' AS old", limit);
  let rows: readonly Row[] = [];
  for (const text of statements) {
    const old = text.replace("REPLICATION SOURCE", "MASTER").replace("REPLICA", "SLAVE")
      .replace("SOURCE_", "MASTER_");
    rows = await root.query(Number(version?.["old"]) === 1 ? old : text, limit);
  }
  return rows;
}

/** The columns of SHOW REPLICA STATUS that these tests look at. */
export async function replica(node: ClusterNode) {
  const [row = {}] = await sql(node, "SHOW REPLICA STATUS");
  return {
    receiver: String(row["Replica_IO_Running"] ?? row["Slave_IO_Running"]),
    applier: String(row["Replica_SQL_Running"] ?? row["Slave_SQL_Running"]),
    source: `127.0.0.1:${row["Source_Port"] ?? row["Master_Port"]}`,
    delay: Number(row["SQL_Delay"]),
    lagSeconds: Number(row["Seconds_Behind_Source"] ?? row["Seconds_Behind_Master"]),
    isCheckpointed: (row["Exec_Source_Log_Pos"] ?? row["Exec_Master_Log_Pos"]) ===
      (row["Read_Source_Log_Pos"] ?? row["Read_Master_Log_Pos"]),
    received: String(row["Retrieved_Gtid_Set"]),
  };
}

/** Does its running receiver acknowledge? */
export async function acknowledges(node: ClusterNode): Promise<boolean> {
  const rows = await sql(node, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_status'");
  return rows.some((row) =>
    /replica|slave/.test(`${row["Variable_name"]}`) && row["Value"] === "ON"
  );
}

let nextNumber = 1;

/** Commits this many rows, one per transaction. */
export async function write(primary: ClusterNode, rows: number): Promise<void> {
  const insert = () => `INSERT INTO ${tableName} VALUES (${nextNumber++})`;
  await sql(primary, ...Array.from({ length: rows }, insert));
}

export async function countRows(node: ClusterNode, table = tableName): Promise<number> {
  const [row] = await sql(node, `SELECT COUNT(*) AS n FROM ${table}`);
  return Number(row?.["n"]);
}

/** Waits until the status message of a node matches. */
export async function untilStatus(
  cluster: Cluster,
  node: ClusterNode,
  pattern: RegExp,
): Promise<void> {
  const matches = async () => pattern.test((await node.status())?.sentence ?? "");
  await cluster.waitFor(matches, `${node.id} reports ${pattern}`);
}

/** The primary, and the two replicas. */
export async function rolesOf(
  cluster: Cluster,
): Promise<readonly [ClusterNode, ClusterNode, ClusterNode]> {
  const primary = await cluster.waitForPrimary();
  const [one, other] = cluster.nodes.filter((node) => node !== primary);
  assert.ok(one !== undefined && other !== undefined);
  return [primary, one, other];
}

/** Has the same effect as binary log expiry. */
export async function purge(node: ClusterNode): Promise<void> {
  const logs = await sql(node, "FLUSH LOCAL BINARY LOGS", "SHOW BINARY LOGS");
  await sql(node, `PURGE BINARY LOGS TO '${logs.at(-1)?.["Log_name"]}'`);
}

// deno-lint-ignore xenon/no-prose-pattern -- only the log says why a relay log was deleted
export const divergedRelayLog = /Deleting the relay log.*the primary lacks/;
