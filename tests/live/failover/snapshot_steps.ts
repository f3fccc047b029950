import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { patienceMs } from "../replication/replica_steps.ts";

/** Copies the files of the frozen agent and server. The result restarts the node from that copy. */
export async function snapshot(node: ClusterNode): Promise<() => Promise<void>> {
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
