/** Shows the existing replication of a server whose agent is not in a cluster. */
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { topologyLines } from "../../agent/diagnosis/cluster/topology_text.ts";
import { topologyOf } from "../../agent/diagnosis/cluster/topology.ts";
import type { Output } from "../output/formats.ts";
import type { Cluster } from "../ports.ts";

export const observedTitle = "Existing replication, as this server sees it";
export const adoptionHint =
  'See what adopting it would change: "xenon cluster add NODES --dry-run"';

const joinHint = 'If hosts were invited, the cluster starts when each has run "xenon join"';

/** The agent has to open a new MySQL connection for this. */
const deadlineMsMin = 5_000;

/** Null for a member, and if the agent cannot read its server or refuses the call. */
export async function askObserved(
  cluster: Cluster,
  view: NodeStatus | null,
  deadlineMs: number,
): Promise<NodeReplication | null> {
  if (view === null || view.cluster !== null || view.mysql.option === "") return null;
  const reply = await callPeer(cluster, view.id, {
    method: "node.replication",
    params: {},

    deadlineMs: Math.max(deadlineMs, deadlineMsMin),
  });
  return "ok" in reply ? reply.ok : null;
}

/**
 * Omits errant transactions: one server cannot distinguish them from its own writes as a former
 * primary.
 */
export function observedLines(node: NodeReplication): readonly string[] {
  const topology = topologyOf([node]);
  const servers = topology.servers.map((server) => ({ ...server, errant: "" }));
  return topologyLines({ ...topology, servers });
}

/** The same as a block of text. */
export function observedBlock(node: NodeReplication): readonly string[] {
  return [observedTitle, ...observedLines(node).map((line) => `  ${line}`), joinHint, adoptionHint];
}

/** Adds the replication to the output of `cluster status`. */
export function withObserved(output: Output, node: NodeReplication | null): Output {
  if (node === null) return output;
  const text = `\n${observedBlock(node).join("\n")}\n`;
  const { brief, below = "", value } = output;
  return {
    ...output,
    below: below + text,
    ...brief && { brief: (columns) => brief(columns) + text },
    value: { ...value as object, replication: node },
  };
}
