/** XA COMMIT and XA ROLLBACK ignore super_read_only, and need no privilege. */
import assert from "node:assert/strict";
import { has } from "../../../mysql/capabilities.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { advised } from "../remedies/steps.ts";
import { countRows, patienceMs, sql } from "../replication/replica_steps.ts";

const limit = { deadlineMs: patienceMs };
const offline = { errno: 3032 };

Deno.test("prepared XA transactions end only on the primary", async (test) => {
  await using cluster = await startCluster();
  await test.step("a switchover closes every open one", () => inSwitchover(cluster));
  await test.step("a former primary refuses them after a crash", () => afterCrash(cluster));
  await test.step("a primary that is elected again accepts them", () => electedAgain(cluster));
  await test.step("a commit on a replica is kept and reported", () => onReplica(cluster));
  await test.step("so is that of root on a former primary", () => withoutAgent(cluster));
});

/** Runs statements with the application's account. */
async function run(cluster: Cluster, node: ClusterNode, ...statements: string[]): Promise<void> {
  await using client = await node.connect(cluster.account);
  for (const statement of statements) await client.query(statement, limit);
}

function prepare(number: number): string[] {
  const insert = `INSERT INTO ${tableName} VALUES (${number})`;
  return [`XA START 'x${number}'`, insert, `XA END 'x${number}'`, `XA PREPARE 'x${number}'`];
}

/** Before MySQL 8.0.29, the transaction is unknown until the session that prepared it has ended. */
async function commit(cluster: Cluster, node: ClusterNode, number: number): Promise<void> {
  const attempt = () => run(cluster, node, `XA COMMIT 'x${number}'`).then(() => true, () => false);
  await waitFor(attempt, `${node.id} does not commit x${number}`);
}

/** A crash of MySQL 5.7 can lose a prepared transaction that is in its binary log. */
async function syncPrepared(node: ClusterNode): Promise<void> {
  if (!has(node.sandbox.version, "SET PERSIST")) await sql(node, "FLUSH LOCAL ENGINE LOGS");
}

/** A switchover keeps the other sessions of root on the socket. */
async function inSwitchover(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await using kept = await primary.root();
  for (const statement of prepare(0).slice(0, -1)) await kept.query(statement, limit);
  await primary.xenonOk("cluster", "switchover", "--to", replica.id, "--yes");
  await assert.rejects(kept.query("XA PREPARE 'x0'", limit), { kind: "lost" });
}

async function afterCrash(cluster: Cluster): Promise<void> {
  const { primary: former, replica, other } = await cluster.roles();
  await using attached = await former.connect(cluster.account);
  for (const statement of prepare(1)) await attached.query(statement, limit);
  await syncPrepared(former);
  await former.signalServer("SIGKILL");
  await former.waitForStatus(({ role, mysql }) => role === "FOLLOWER" && mysql.receiverRunning);
  const primary = await cluster.waitForPrimary();
  await assert.rejects(run(cluster, former, "XA COMMIT 'x1'"), offline);
  await assert.rejects(run(cluster, former, "XA ROLLBACK 'x1'"), offline);
  await run(cluster, primary === replica ? other : replica, `SELECT * FROM ${tableName}`);
  await advised(cluster, former, "xa_prepared");

  await former.kill();
  await former.sandbox.server.start();
  await former.waitForServer();
  if (has(former.sandbox.version, "SET PERSIST")) {
    await assert.rejects(run(cluster, former, "XA COMMIT 'x1'"), offline);
  }
  await former.startAgent();
  await former.waitForStatus(({ troubles }) => troubles.some(({ name }) => name === "xa_prepared"));

  // A transaction that it has only by replication does not keep it offline.
  await run(cluster, primary, ...prepare(2));
  await commit(cluster, primary, 1);
  const reads = () => run(cluster, former, "SELECT 1").then(() => true, () => false);
  await waitFor(reads, "the former primary still refuses clients");
  await commit(cluster, primary, 2);
  await assertRows(cluster, 2);
}

async function electedAgain(cluster: Cluster): Promise<void> {
  const primary = await cluster.waitHealthy();
  await run(cluster, primary, ...prepare(3));
  await syncPrepared(primary);
  await primary.xenonOk("cluster", "pause", "--for", "10m");
  const { term } = await primary.waitForStatus(() => true);
  await primary.signalServer("SIGKILL");
  await primary.waitForStatus((status) => status.term > term && status.role === "LEADER");
  assert.equal(await cluster.waitForPrimary(), primary);
  await commit(cluster, primary, 3);
  await primary.xenonOk("cluster", "resume");
  await assertRows(cluster, 3);
}

async function onReplica(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await run(cluster, primary, ...prepare(4));
  await cluster.waitApplied();
  await commit(cluster, replica, 4);
  await followAdvice(cluster, replica, 4);
}

async function withoutAgent(cluster: Cluster): Promise<void> {
  const former = await cluster.waitHealthy();
  await run(cluster, former, ...prepare(5));
  await syncPrepared(former);
  await former.kill();
  await cluster.waitForPrimary();
  await former.sandbox.server.start();
  await former.waitForServer();
  await sql(former, "XA COMMIT 'x5'");
  await former.startAgent();
  await followAdvice(cluster, former, 5);
}

async function followAdvice(cluster: Cluster, replica: ClusterNode, rows: number): Promise<void> {
  const primary = await cluster.waitForPrimary();
  const { message } = await advised(cluster, replica, "only_copy");
  for (const verb of ["rebuild", "accept"]) {
    await assert.rejects(primary.xenonOk("errant", verb, replica.id), /XA transaction/);
  }
  await assert.rejects(replica.xenonOk("mysql", "rebuildme"), /XA transaction/);
  const [, statements = ""] = /"(SET gtid_next[^"]*)"/.exec(message) ?? [];
  await sql(primary, ...statements.split("; "));
  await replica.waitForStatus(({ troubles }) => troubles.every(({ name }) => name !== "only_copy"));
  await primary.xenonOk("errant", "accept", replica.id);
  await assertRows(cluster, rows);
  await cluster.waitHealthy();
}

async function assertRows(cluster: Cluster, rows: number): Promise<void> {
  await assertSameData(cluster.nodes);
  assertSafe(
    await countRows(await cluster.waitForPrimary()) === rows,
    "a committed row is missing",
  );
}
