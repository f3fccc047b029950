/**
 * Replication threads that an operator stopped, an UNTIL, a delay, and "xenon mysql hold". Then
 * failovers and switchovers while the threads are stopped, blocked or have failed.
 */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { defaultDeadlineMs as deadlineMs } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { runSteps, type Scene, type Steps } from "../remedies/steps.ts";
import { logFromNow } from "../support/log_from_now.ts";
import { disconnectReplicas } from "../support/waiting_commits.ts";
import { delayedReplica } from "./delayed_steps.ts";
import {
  acknowledges,
  countRows,
  divergedRelayLog,
  patienceMs,
  purge,
  replica,
  rolesOf,
  sql,
  untilStatus,
  write,
} from "./replica_steps.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { naming, waitForWarning } from "../support/reports.ts";

const holdSteps: Steps = {
  "a backup script stops the applier, and starts it again": stoppedApplier,
  "a receiver that was stopped while the agent was down stays stopped": stoppedReceiver,
  "a hold stops the applier, and expires": timedHold,
  "a clean restart of MySQL is not taken for an operator's stop": cleanRestart,
  "writes go on while both replicas are stopped, one under a backup lock": bothStopped,
  "an UNTIL before a DROP survives restarts, a switchover and a failover": rescue,
  "writes that only a held replica has acknowledged are fetched from it": onlyHolder,
  "the failure tolerance counts a replica that could not follow the next primary": outOfReach,
};

/** Users of orchestrator and VTOrc have reported the first four situations. */
const failoverSteps: Steps = {
  "all receivers are stopped, and a switchover is tried while a commit waits": keepsRow(
    1,
    stoppedReceivers,
  ),
  "a switchover after a replica has lost auto-positioning": keepsRow(2, filePosition),
  "the primary dies while a lock blocks the only replica with the last write": keepsRow(
    3,
    lockedReplica,
  ),
  "the primary dies while all appliers are stopped": keepsRow(4, stoppedAppliers),
  "a replica whose applier has failed acknowledges for the next primary": failedAcknowledges,
};

Deno.test("stopped replication threads stay stopped, and writes return", async (test) => {
  await using cluster = await startCluster();
  const name = "a delayed replica is a member that never becomes the primary";
  if (!await test.step(name, (test) => delayedReplica(test, cluster))) return;
  await runSteps(test, cluster, { ...holdSteps, ...failoverSteps });
  await test.step("only a replica whose applier has failed received the last commit", () =>
    failedIsAhead(cluster));
});

const heldApplier = /operator.*\(SQL thread\).*"xenon mysql release"/;

async function stoppedApplier({ cluster }: Scene): Promise<void> {
  const [a, , c] = await rolesOf(cluster);
  const log = logFromNow([c]);
  await sql(c, "STOP REPLICA SQL_THREAD");
  const rows = await countRows(c);
  await untilStatus(cluster, c, heldApplier);
  await cluster.waitFor(async () => !await acknowledges(c), "it stops acknowledging");
  await write(a, 5);
  const refused = await c.xenon(["raft", "trytoleader"]);
  assert.match(refused.stderrTail, heldApplier);
  assertSafe(await countRows(c) === rows, "the applier was started during the backup");
  await sql(c, "START REPLICA SQL_THREAD");
  await cluster.waitFor(() => acknowledges(c), "it acknowledges again");
  // deno-lint-ignore xenon/no-prose-pattern -- only the log says why a thread was started
  assert.match(log(c), /Started the replication receiver.*had stopped it/);
}

async function stoppedReceiver({ cluster }: Scene): Promise<void> {
  const [a, , c] = await rolesOf(cluster);
  await c.stopAgent("SIGKILL");
  await sql(c, "STOP REPLICA IO_THREAD");
  await c.startAgent();
  await untilStatus(cluster, c, /Following.*operator.*\(IO thread\).*"xenon mysql release"/);
  await write(a, 5);
  await cluster.waitFor(async () => (await a.status())?.margin.losses === 0, "the leader knows");
  assert.equal((await replica(c)).receiver, "No");
  await c.xenonOk("mysql", "release");
}

async function timedHold({ cluster }: Scene): Promise<void> {
  const [a, , c] = await rolesOf(cluster);
  const onPrimary = await a.xenon(["mysql", "hold", "--for", "1h"]);
  // deno-lint-ignore xenon/no-prose-pattern -- the reason of this refusal has no name
  assert.match(describeResult(onPrimary), /only a replica can be held/);
  await c.xenonOk("mysql", "hold", "--for", "1h", "--reason", "nightly dump");
  assert.equal((await replica(c)).applier, "No");
  await untilStatus(cluster, c, /on hold until .*nightly dump/);
  await write(a, 5);
  await c.xenonOk("mysql", "hold", "--for", "2s");
}

async function cleanRestart({ cluster }: Scene): Promise<void> {
  const [, , c] = await rolesOf(cluster);
  const log = logFromNow([c]);
  await c.signalServer("SIGTERM");
  // deno-lint-ignore xenon/no-prose-pattern -- only the log says why a thread was started
  const restarted = /Started the replication applier \(SQL thread\): the server was restarted/;
  await cluster.waitFor(() => restarted.test(log(c)), "the start is logged");
  assert.doesNotMatch(log(c), /An operator stopped/);
}

async function bothStopped({ cluster }: Scene): Promise<void> {
  const [a, b, c] = await rolesOf(cluster);
  const old = (await c.status())?.mysql.version.startsWith("5.");
  await using backup = await c.root();
  await sql(c, "STOP REPLICA SQL_THREAD");
  const lock = old ? "FLUSH TABLES WITH READ LOCK" : "LOCK INSTANCE FOR BACKUP";
  await backup.query(lock, { deadlineMs: patienceMs });
  await untilStatus(cluster, c, heldApplier);
  await write(a, 5);
  await sql(b, "STOP REPLICA SQL_THREAD");
  await untilStatus(cluster, b, heldApplier);
  await write(a, 5);
  await backup.query(old ? "UNLOCK TABLES" : "UNLOCK INSTANCE", { deadlineMs: patienceMs });
  for (const node of [b, c]) {
    assert.equal((await replica(node)).applier, "No");
    await sql(node, "START REPLICA");
  }
}

async function rescue({ cluster }: Scene): Promise<void> {
  const [a, b, c] = await rolesOf(cluster);
  await sql(c, "STOP REPLICA SQL_THREAD");
  await sql(a, "CREATE TABLE xenon_demo.orders (id INT PRIMARY KEY)");
  await sql(a, "INSERT INTO xenon_demo.orders VALUES (1), (2), (3)");
  const [dropped] = await sql(
    a,
    "SET @before = @@GLOBAL.gtid_executed",
    "DROP TABLE xenon_demo.orders",
    "SELECT GTID_SUBTRACT(@@GLOBAL.gtid_executed, @before) AS gtid",
  );
  const drop = String(dropped?.["gtid"]);
  await write(a, 5);
  await sql(c, `START REPLICA SQL_THREAD UNTIL SQL_BEFORE_GTIDS = '${drop}'`);
  await untilStatus(cluster, c, /stopped .* UNTIL SQL_BEFORE_GTIDS/);
  const stillRescued = async (source: ClusterNode) => {
    await cluster.waitFor(async () => {
      const now = await replica(c);
      return now.source === source.mysql && contains(parse(now.received), parse(drop));
    }, `the relay log has the DROP, from ${source.id}`);
    assertSafe((await replica(c)).applier === "No", "the applier was started");
    assertSafe(await countRows(c, "xenon_demo.orders") === 3, "the rescued rows are gone");
  };

  await c.kill();
  await c.startAgent();
  await c.waitForStatus(({ leader, sentence }) => leader === a.id && heldApplier.test(sentence));
  await cluster.waitFor(async () => (await replica(c)).receiver === "Yes", "it receives");
  await stillRescued(a);

  await b.xenonOk("raft", "trytoleader");
  await write(b, 5);
  await c.waitForStatus(({ leader, mysql }) => leader === b.id && !mysql.receiverRunning);
  await stillRescued(a);

  // Writes need its acknowledgement now, so it fetches its relay log again from the new primary.
  await b.kill();
  assert.equal(await cluster.waitForPrimary(), a);
  await write(a, 5);
  await b.startAgent();
  await cluster.waitFor(
    async () => (await b.status())?.mysql.receiverRunning === true,
    "b follows",
  );
  await cluster.waitFor(async () => !await acknowledges(c), "b is enough");
  await a.kill();
  assert.equal(await cluster.waitForPrimary(), b);
  await write(b, 5);
  await stillRescued(b);
  await a.startAgent();
  await c.xenonOk("mysql", "release");
}

async function onlyHolder({ cluster }: Scene): Promise<void> {
  const [a, b, c] = await rolesOf(cluster);
  await sql(c, "STOP REPLICA SQL_THREAD");
  await cluster.waitFor(async () => !await acknowledges(c), "it stops acknowledging");
  await b.kill();
  await write(a, 20);
  const rows = await countRows(a);
  await a.kill();
  await b.startAgent();
  assert.equal(await cluster.waitForPrimary(), b);
  assertSafe((await replica(c)).applier === "No", "the applier was started");
  await c.xenonOk("mysql", "release");
  assertSafe(
    await countRows(await cluster.waitForPrimary()) === rows,
    "acknowledged rows were lost",
  );
  await a.startAgent();
}

async function outOfReach({ cluster }: Scene): Promise<void> {
  const [a, b, c] = await rolesOf(cluster);
  await sql(c, "STOP REPLICA IO_THREAD");
  await write(a, 20);
  await assertSameData([a, b]);
  await purge(b);
  await waitForWarning(a, "transactions_out_of_reach", naming(c.id, b.id));
  assert.equal((await a.status())?.margin.losses, 0);

  await a.kill();
  await sql(c, "START REPLICA IO_THREAD");
  await waitForWarning(b, "transactions_out_of_reach", naming(c.id, `rebuildme --from=${b.id}`));
  assert.doesNotMatch((await b.status())?.sentence ?? "", /dump/);

  await a.startAgent();
  const next = await cluster.waitForPrimary();
  await (next === a ? b : a).waitForStatus(({ mysql }) =>
    mysql.receiverRunning && mysql.semiSync.replica
  );
  await c.xenonOk("mysql", "rebuildme", `--from=${b.id}`);
}

/** `fault` commits `insert` once. */
function keepsRow(n: number, fault: (scene: Scene, insert: string) => Promise<void>) {
  return async (scene: Scene) => {
    await fault(scene, `INSERT shop.t (n) VALUES (${n})`);
    const primary = await scene.cluster.waitHealthy();
    const rows = await primary.sql(`SELECT id FROM shop.t WHERE n = ${n}`);
    assertSafe(rows.length === 1, "an acknowledged row is missing");
  };
}

async function stoppedReceivers({ cluster, primary, replica, replicas }: Scene, insert: string) {
  for (const node of replicas) await node.sql("STOP REPLICA IO_THREAD");
  const commit = primary.sql(insert);
  await primary.waitForStatus(({ sentence }) => /writes wait.*xenon mysql release/.test(sentence));
  assert.ok(!succeeded(await replica.xenon(["raft", "trytoleader"])));
  for (const node of replicas) await node.xenonOk("mysql", "release");
  await commit;
  assert.equal(await cluster.waitHealthy(), primary);
}

async function filePosition({ cluster, replica, other }: Scene, insert: string) {
  // The agent would react between the statements.
  other.signalAgent("SIGSTOP");
  await other.sql(
    "STOP REPLICA",
    "CHANGE REPLICATION SOURCE TO SOURCE_AUTO_POSITION = 0",
    "START REPLICA",
  )
    .finally(() => other.signalAgent("SIGCONT"));
  await replica.xenonOk("raft", "trytoleader");
  await (await cluster.waitHealthy()).sql(insert);
  assert.equal(Number((await other.sql("SHOW REPLICA STATUS"))[0]?.Auto_Position), 1);
}

async function lockedReplica({ cluster, primary, replica, other }: Scene, insert: string) {
  await using holder = await replica.root();
  await holder.query("LOCK TABLES shop.t READ", { deadlineMs });
  await other.sql("STOP REPLICA IO_THREAD");
  await primary.sql(insert);
  await primary.kill();
  await other.xenonOk("mysql", "release");
  await cluster.waitForPrimary({ except: primary });
  await primary.startAgent();
}

async function stoppedAppliers({ cluster, primary, replica, replicas }: Scene, insert: string) {
  for (const node of replicas) await node.sql("STOP REPLICA SQL_THREAD");
  await primary.sql(insert);
  await primary.waitForStatus(({ margin }) => margin.losses === 0);
  await primary.kill();
  await replica.waitForStatus(({ leader }) => leader !== primary.id);
  assert.match((await replica.xenon(["why"])).stdoutTail, /xenon\s+mysql\s+release/);
  for (const node of replicas) await node.xenonOk("mysql", "release");
  await cluster.waitForPrimary({ except: primary });
  await primary.startAgent();
}

/** Returns when the applier of `other` has failed, and its receiver runs without acknowledging. */
async function failApplier(primary: ClusterNode, other: ClusterNode, table: string) {
  await primary.sql(
    `CREATE TABLE ${table} (n INT PRIMARY KEY, v INT)`,
    `INSERT ${table} VALUES (1, 0)`,
  );
  await other.catchUp(await primary.executed());
  // The agent would fence the server while it is writable.
  other.signalAgent("SIGSTOP");
  await other.sql(
    "SET sql_log_bin = 0",
    "SET GLOBAL super_read_only = OFF",
    `DELETE FROM ${table}`,
    "SET GLOBAL super_read_only = ON",
  );
  other.signalAgent("SIGCONT");
  await primary.sql(`UPDATE ${table} SET v = 1`);
  await other.waitForStatus(({ unfit, mysql }) =>
    /1032/.test(unfit?.sentence ?? "") && !mysql.semiSync.replica && mysql.receiverRunning
  );
}

async function failedAcknowledges({ cluster, primary, replica, other }: Scene): Promise<void> {
  // The workload writes the same numbers as the earlier steps.
  await primary.sql(`DELETE FROM ${tableName}`);
  await failApplier(primary, other, "shop.first");
  const workload = cluster.startWorkload({ everyMs: 20 });
  await workload.waitForWrites();
  assert.match((await primary.xenon(["why"])).stdoutTail, new RegExp(`${replica.id} takes over`));

  await primary.kill();
  assert.equal(await cluster.waitForPrimary({ except: primary }), replica);
  await workload.waitForWrites();

  await primary.startAgent();
  await primary.waitForStatus(({ mysql }) => mysql.receiverRunning && mysql.applierRunning);
  await other.xenonOk("mysql", "rebuildme");
  await cluster.waitHealthy();
  await cluster.assertNothingLost();
}

/** Leaves the primary down, and one applier failed. */
async function failedIsAhead(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  const log = logFromNow(cluster.nodes);
  await failApplier(primary, other, "shop.last");
  const received = async () => (await other.sql("SHOW REPLICA STATUS"))[0]?.Retrieved_Gtid_Set;
  const before = await received();
  // These agents would make it acknowledge in place of the disconnected replica.
  for (const node of [primary, other]) node.signalAgent("SIGSTOP");
  await disconnectReplicas(primary, [replica]);
  const commit = assert.rejects(primary.sql("INSERT shop.last VALUES (2, 0)"), { kind: "lost" });
  await cluster.waitFor(async () => await received() !== before, "the commit was not received");
  await primary.kill();
  await commit;
  other.signalAgent("SIGCONT");

  assert.equal(await cluster.waitForPrimary({ except: primary }), replica);
  await replica.sql("INSERT shop.last VALUES (3, 0)");
  // The commit is fetched if the suspended agent cannot rule out that its server acknowledged it.
  const fetched = /Fetched \S+ from the logs/.test(log(replica));
  assert.equal(divergedRelayLog.test(log(other)), !fetched);
  assert.equal((await replica.sql("SELECT n FROM shop.last WHERE n = 2")).length, fetched ? 1 : 0);
}
