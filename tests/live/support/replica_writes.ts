/** Errant transactions on a managed replica. */
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";

const limit = { deadlineMs: 90_000 };

/** The agent is suspended meanwhile, or it might kill the session before the write. */
export async function writeUnnoticed(
  node: ClusterNode,
  ...statements: readonly string[]
): Promise<void> {
  const open = "SET GLOBAL super_read_only = OFF";
  const close = "SET GLOBAL super_read_only = ON";
  await using root = await node.root();
  node.signalAgent("SIGSTOP");
  try {
    for (const statement of [open, ...statements, close]) await root.query(statement, limit);
  } finally {
    node.signalAgent("SIGCONT");
  }
}
