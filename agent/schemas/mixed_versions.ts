/**
 * The rule for a cluster that is being upgraded: the methods below work between two releases, and
 * every other call is refused before it runs. Only these must stay compatible with the previous
 * release.
 */
import { releaseOf } from "../../lib/release_version.ts";
import type { MethodName } from "./methods.ts";

const betweenVersions: ReadonlySet<string> = new Set<MethodName>([
  // The slow methods among the following.
  "run.follow",
  // Elections, also forced ones, and the return of a former primary.
  "raft.message",
  "raft.enable",
  "raft.disable",
  "raft.pause",
  "cluster.survey",
  "cluster.fetch",
  "cluster.fetched",
  "cluster.failover",
  "logs.find",
  "logs.read",
  "mysql.start",
  "errant.commit",
  // Replication.
  "certificate.exchange",
  "certificate.transport",
  // Fencing.
  "raft.prepareStop",
  "mysql.prestop",
  // Switchovers, and the addresses of clients.
  "raft.successors",
  "raft.mayLead",
  "raft.tryToLeader",
  "raft.orderSwitchover",
  "raft.cancelSwitchover",
  "variables.results",
  "node.visit",
  "node.vipConnections",
  "node.readConnections",
  "node.reads",
  // The status, and the tokens with which it is read.
  "node.ping",
  "node.status",
  "node.introduce",
  "node.history",
  "node.log",
  "node.samples",
  "node.vip",
  "node.replication",
  "jobs.list",
  "standby.position",
  "token.sync",
  // A forced promotion of a standby, and the end of the old site's writes after it.
  "site.promote",
  "site.saved",
  "site.demote",
  // `cluster follow` makes this call to the other site after its first change.
  "copy.offer",
  // Health checks.
  "node.checkup",
  "node.probeLinks",
  "tls.hello",
  "variables.read",
  // Archiving.
  "backup.status",
]);

export function worksBetweenVersions(method: string): boolean {
  return betweenVersions.has(method);
}

/** Whether an agent of `version` serves a caller of version `caller`. */
export function mayCall(method: string, caller: string, version: string): boolean {
  return worksBetweenVersions(method) || releaseOf(caller) === releaseOf(version);
}

export function versionRefusal(node: string): string {
  return `Node ${node} runs another version of xenon than its caller: finish the upgrade`;
}
