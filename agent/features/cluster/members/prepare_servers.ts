/** Prepares servers that join a running cluster: replicas that were set up by hand, and empty hosts. */
import type { AddOptions, Joiner } from "./add_request.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import { gtidPositions } from "../../../schemas/positions.ts";
import { descendsFrom, positionOfServer, transactionsBeyond } from "./choose_primary.ts";
import { comparisonOf, readTopology, requireComparison, runAdoptionStep } from "./node_calls.ts";
import { cannotCatchUp } from "./start_plan.ts";
import { topologyLines } from "../../../diagnosis/cluster/topology_text.ts";
import { callEach } from "../../../transport/rpc/calls.ts";

/** Leaves out the nodes that cannot be read. Changes nothing. */
export async function readJoiners(
  options: AddOptions,
  leader: NodeInfo,
  newNodes: readonly NodeInfo[],
): Promise<{ readonly joiners: readonly Joiner[]; readonly report: readonly string[] }> {
  const ids = newNodes.filter((node) => node.cluster === null)
    .map(({ id }) => id);
  if (ids.length === 0) return { joiners: [], report: [] };
  const ping = { method: "node.ping", params: {}, deadlineMs: options.deadlineMs } as const;
  const answers = await callEach(options.peers, leader.members, ping);
  const present = answers.filter((answer) => "ok" in answer).map(({ id }) => id);
  const topology = await readTopology(options, [...new Set([...present, ...ids])]);
  const primary = topology.servers.find(({ id }) => id === leader.id);
  const joiners = primary === undefined
    ? []
    : topology.servers.filter(({ id }) => ids.includes(id)).map((node) => {
      const extra = transactionsBeyond(node, primary);
      const isAhead = gtidPositions.ofOrigin(extra, primary.server.serverUuid) !== "";
      return {
        id: node.id,
        extra,
        isReplica: descendsFrom(topology, node, primary) && !isAhead,
        standalone: node.sources.length === 0,
        obstacle: cannotCatchUp(node, primary),
        comparison: comparisonOf(node, primary),
      };
    });
  return { joiners, report: topologyLines(topology) };
}

/** The leader's node info is slightly old, and a replica may already have newer commits. */
export async function withCurrentSet(
  options: AddOptions,
  leader: NodeInfo,
): Promise<NodeInfo> {
  const { servers: [primary] } = await readTopology(options, [leader.id]);
  return primary === undefined ? leader : { ...leader, held: positionOfServer(primary) };
}

/** Sets super_read_only without ending a session, and records the errant transactions. */
export async function prepareJoiner(options: AddOptions, joiner: Joiner): Promise<void> {
  await requireComparison(options, joiner.id, joiner.comparison);
  await runAdoptionStep(options, joiner.id, { step: "replica", source: null, acknowledge: false });
  await runAdoptionStep(options, joiner.id, { step: "errant", gtids: joiner.extra });
}
