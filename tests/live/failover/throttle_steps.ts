/** The primary throttles commits for a lagging candidate, and always removes the throttle. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { throttleMicros } from "../../../mysql/plans/plan_throttle.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import type { Steps } from "../remedies/steps.ts";

const deadlineMs = 60_000;
const backlog = 50;

export const throttleSteps: Steps = {
  async "the throttle of a switchover is removed when the switchover is abandoned"({ cluster }) {
    await using braked = await handOverBehind(cluster);
    assert.ok(!succeeded(await braked.result));
    await delayBecomes(braked.leader, 0);
    assert.equal(await cluster.waitForPrimary(), braked.leader);
  },

  async "the throttle of a switchover is removed when the candidate has caught up and is promoted"(
    { cluster },
  ) {
    await using braked = await handOverBehind(cluster);
    await braked.release();
    const result = await braked.result;
    assert.ok(succeeded(result), describeResult(result));
    await delayBecomes(braked.leader, 0);
  },

  async "the throttle of a switchover is removed before the agent shuts down"({ cluster }) {
    await using braked = await handOverBehind(cluster);
    const { leader } = braked;
    leader.signalAgent("SIGTERM");
    await braked.release();
    assert.ok(await leader.agentGone());
    await braked.result;
    await delayBecomes(leader, 0);
    await leader.startAgent();
  },

  async "the throttle of a switchover is removed by the next agent, when this one was killed"(
    { cluster },
  ) {
    await using braked = await handOverBehind(cluster);
    const { leader } = braked;
    leader.signalAgent("SIGKILL");
    assert.ok(await leader.agentGone());
    await braked.release();
    await braked.result;
    await delayBecomes(leader, throttleMicros);
    await leader.startAgent();
    await cluster.waitHealthy();
    await delayBecomes(leader, 0);
  },
};

/** Starts a switchover to a replica whose applier waits for a lock, and waits for the throttle. */
async function handOverBehind(cluster: Cluster) {
  const { primary: leader, replica: successor } = await cluster.roles();
  const lock = await successor.root();
  await lock.query(`LOCK TABLES ${tableName} READ`, { deadlineMs });
  const workload = cluster.startWorkload({ writers: 1 });
  await workload.waitForWrites(backlog);
  await workload.stop();
  const result = successor.xenon(["raft", "trytoleader"]);
  await delayBecomes(leader, throttleMicros);
  const release = () => lock.close();
  return { leader, result, release, [Symbol.asyncDispose]: release };
}

async function delayBecomes(node: ClusterNode, micros: number): Promise<void> {
  await using root = await node.root();
  await waitFor(async () => {
    const sql = "SELECT @@binlog_group_commit_sync_delay AS delay";
    const [row] = await root.query(sql, { deadlineMs });
    return Number(row?.delay) === micros;
  }, `a delay of ${micros}`);
}
