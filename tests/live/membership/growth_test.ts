/** Members are added and removed while the primary stays writable. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { describeResult } from "../../../lib/process.ts";
import { naming } from "../support/reports.ts";
import { startCommit, untilWaitCount, waitCountOf } from "../support/wait_count.ts";
import { fixedMessages } from "../../../raft/model/reason.ts";
import { isRefused } from "./removed_member.ts";

const statementMs = 10_000;
/**
 * Less than the second for which a server is unresponsive while semi-sync is turned off, which
 * happens when one voter is left.
 */
const impatient = {
  edit: (config: string) =>
    config.replace("[mysql]", "[mysql]\nping-timeout = 600\nadmit-defeat-ping-count = 1"),
};

Deno.test("two nodes grow to three and shrink again without blocking a write", async () => {
  await using cluster = await startCluster({ size: 0 });
  const [one, two, third] = await Promise.all([
    cluster.startNode(impatient),
    cluster.startNode(impatient),
    cluster.startNode(impatient),
  ]);
  const [leader, second] = await bootstrap(one, two);
  await write(leader, "CREATE DATABASE of_two");

  const added = await second.xenon(["cluster", "add", third.id]);
  assert.match(
    added.stdoutTail,
    new RegExp(`^${third.id} .*learner`),
    describeResult(added),
  );
  await leader.waitForStatus((status) => status.voters.length === 3);
  await write(leader, "CREATE DATABASE of_three");
  await third.waitForStatus((status) =>
    status.role === "FOLLOWER" && status.mysql.semiSync.replica
  );

  await third.stopAgent("SIGKILL");
  const removed = await second.xenon(["cluster", "remove", third.id]);
  assert.match(removed.stdoutTail, new RegExp(`^${third.id} leaves`), describeResult(removed));
  // Its server would keep acknowledging without its agent.
  await leader.waitForStatus((status) => status.members.length === 2);
  await write(leader, "CREATE DATABASE of_two_again");
  assert.equal(await waitCountOf(leader), 1);
  await isRefused(third);

  const again = await second.xenon(["cluster", "remove", third.id]);
  assert.deepEqual(again.ended, { how: "exit", code: 1 });
  assert.match(again.stderrTail, naming(fixedMessages.member_unknown));
  await loseSecond(leader, second, third);
  assert.doesNotMatch(leader.log(), /hung|not responding/);
});

/** The second of two voters is permanently lost: it is removed and replaced. */
async function loseSecond(
  leader: ClusterNode,
  second: ClusterNode,
  next: ClusterNode,
): Promise<void> {
  await second.stopAgent("SIGKILL");
  await second.signalServer("SIGKILL");
  const waiting = await startCommit(leader, "CREATE DATABASE beside_a_dead_one");
  await waiting.assertWaits();
  const removed = await leader.xenon(["cluster", "remove", second.id]);
  assert.match(removed.stdoutTail, new RegExp(`^${second.id} leaves`), describeResult(removed));
  await leader.waitForStatus((status) => status.members.length === 1);
  await waiting.done;
  await write(leader, "CREATE DATABASE of_one");

  await next.startAgent();
  await next.waitForAgent();
  await leader.xenonOk("cluster", "add", next.id);
  await leader.waitForStatus((status) => status.voters.length === 2);
  await next.waitForStatus((status) => status.role === "FOLLOWER" && status.voters.length === 2);
  await untilWaitCount(leader, 1);
  await write(leader, "CREATE DATABASE of_two_at_last");
}

/** Bootstraps two nodes and returns the leader first. Neither has data, so the IDs decide. */
async function bootstrap(
  one: ClusterNode,
  two: ClusterNode,
): Promise<readonly [ClusterNode, ClusterNode]> {
  for (const node of [one, two]) await node.waitUntilReady();
  await one.xenonOk("cluster", "add", two.id);
  const status = await two.waitForStatus((status) => (status.leader ?? "") !== "");
  return status?.leader === one.id ? [one, two] : [two, one];
}

async function write(node: ClusterNode, sql: string): Promise<void> {
  await node.waitForStatus((status) => status.mysql.option === "READWRITE");
  await using connection = await node.root();
  await connection.query(sql, { deadlineMs: statementMs });
}
