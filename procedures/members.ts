/** Finds a member by the name that an operator has typed. */
import { matchesHost } from "../lib/member_names.ts";
import { agentPort, parseEndpoint } from "../agent/config/endpoint.ts";
import { Refusal } from "../agent/transport/rpc/agents.ts";
import { hostNamesOf, type NamedNodes } from "../agent/diagnosis/cluster/names.ts";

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
