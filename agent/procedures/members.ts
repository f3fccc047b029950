/** Questions about the member list that several procedures and commands ask. */
import { quorumOf } from "../../raft/quorum.ts";
import { agentPort, parseEndpoint } from "../base/config/endpoint.ts";
import type { NodeStatus } from "../base/schemas/status.ts";
import { Refusal } from "../shared/cluster/agents.ts";
import { type ClusterView, statusesOf } from "../shared/cluster/gather.ts";

/** Returns `node` if it is a member's address, or names no member. The domain is optional. */
export function memberNamed(node: string, { nodes }: Pick<ClusterView, "nodes">): string {
  const ids = nodes.map(({ id }) => id);
  const statuses = statusesOf(nodes);
  const wanted = parseEndpoint(node);
  if (wanted === null || ids.includes(node)) return node;
  const matches = ids.filter((id) => {
    const name = statuses.find((status) => status.id === id)?.names?.host ??
      statuses.map(({ names }) => names?.members?.[id]).find(Boolean) ?? "";
    return `${name}.`.toLowerCase().startsWith(`${wanted.host}.`.toLowerCase()) &&
      [agentPort, parseEndpoint(id)?.port].includes(wanted.port);
  });
  if (matches.length < 2) return matches[0] ?? node;
  throw new Refusal(`Several members have the host name ${wanted.host}`, {
    next: `name one by its address: ${matches.join(", ")}`,
  });
}

/** Whether commits would stop waiting for a replica if these members were removed. */
export function becomesAsynchronous(
  { voters, witness, quorum }: NodeStatus,
  removed: readonly string[],
): boolean {
  const votes = removed.filter((id) => voters.includes(id) || id === witness).length;
  return quorum.k > 0 && quorumOf(quorum.n - votes).k === 0;
}
