/** Questions about the member list that several procedures and commands ask. */
import { matchesHost } from "../lib/member_names.ts";
import { quorumOf } from "../raft/model/quorum.ts";
import { agentPort, parseEndpoint } from "../agent/config/endpoint.ts";
import type { NodeStatus } from "../agent/schemas/status.ts";
import { Refusal } from "../agent/transport/rpc/agents.ts";
import { hasLostState } from "../agent/diagnosis/cluster/conditions.ts";
import type { Gathered } from "../agent/diagnosis/cluster/gather.ts";
import { hostNamesOf, type NamedNodes } from "../agent/diagnosis/cluster/names.ts";
import { fullCount } from "../agent/diagnosis/cluster/redundancy.ts";

/** Returns `node` if it is a member's address, or names no member. The domain is optional. */
export function memberNamed(node: string, cluster: NamedNodes): string {
  const ids = cluster.nodes.map(({ id }) => id);
  const hosts = hostNamesOf(cluster);
  const wanted = parseEndpoint(node);
  if (wanted === null || ids.includes(node)) return node;
  const matches = ids.filter((id) =>
    matchesHost(wanted.host, hosts[id] ?? "") &&
    [agentPort, parseEndpoint(id)?.port].includes(wanted.port)
  );
  if (matches.length < 2) return matches[0] ?? node;
  throw new Refusal(`Several members have the host name ${wanted.host}`, {
    next: `name one by its address: ${matches.join(", ")}`,
  });
}

/** A reinstalled member responds, but neither votes nor acknowledges. */
export function withoutReinstalled({ nodes, view }: Gathered): Gathered {
  return { view, nodes: nodes.filter((node) => !("ok" in node && hasLostState(node.ok))) };
}

/** Whether the removal of these members would end automatic failover, or semi-sync in a pair. */
export function leavesTooFewVoters(view: NodeStatus, removed: readonly string[]): boolean {
  const { voters, witness, quorum } = view;
  const votes = removed.filter((id) => voters.includes(id) || id === witness).length;
  return votes > 0 && fullCount(view) > 0 && quorumOf(quorum.n - votes).k === 0;
}
