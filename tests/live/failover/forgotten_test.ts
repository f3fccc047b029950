/**
 * Servers that lose acknowledged transactions with their relay log, or in a revert to a snapshot that
 * includes their agent's state. Their votes elect no primary, and they recover.
 */
import assert from "node:assert/strict";
import { storedDurable } from "../../lab/stored_state.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { startSandbox } from "../../../sandbox/sandbox.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { lastOf, parse } from "../../../mysql/gtid.ts";
import {
  countRows,
  patienceMs,
  rolesOf,
  sql,
  untilStatus,
  write,
} from "../replication/replica_steps.ts";
import { findReason, naming, waitForReason } from "../support/reports.ts";

const statementMs = 10_000;
const rowCount = 10;

Deno.test("servers that may have lost acknowledged transactions", async (test) => {
  await using cluster = await startCluster();
  // Each step leaves the cluster healthy, except the last, which evicts two members.
  const steps = {
    "a server whose relay log was renamed elects no primary that lacks the lost rows": lostRelayLog,
    "the last primary and one uncertain replica recover after a failed election": failedElection,
    "after a revert, the former primary is elected again": electedAgain,
    "the only server with acknowledged writes is neither rewound nor told to rebuild": onlyCopy,
    "the record outlives its server and agent, and a forced failover names the loss": forcedLoss,
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(cluster))) return;
  }
});

async function failedElection(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await primary.sql(`DELETE FROM ${tableName}`);
  await writeRows(primary);
  assert.ok(await replica.catchUp(await primary.executed()));
  // Like a power failure, this setting makes every restarted server uncertain.
  const undos = cluster.nodes.map((node) => node.configureServer("relay_log_recovery=ON"));
  for (const node of cluster.nodes) node.signalAgent("SIGSTOP");
  await Promise.all(cluster.nodes.map((node) => node.kill()));

  // A long timeout makes the replica campaign first.
  const config = Deno.readTextFileSync(primary.configPath);
  Deno.writeTextFileSync(
    primary.configPath,
    config.replace(/(election-timeout =) \d+/, "$1 60000"),
  );
  await Promise.all([primary.startAgent(), replica.startAgent()]);
  await primary.waitForStatus(({ reasons }) => reasons[0]?.name === "voted");
  await waitForReason(replica, "votes_conditional");
  await primary.stopAgent("SIGKILL");
  Deno.writeTextFileSync(primary.configPath, config);
  await primary.startAgent();

  assert.equal(await cluster.waitForPrimary(), primary);
  assertSafe(await countRows(primary) === rowCount, "acknowledged writes are lost");
  await assertSameData([primary, replica]);

  await Promise.all([primary.kill(), replica.kill()]);
  for (const undo of undos) undo();
  await cluster.startAgents();
  await (await cluster.waitHealthy()).sql(`DELETE FROM ${tableName}`);
}

async function lostRelayLog(cluster: Cluster): Promise<void> {
  const leader = await cluster.primary();
  const [keeper, other] = cluster.nodes.filter((node) => node !== leader);
  assert.ok(leader !== null && keeper !== undefined && other !== undefined);

  // This replica keeps receiving and acknowledging while its applier waits for the lock.
  await using client = await keeper.root();
  await ask(client, `LOCK TABLES ${tableName} READ`);
  await other.kill();
  await writeRows(leader);

  for (const node of [keeper, leader]) await node.kill();
  // A new host name has this effect if relay_log is not set.
  const { myCnfPath } = keeper.sandbox;
  const options = Deno.readTextFileSync(myCnfPath);
  Deno.writeTextFileSync(myCnfPath, `${options}relay_log=other\n`);
  await Promise.all([keeper.startAgent(), other.startAgent()]);

  // The election is either won, or lost for lack of a valid vote.
  const outcome = await waitFor(async () => {
    const status = await other.status();
    if (status?.role === "LEADER") return "won";
    return findReason(status, "votes_conditional") ? "lost" : null;
  });
  assert.equal(outcome, "lost", await cluster.describe());

  await leader.startAgent();
  const next = await cluster.waitForPrimary();
  assertSafe(await countRows(next) === rowCount, `${next.id} lost acknowledged writes`);
  // Replication was reconfigured automatically on the server that lost its relay log.
  await cluster.waitHealthy();
  await cluster.waitFor(async () => await countRows(keeper) === rowCount);

  // A manual reset on a running server is detected too, and repaired once replication is released.
  const follower = cluster.nodes.find((node) => node !== next);
  assert.ok(follower !== undefined);
  await using hands = await follower.root();
  await resetWithUnapplied(hands, next);
  await follower.waitForStatus((status) =>
    String(findReason(status, "transactions_uncertain")?.because).includes("RESET REPLICA")
  );
  await follower.xenonOk("mysql", "release");
  await cluster.waitHealthy();
  await cluster.waitFor(async () => await countRows(follower) === rowCount + 1);
}

/** A reset after everything was applied loses nothing, and the agent may correctly ignore it. */
async function resetWithUnapplied(replica: Connection, leader: ClusterNode): Promise<void> {
  await ask(replica, "STOP REPLICA SQL_THREAD");
  await using client = await leader.root();
  await ask(client, `INSERT INTO ${tableName} VALUES (${rowCount + 1})`);
  const unapplied = "SELECT 1 FROM performance_schema.replication_connection_status " +
    "WHERE NOT GTID_SUBSET(RECEIVED_TRANSACTION_SET, @@GLOBAL.gtid_executed)";
  await waitFor(async () => (await ask(replica, unapplied))[0] ?? null);
  for (const text of ["STOP REPLICA", "RESET REPLICA"]) await ask(replica, text);
}

async function writeRows(leader: ClusterNode): Promise<void> {
  await using client = await leader.root();
  for (let number = 1; number <= rowCount; number++) {
    await ask(client, `INSERT INTO ${tableName} VALUES (${number})`);
  }
}

function ask(client: Connection, text: string): ReturnType<Connection["query"]> {
  return client.query(text, { deadlineMs: statementMs });
}

async function electedAgain(cluster: Cluster): Promise<void> {
  const { a, b, c, rows } = await revert(cluster);
  await Promise.all([b, c].map((node) => node.startAgent()));
  assertSafe(
    await countRows(await cluster.waitForPrimary()) === rows,
    "acknowledged rows were lost",
  );
  await cluster.waitHealthy();
  await assertSameData([a, b, c]);
}

async function onlyCopy(cluster: Cluster): Promise<void> {
  const setRejoin = async (value: string) =>
    (await cluster.waitHealthy()).xenonOk(
      "config",
      "set",
      "raft.rejoin",
      value,
      "--cluster",
      "--yes",
    );
  await setRejoin("rebuild");
  const { a, b, c, rows, lost } = await revert(cluster);
  await a.kill();
  await Promise.all([b, c].map((node) => node.startAgent()));
  await cluster.waitForPrimary();
  await a.startAgent();
  await a.waitForStatus((status) =>
    findReason(status, "acknowledged_only_here")?.transactions === lost
  );
  const why = await a.xenon(["why"]);
  assert.doesNotMatch(`${(await a.status())?.sentence} ${why.stdoutTail}`, /rebuildme/);
  const rebuild = await a.xenon(["mysql", "rebuildme"]);
  assert.match(rebuild.stdoutTail + rebuild.stderrTail, naming("only copy", lost));
  assertSafe(await countRows(a) === rows, "acknowledged rows were lost");

  await a.xenonOk("mysql", "rebuildme", "--force");
  await setRejoin("rewind");
}

async function forcedLoss(cluster: Cluster): Promise<void> {
  const { a, b, c, rows, lost } = await revert(cluster);
  await a.xenonOk("mysql", "shutdown", "--force");
  await a.kill();
  await a.startAgent();
  await untilStatus(cluster, a, /an operator stopped MySQL/);
  await Promise.all([b, c].map((node) => node.startAgent()));
  await c.waitForStatus((status) => findReason(status, "committed_missing")?.transactions === lost);
  await a.kill();
  const words = ["cluster", "failover", "--to", c.id];
  assert.match((await c.xenon(words)).stderrTail, new RegExp(`lacks ${lost}`));
  assertSafe(await cluster.primary() === null, "a primary was elected without acknowledged rows");
  const uuid = (await c.status())?.cluster ?? "";
  await c.xenonOk(...words, "--allow-data-loss", "--cluster", uuid);
  assert.equal(await countRows(c), rows - 20);
}

/** C is off, B alone acknowledges 20 rows and is reverted. Both servers run again, and their agents do not. */
async function revert(cluster: Cluster) {
  const [a, b, c] = await rolesOf(cluster);
  await assertSameData([a, b, c]);
  const meta = (node: ClusterNode) => `${cluster.directory}/meta${cluster.nodes.indexOf(node) + 1}`;
  const directories = [b.sandbox.dataDirectory, meta(b)];
  await b.kill();
  for (const directory of directories) await copy(directory, `${directory}.snapshot`);
  await b.startAgent();
  await cluster.waitHealthy();
  assert.equal(await cluster.waitForPrimary(), a);
  await c.kill();
  const before = await executedNumber(a);
  await write(a, 20);
  const rows = await countRows(a);
  const uuid = (await a.status())?.mysql.serverUuid;
  const last = await executedNumber(a);
  assert.ok(last - before === 20);
  await cluster.waitFor(async () => {
    const { committed } = await storedDurable(meta(a));
    return committed?.includes(`${uuid}:1-${last}`);
  }, "the record is on disk");
  await b.kill();
  for (const directory of directories) {
    await Deno.remove(directory, { recursive: true });
    await Deno.rename(`${directory}.snapshot`, directory);
  }
  await Promise.all([b, c].map(({ sandbox }) => startSandbox(sandbox, { deadlineMs: patienceMs })));
  await cluster.waitFor(async () => (await a.status())?.role !== "LEADER", "the lease ends");
  return { a, b, c, rows, lost: `${uuid}:${before + 1}-${last}` };
}

/** The number of the last transaction that this server wrote itself. */
async function executedNumber(node: ClusterNode): Promise<number> {
  const [row] = await sql(node, "SELECT @@server_uuid AS uuid, @@GLOBAL.gtid_executed AS gtids");
  return Number(lastOf(parse(String(row?.["gtids"])), String(row?.["uuid"])));
}

async function copy(from: string, to: string): Promise<void> {
  const result = await run(["cp", "-a", from, to], { deadlineMs: patienceMs });
  assert.ok(succeeded(result), describeResult(result));
}
