/** For steps that share a cluster, and must not see the log lines of earlier steps. */
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";

/** The result reads what the agent of one of these nodes has logged since this call. */
export function logFromNow(nodes: readonly ClusterNode[]): (node: ClusterNode) => string {
  const lengths = new Map(nodes.map((node) => [node, node.log().length]));
  return (node) => node.log().slice(lengths.get(node));
}
