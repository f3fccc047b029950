/** The names by which people know the cluster and its members. */
import type { ClusterDocument } from "../agent/api/schemas.ts";
import { type HostNames, hostNamesIn, MemberNames } from "../lib/member_names.ts";
import { capitalize, withLocalTimes } from "./format.ts";

let hosts: HostNames = {};
let names = new MemberNames();

export function rememberHostNames({ members }: ClusterDocument): void {
  hosts = hostNamesIn(members.flatMap(({ status }) => status ?? []), hosts);
  names = new MemberNames(members.map(({ id }) => id), hosts);
}

/** As in `xenon status`: "db1", or else the address. */
export function memberName(id: string): string {
  return names.of(id);
}

/** Null if the member is known by its address. */
export function hostName(id: string): string | null {
  return memberName(id) === id ? null : memberName(id);
}

/** An agent's message with the members' names in place of their addresses, and local times. */
export function withNames(message: string): string {
  return withLocalTimes(names.inText(message));
}

/** The same as the start of a sentence. A name keeps its case. */
export function sentence(message: string): string {
  return withNames(capitalize(message));
}

/** The configured name, or else the start of the cluster's ID. */
export function clusterName({ cluster, members }: ClusterDocument): string | null {
  const named = members.map(({ status }) => status?.names.cluster).find(Boolean);
  return named ?? (cluster && unnamedCluster(cluster));
}

export function unnamedCluster(id: string): string {
  return `Cluster ${id.slice(0, 8)}`;
}
