/** A switchover to a given node. */
import type { Cluster } from "../../../sandbox/cluster.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { succeeded } from "../../../lib/process.ts";

/** Runs `raft trytoleader`, and repeats it while the node is still applying transactions. */
export async function switchOverTo(
  cluster: Cluster,
  node: ClusterNode,
): Promise<void> {
  outputOf(
    await cluster.waitFor(async () => {
      const result = await node.xenon(["raft", "trytoleader"]);
      return succeeded(result) || !/try again/.test(result.stderrTail) ? result : null;
    }),
  );
}
