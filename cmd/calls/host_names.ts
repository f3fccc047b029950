/** Lets commands name a member by the host name that the status shows. */
import { isIpv4, isIpv6, parseEndpoint } from "../../agent/base/config/endpoint.ts";
import { memberNamed } from "../../agent/procedures/members.ts";
import { gatherCluster, withLocalNode } from "../../agent/shared/cluster/gather.ts";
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
  // A member has precedence over a local node that has been removed.
  const resolve = (node: string) =>
    memberNamed(memberNamed(node, gathered), withLocalNode(gathered));
  return [...new Set(nodes.map(resolve))];
}
