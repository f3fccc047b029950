/** The primary of two servers and a witness is reverted to a snapshot of its disk during a pause. */
import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { countRows, patienceMs, write } from "../replication/replica_steps.ts";
import { reportOf } from "../support/reports.ts";

interface Advice {
  readonly node: string;
  readonly name: string;
  readonly fix?: string;
}

for (const minimum of [0, 1]) {
  Deno.test(`with a minimum of ${minimum}, the replica of a reverted primary takes over`, async () => {
    await using cluster = await startCluster({ size: 2 });
    const witness = await cluster.startNode({ witness: true });
    const primary = await cluster.waitForPrimary();
    const replica = cluster.nodes.find((node) => node !== primary)!;
    await primary.xenonOk("cluster", "add", witness.id, "--wait");
    await primary.waitForStatus(({ margin }) => margin.losses === 1);
    const setting = ["raft.min-acknowledgements", `${minimum}`];
    await primary.xenonOk("config", "set", ...setting, "--cluster", "--yes");
    await write(primary, 5);
    await primary.xenonOk("cluster", "pause", "--for", "10m");
    const revert = await snapshot(primary);
    await cluster.waitForPrimary();
    await write(primary, 20);
    await revert();

    await replica.waitForStatus(({ role }) => role === "LEADER");
    let advice: readonly Advice[] = [];
    const { node, fix = "" } = await waitFor(async () => {
      advice = (await reportOf(witness, "why")).advice as readonly Advice[];
      const harmful = advice.find(({ node, fix }) =>
        fix?.includes(`--to ${primary.id}`) || node === replica.id && fix?.includes("rebuildme")
      );
      assertSafe(harmful === undefined, `the advice discards the only copy: ${harmful?.fix}`);
      const first = advice.find(({ fix }) => fix !== undefined);
      return first?.name === "server_reverted" && first;
    }, () => JSON.stringify(advice));
    assert.equal(node, primary.id);
    // With a minimum of 1, the promotion waits for the rebuilt server.
    if (minimum === 0) await write(await cluster.waitForPrimary(), 30);
    await primary.xenonOk(...fix.split(" ").slice(1));
    if (minimum === 1) await write(await cluster.waitForPrimary(), 30);

    await replica.waitForStatus(({ margin, reduced }) => margin.losses === 1 && !reduced);
    assertSafe(await countRows(replica) === 55, "acknowledged rows were lost");
    await assertSameData([primary, replica]);
  });
}

/** Copies the files of the frozen agent and server. The result restarts the node from that copy. */
async function snapshot(node: ClusterNode): Promise<() => Promise<void>> {
  const directories = [node.sandbox.dataDirectory, node.stateDirectory];
  node.signalAgent("SIGSTOP");
  await node.signalServer("SIGSTOP");
  for (const path of directories) {
    const result = await run(["cp", "-a", path, `${path}.snapshot`], { deadlineMs: patienceMs });
    assert.ok(succeeded(result), describeResult(result));
  }
  await node.signalServer("SIGCONT");
  node.signalAgent("SIGCONT");
  return async () => {
    await node.kill();
    for (const path of directories) {
      await Deno.remove(path, { recursive: true });
      await Deno.rename(`${path}.snapshot`, path);
    }
    await node.startAgent();
  };
}
