/**
 * Rebuilds and shutdowns under writes, where only a witness completes the quorum once a server has
 * stopped. tests/assembled/maintenance_cases.ts has restarts and switchovers.
 */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { longestGap } from "../../../sandbox/ledger.ts";
import { succeeded } from "../../../lib/process.ts";
import { startCluster } from "../../lab/start_cluster.ts";

/** Commands print this only if the count was lowered while the replica still acknowledged. */
const announcement = /continues alone|only 1 acknowledgement/g;
/** Enough for a switchover on a busy machine. */
const gapMsMax = 5_000;

Deno.test("two servers and a witness", async (test) => {
  await using cluster = await startCluster({ size: 2 });
  const { step, writes } = await addWitnessAndWriters(cluster, test);

  await step("by default, the refusals name the setting", async (_, replica) => {
    for (const line of ["cluster restart --dry-run", "mysql restart", "mysql rebuildme"]) {
      const result = await replica.xenon(line.split(" "));
      assert.ok(!succeeded(result), line);
      assert.match(result.stdoutTail + result.stderrTail, /raft\.min-acknowledgements 0/);
    }
    await xenon(replica, "config set raft.min-acknowledgements 0 --cluster --yes", 0);
    await xenon(replica, "cluster restart --dry-run", 0);
  });
  await step("a rebuild", async (_, replica) => {
    await xenon(replica, "mysql rebuildme", 1);
    await assertCount(cluster, 1, { isLowered: false });
  });
  await step("the stop hook on the primary", async (primary) => {
    await xenon(primary, `mysql prestop ${(await primary.serverProcess())?.pid}`, 0);
    await assertCount(cluster, 0, { isLowered: true });
    await primary.signalServer("SIGTERM");
    assert.ok(await primary.serverGone());
    await writes();
    await xenon(primary, "mysql restart", 0);
    await assertCount(cluster, 1, { isLowered: false });
  });
  await cluster.waitHealthy();
  await cluster.assertNothingLost();
});

Deno.test("four servers and a witness", async (test) => {
  await using cluster = await startCluster({ size: 4 });
  const { step } = await addWitnessAndWriters(cluster, test);
  const first = await cluster.waitForPrimary();

  await step("the first stop needs no lower count", async () => {
    await xenon(first, "mysql stop", 0);
    await assertCount(cluster, 2, { isLowered: false });
  });
  await step("a rebuild of a second server", async (_, replica) => {
    await xenon(replica, "mysql rebuildme", 1);
    await assertCount(cluster, 2, { isLowered: false });
  });
  await first.xenonOk("mysql", "start");
  await cluster.waitHealthy();
  await cluster.assertNothingLost();
});

/** Each step gets the primary and a running replica, and must not stop the writers. */
async function addWitnessAndWriters(cluster: Cluster, test: Deno.TestContext) {
  const witness = await cluster.startNode({ witness: true });
  await (await cluster.waitForPrimary()).xenonOk("cluster", "add", witness.id, "--wait");
  await cluster.waitHealthy();
  const workload = cluster.startWorkload({ everyMs: 20 });
  const writes = () => workload.waitForWrites();
  await writes();
  type Work = (primary: ClusterNode, replica: ClusterNode) => Promise<void>;
  const run = async (work: Work) => {
    const primary = await cluster.waitForPrimary();
    const servers = await Promise.all(cluster.nodes.map((node) => node.serverProcess()));
    const fromAt = performance.now();
    await work(primary, cluster.nodes.find((node, index) => node !== primary && servers[index])!);
    await writes();
    const gap = longestGap(cluster.ledger.acknowledged, { fromAt, untilAt: performance.now() });
    assert.ok(gap.ms < gapMsMax, `No write completed for ${Math.round(gap.ms)} ms`);
  };
  const step = async (name: string, work: Work) =>
    assert.ok(await test.step(name, () => run(work)));
  return { step, writes };
}

/** The command must succeed, lower the count that often, and warn of no stop of writes. */
async function xenon(node: ClusterNode, line: string, lowerings: number): Promise<void> {
  const result = await node.xenon(line.split(" "));
  const output = result.stdoutTail + result.stderrTail;
  assert.ok(succeeded(result), output);
  assert.equal(output.match(announcement)?.length ?? 0, lowerings, output);
  assert.doesNotMatch(output, /writes (stop|are blocked)/i);
}

async function assertCount(cluster: Cluster, count: number, { isLowered }: { isLowered: boolean }) {
  const primary = await cluster.waitForPrimary();
  const [row] = await primary.sql(
    "SELECT @@rpl_semi_sync_source_enabled * @@rpl_semi_sync_source_wait_for_replica_count AS k",
  );
  assert.equal(Number(row?.["k"]), count);
  assert.equal(Boolean((await primary.status())?.reduced), isLowered);
}
