/** Collects the cluster's status for a command, and explains why that failed. */
import {
  askStatus,
  type ClusterView,
  gatherCluster,
  type Gathered,
  type MissingNode,
  newestOf,
  roundDeadlineMs,
} from "../../agent/features/cluster/gather.ts";
import type { NodeStatus } from "../../agent/base/schemas/status.ts";
import { CommandError } from "../exit.ts";
import type { Cluster } from "../ports.ts";
import { type CallFailure, isUnreachable } from "../../agent/base/schemas/calls.ts";

/** Throws if no member responds. */
export async function gather(cluster: Cluster, deadlineMs: number): Promise<Gathered> {
  const seen = await gatherCluster(cluster, deadlineMs);
  if (seen.view !== null) return seen;
  throw missingLocal(cluster.local, seen.nodes[0]);
}

/** Throws only if no member responds and this host knows of no other member. */
export async function gatherAnywhere(cluster: Cluster, deadlineMs: number): Promise<ClusterView> {
  const seen = await gatherCluster(cluster, deadlineMs);
  if (seen.view !== null) return seen;
  const [local] = seen.nodes;
  // With the wrong secret every member refuses, and that is the error to report.
  if ((local && !isUnreachable(local.failed)) || seen.members.length < 2) {
    throw missingLocal(cluster.local, local);
  }
  return seen;
}

/**
 * The status that a change starts from. If no member responds within the usual deadline, this host may
 * be overloaded, so the members get the change's own deadline.
 */
export async function gatherForChange(cluster: Cluster, deadlineMs: number): Promise<ClusterView> {
  const seen = await gatherCluster(cluster, roundDeadlineMs);
  return seen.view === null ? await gatherAnywhere(cluster, deadlineMs) : seen;
}

/** For a change that is refused without the leader: a late leader gets the change's deadline too. */
export async function gatherWithLeader(cluster: Cluster, deadlineMs: number): Promise<ClusterView> {
  const seen = await gatherForChange(cluster, deadlineMs);
  const leader = seen.nodes.find(({ id }) => id === seen.view?.leader);
  if (leader === undefined || "ok" in leader || leader.failed.kind !== "timeout") return seen;
  const answer = await askStatus(cluster, leader.id, deadlineMs);
  if ("failed" in answer) return seen;
  const nodes = seen.nodes.map((node) => node === leader ? answer : node);
  return { nodes, view: newestOf(nodes) };
}

/** The nodes that a command applies to: all members, the named ones, or by default the local node. */
export async function nodesOf(
  cluster: Cluster,
  named: "all" | readonly string[] | undefined,
  deadlineMs: number,
): Promise<readonly string[]> {
  if (named !== "all") return named ?? [cluster.local];
  return (await gather(cluster, deadlineMs)).nodes.map(({ id }) => id);
}

/** The status of the local agent. Throws if it does not respond. */
export async function askLocal(cluster: Cluster, deadlineMs: number): Promise<NodeStatus> {
  const local = await askStatus(cluster, cluster.local, deadlineMs);
  if ("ok" in local) return local.ok;
  throw missingLocal(cluster.local, local);
}

function missingLocal(endpoint: string, local: MissingNode | undefined): CommandError {
  const { failed = { kind: "unreachable", because: "" } } = local ?? {};
  return isUnreachable(failed)
    ? unreachableAgent(endpoint, failed)
    : refusedBy(endpoint, failed.because);
}

export function refusedBy(endpoint: string, because: string): CommandError {
  return new CommandError(`The agent at "${endpoint}" refused the request: ${because}`, {
    next:
      "check that this command and the agent use the same rpc.secret-file, then read the agent's log",
  });
}

const elsewhere = "run the command on another member";
const lateNext = "check that its host is reachable and its agent is not frozen or overloaded, " +
  `allow more time with --timeout, or ${elsewhere}`;

export function unreachableAgent(
  endpoint: string,
  { because, kind }: CallFailure,
): CommandError {
  return new CommandError(`Cannot reach the agent at "${endpoint}": ${because}`, {
    next: kind === "timeout" ? lateNext : `start it with systemctl start xenon, or ${elsewhere}`,
  });
}
