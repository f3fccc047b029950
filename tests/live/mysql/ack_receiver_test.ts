/** A switchover does not wait for the one-second poll of the thread that reads acknowledgements. */
import assert from "node:assert/strict";
import { defaultDeadlineMs as deadlineMs, waitFor } from "../../../sandbox/wait.ts";
import { acknowledgersOf, acknowledgersQuery } from "../../../mysql/replication/acknowledgers.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";

const clusterUuid = "c1c1c1c1-0000-4000-8000-000000000001";
const limit = { deadlineMs };
const scope = { signal: new AbortController().signal, isElectedProcess: () => true };
/** In any one round, the poll may happen to time out just after the replica has connected. */
const rounds = 3;

Deno.test("a slow replica on the default server", () => testSlowReplica());
await testWithSeries(
  "a slow replica on MySQL 8.0",
  { series: ["8.0"] },
  (_, [mysqld]) => testSlowReplica(mysqld),
);

async function testSlowReplica(mysqld?: string): Promise<void> {
  const labs = await Promise.all([1, 2, 3].map((id) => LabServer.start(id, [], mysqld)));
  await using primary = new DatabaseNode(labs[0]!);
  await using slow = new DatabaseNode(labs[1]!);
  await using fast = new DatabaseNode(labs[2]!);
  const nodes = [primary, slow, fast];
  for (const { database } of nodes) await database.prepare();
  const request = { clusterUuid, promised: "", replicas: nodes.map(({ replica }) => replica) };
  await primary.database.promote({ ...request, term: 1, k: 0, progress: () => {} }, scope);
  await primary.database.demote(deadlineMs, scope);
  const slowPid = Number(Deno.readTextFileSync(slow.lab.sandbox.pidFile));

  let wakeups = 0;
  for (let term = 2; term < 2 + rounds; term++) {
    await using admin = await primary.client();
    const dumps = async () =>
      acknowledgersOf(await admin.query(acknowledgersQuery, limit), "").map(({ id }) => id);
    await waitFor(async () => (await dumps()).length === 0);
    await slow.followUntilSettled(primary);
    const slowDump = await waitFor(async () => (await dumps())[0]);
    const closed: number[] = [];
    const progress = (message: string) =>
      void closed.push(...message.match(/(?<=session )\d+/)?.map(Number) ?? []);
    Deno.kill(slowPid, "SIGSTOP");
    try {
      const promoted = primary.database.promote({ ...request, term, k: 1, progress }, scope);
      await primary.until("the marker waits", (facts) => facts.semiSyncSource.waitSessions > 0);
      assert.deepEqual([...closed], [], "the only replica stays connected");
      await fast.followUntilSettled(primary);
      await promoted;
    } finally {
      Deno.kill(slowPid, "SIGCONT");
    }
    assert.ok(closed.every((id) => id === slowDump));
    wakeups += closed.length;
    await admin.query(`CREATE DATABASE d${term}`, limit);
    const { executed } = await primary.facts();
    await slow.until("the slow replica has reconnected", (facts) => facts.executed === executed);
    await demoteAndDisconnect(primary, [slow, fast]);
  }
  assert.ok(wakeups > 0, "every marker waited for the poll to time out");
}

/** The successor's disconnect ends the statement's stall only if the statement came first. */
async function demoteAndDisconnect(
  primary: DatabaseNode,
  replicas: readonly DatabaseNode[],
): Promise<void> {
  await primary.database.demote(deadlineMs, scope);
  const { sent, done } = primary.database.disableSemiSync();
  await sent;
  for (const { database } of replicas) await database.stopReceiver({ until: "", untilMs: 0 });
  await done;
  assert.equal((await primary.facts()).semiSyncSource.enabled, false);
}
