/** Lets commands accept and print the host names that the status shows. */
import { isIpv4, isIpv6, parseEndpoint } from "../../agent/config/endpoint.ts";
import { memberNamed } from "../../procedures/members.ts";
import { askStatus, gatherCluster, withLocalNode } from "../../agent/diagnosis/cluster/gather.ts";
import { memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";
import { hostNamesIn, MemberNames } from "../../lib/member_names.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { openCluster, readDeadlineMs, roundDeadlineMs } from "./connect.ts";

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

/** The names that the local agent remembers. Asks no other member, so a dead one delays nothing. */
export async function readMemberNames(cluster: Cluster): Promise<MemberNames> {
  const local = await askStatus(cluster, cluster.local, roundDeadlineMs);
  if ("failed" in local) return new MemberNames();
  return new MemberNames(local.ok.members, hostNamesIn([local.ok]));
}

/** Asks every member, because a host that has just joined remembers no names yet. */
export async function gatherMemberNames(cluster: Cluster): Promise<MemberNames> {
  return memberNamesOf(await gatherCluster(cluster, roundDeadlineMs));
}
