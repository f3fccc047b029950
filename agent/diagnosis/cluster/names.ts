/** What the members remember of each other: their names, and when each last responded. */
import { type HostNames, hostNamesIn, MemberNames } from "../../../lib/member_names.ts";
import { isUnreachable } from "../../transport/rpc/calls.ts";
import { isUnreachableOnlyFromHere } from "./conditions.ts";
import { type ClusterView, statusesOf, type StatusResult, withFormerMembers } from "./gather.ts";
import { timeOf } from "./text.ts";

/** `hostNames` are those of this host's files, for when no agent responds. */
export type NamedNodes = Pick<ClusterView, "nodes"> & { readonly hostNames?: HostNames };

export function hostNamesOf({ nodes, hostNames }: NamedNodes): HostNames {
  return hostNamesIn(statusesOf(nodes), hostNames);
}

export function memberNamesOf(cluster: ClusterView): MemberNames {
  const hostNames = hostNamesOf(withFormerMembers(cluster));
  return new MemberNames(cluster.nodes.map(({ id }) => id), hostNames);
}

/** "last seen 2026-12-22 03:12:44Z" for a member that is down. Otherwise, or if unknown, empty. */
export function lastSeenNotes(node: StatusResult, cluster: ClusterView): readonly string[] {
  if ("ok" in node || !isUnreachable(node.failed)) return [];
  if (isUnreachableOnlyFromHere(cluster, node)) return [];
  const times = statusesOf(cluster.nodes).flatMap(({ lastSeen }) => lastSeen[node.id] ?? []);
  return times.sort().slice(-1).map((time) => `last seen ${timeOf(time)}`);
}
