/** A delayed replica as a member: it keeps its delay, and a failover works beside it. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { firstPoll } from "../../../mysql/facts/read_facts.ts";
import {
  acknowledges,
  countRows,
  divergedRelayLog,
  patienceMs,
  replica,
  rolesOf,
  sql,
  untilStatus,
  write,
} from "./replica_steps.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";

const delay = 3600;

/** Needs a new cluster, and ends without the delay. */
export async function delayedReplica(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  const roles = await rolesOf(cluster);
  await assertSameData(roles);
  const [, , c] = roles;
  await test.step("before the delay, its lag does not depend on the primary's clock", () =>
    ignoresClocks(cluster, c));
  await assertSameData(roles);
  await sql(
    c,
    "STOP REPLICA SQL_THREAD",
    `CHANGE REPLICATION SOURCE TO SOURCE_DELAY = ${delay}`,
    "START REPLICA SQL_THREAD",
  );
  const steps = [
    ["it is healthy, and gets no reads from a load balancer", healthy],
    ["it keeps its delay when it is removed and added", addedAgain],
    ["a transaction that only it received, unacknowledged, does not block a failover", ahead],
    ["it keeps its delay through a rebuild", rebuilt],
  ] as const;
  for (const [name, step] of steps) {
    const passed = await test.step(name, async () => {
      await step(cluster, c);
      await cluster.waitHealthy();
      await cluster.waitFor(async () => !await acknowledges(c), "it stops acknowledging");
      assertSafe((await replica(c)).delay === delay, "the delay was reset");
    });
    if (!passed) return;
  }
  await test.step("when only it has acknowledged writes, the printed command promotes it", async () => {
    const [a, b] = await othersOf(cluster, c);
    await b.kill();
    await write(a, 20);
    const rows = await countRows(a);
    await a.kill();
    await untilStatus(cluster, c, /"xenon mysql release --clear-delay"/);
    await c.xenonOk("mysql", "release", "--clear-delay");
    await b.startAgent();
    assertSafe(
      await countRows(await cluster.waitForPrimary()) === rows,
      "acknowledged rows were lost",
    );
    await a.startAgent();
    await cluster.waitHealthy();
    await assertSameData(await rolesOf(cluster));
  });
}

async function othersOf(
  cluster: Cluster,
  delayed: ClusterNode,
): Promise<readonly [ClusterNode, ClusterNode]> {
  const [primary, one, other] = await rolesOf(cluster);
  return [primary, one === delayed ? other : one];
}

/** The timestamps of the events are what a primary with a wrong clock would write. */
async function ignoresClocks(cluster: Cluster, c: ClusterNode): Promise<void> {
  const a = await cluster.waitForPrimary();
  await sql(a, "CREATE TABLE xenon_demo.clocks (step INT PRIMARY KEY)");
  const startedAt = async (...before: string[]) => {
    await using root = await c.root();
    for (const text of before) await root.query(text, { deadlineMs: patienceMs });
    return (await firstPoll(root, patienceMs)).startedAt;
  };
  // The tracking of replication threads would take another value for a restart.
  assert.equal(await startedAt("SET timestamp = UNIX_TIMESTAMP() - 86400"), await startedAt());
  const get = async (path: string) => await (await fetch(`http://${c.id}${path}`)).text();
  // The second needs an agent that has once seen this replica receive everything.
  for (const step of [3_600, -3_600]) {
    assert.ok(await c.catchUp(await a.executed()));
    // Until its next checkpoint, MySQL computes the lag from the previous transaction.
    await cluster.waitFor(async () => (await replica(c)).isCheckpointed);
    await c.waitForStatus(({ mysql }) => mysql.secondsBehind === "0");
    await using lock = await c.root();
    await lock.query("LOCK TABLES xenon_demo.clocks READ", { deadlineMs: patienceMs });
    const insert = `INSERT INTO xenon_demo.clocks VALUES (${step})`;
    await sql(a, `SET timestamp = UNIX_TIMESTAMP() + ${step}`, insert);
    await cluster.waitFor(async () => {
      const { lagSeconds } = await replica(c);
      const shown = Number((await c.status())?.mysql.secondsBehind);
      return (step < 0 ? lagSeconds >= 3_600 : lagSeconds === 0) && shown >= 2 && shown < 600;
    }, "the status shows the real lag, and MySQL another");
    assert.match(await get("/replica?max-lag=1"), /the lag of \d{1,3} s exceeds 1 s/);
    assert.doesNotMatch(await get("/replica?max-lag=600"), /exceeds/);
    assert.match(await get("/metrics"), /^xenon_replication_lag_seconds\S* [1-9]\d{0,2}$/m);
  }
}

async function healthy(cluster: Cluster, c: ClusterNode): Promise<void> {
  await write(await cluster.waitForPrimary(), 5);
  await untilStatus(cluster, c, /\((SOURCE|MASTER)_DELAY = 3600\)$/);
  assert.deepEqual((await c.status())?.troubles, []);
  const answer = await fetch(`http://${c.id}/replica`);
  assert.match(await answer.text(), /delayed or held/);
  assert.equal(answer.status, 503);
}

async function addedAgain(cluster: Cluster, c: ClusterNode): Promise<void> {
  const a = await cluster.waitForPrimary();
  await a.xenonOk("cluster", "remove", c.id);
  await write(a, 5);
  await a.xenonOk("cluster", "add", c.id);
  assertSafe(await countRows(c) === 0, "the delay was not kept");
}

/** B's agent goes on reporting that it acknowledges, so C gets a commit for which no client gets an answer. */
async function ahead(cluster: Cluster, c: ClusterNode): Promise<void> {
  // MySQL 5.7 cannot rewind that commit on the former primary.
  if ((await c.status())?.mysql.version.startsWith("5.")) return;
  const [a, b] = await othersOf(cluster, c);
  const rows = await countRows(a);
  const { received } = await replica(c);
  c.signalAgent("SIGSTOP");
  await sql(b, "STOP REPLICA IO_THREAD");
  const commit = write(a, 1).then(() => "committed", () => "failed");
  await cluster.waitFor(async () => (await replica(c)).received !== received, "c has the commit");
  await a.kill();
  assert.equal(await commit, "failed");
  c.signalAgent("SIGCONT");
  await b.xenonOk("mysql", "release");
  assert.equal(await cluster.waitForPrimary(), b);
  // B fetches the commit if its election timer expired before the release.
  const fetched = /Fetched \S+ from the logs/.test(b.log());
  assert.equal(await countRows(b), fetched ? rows + 1 : rows);
  await write(b, 5);
  assert.equal(divergedRelayLog.test(c.log()), !fetched);
  assertSafe(await countRows(c) === 0, "the delay was not kept");
  await a.startAgent();
}

async function rebuilt(_: Cluster, c: ClusterNode): Promise<void> {
  // MySQL 5.7 has no clone plugin, and these hosts have no xtrabackup.
  if ((await c.status())?.mysql.version.startsWith("5.")) return;
  await c.xenonOk("mysql", "rebuildme", "--force");
}
