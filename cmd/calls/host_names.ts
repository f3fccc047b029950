/** Lets commands name a member by the host name that the dashboard shows. */
import { type ClusterView, gatherCluster, statusesOf } from "../../agent/shared/cluster/gather.ts";
import { agentPort, isIpv4, isIpv6, parseEndpoint } from "../../agent/base/config/endpoint.ts";
import { CommandError } from "../exit.ts";
import type { CommandContext } from "../ports.ts";
import { openCluster, readDeadlineMs } from "./connect.ts";

/** Addresses need no call. The command itself reports a missing configuration or agent. */
export async function resolveNodes(
  context: CommandContext,
  nodes: readonly string[],
): Promise<readonly string[]> {
  const hosts = nodes.map((node) => parseEndpoint(node)?.host ?? "");
  if (hosts.every((host) => isIpv4(host) || isIpv6(host))) return nodes;
  const cluster = await openCluster(context).catch(() => null);
  if (cluster === null) return nodes;
  const gathered = await gatherCluster(cluster, readDeadlineMs(context));
  return [...new Set(nodes.map((node) => memberNamed(node, gathered)))];
}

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
  throw new CommandError(`Several members have the host name ${wanted.host}`, {
    next: `name one by its address: ${matches.join(", ")}`,
  });
}
