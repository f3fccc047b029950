/**
 * Collects the status of all members. They are called in parallel with one deadline, so an unreachable host
 * delays the result by that deadline at most.
 */
import type { NodeStatus } from "../../schemas/status.ts";
import { type Cluster, type KnownMembers, Refusal } from "../../transport/rpc/agents.ts";
import {
  type CallFailure,
  callPeer,
  isUnreachable,
  type NodeResult,
} from "../../transport/rpc/calls.ts";

export type StatusResult = NodeResult<NodeStatus>;

export type MissingNode = Extract<StatusResult, { readonly failed: unknown }>;

export interface Gathered {
  /** Every member, in the order of the member list. */
  readonly nodes: readonly StatusResult[];
  /** The leader's status if it responded, otherwise the status that supplied the member list. */
  readonly view: NodeStatus;
  /** The local node, if it was removed or evicted. */
  readonly formerMember?: StatusResult;
  /** The other evicted hosts whose agent responds. */
  readonly evicted?: readonly StatusResult[];
}

/** No member responded; the member list comes from this host's files. */
export interface Unanswered extends KnownMembers {
  readonly nodes: readonly MissingNode[];
  readonly view: null;
}

export type ClusterView = Gathered | Unanswered;

/** The deadline of one round of status calls, unless the operator sets another. */
export const roundDeadlineMs = 1_500;

/** Also works while the local agent is down, if this host's files name the other members. Never rejects. */
export async function gatherCluster(cluster: Cluster, deadlineMs: number): Promise<ClusterView> {
  const known = await cluster.members?.() ?? { members: [], voters: [] };
  const ids = new Set([cluster.local, ...known.members]);
  const nodes = await Promise.all([...ids].map((id) => askStatus(cluster, id, deadlineMs)));
  if (statusesOf(nodes).some(({ cluster }) => cluster !== null)) {
    const { id, members } = newestOf(nodes);
    const all = await Promise.all(
      (members.length === 0 ? [id] : members).map((member) =>
        nodes.find((node) => node.id === member) ?? askStatus(cluster, member, deadlineMs)
      ),
    );
    const formerMember = nodes.find((node) =>
      node.id === cluster.local && "ok" in node && !all.includes(node)
    );
    const view = newestOf([...nodes, ...all]);
    const answers = await Promise.all(
      (view.runningEvicted ?? []).filter((id) => id !== cluster.local && !members.includes(id))
        .map((id) => askStatus(cluster, id, deadlineMs)),
    );
    const evicted = answers.filter((node) => "ok" in node);
    return { nodes: all, view, ...formerMember && { formerMember }, ...evicted[0] && { evicted } };
  }
  const [local] = nodes;
  if (local !== undefined && "ok" in local) return { nodes: [local], view: local.ok };
  return { ...known, nodes: nodes.filter((node) => "failed" in node), view: null };
}

/** On a host that is no longer a member, the operator wants to know about that host too. */
export function withLocalNode(cluster: ClusterView): ClusterView {
  if (cluster.view === null || cluster.formerMember === undefined) return cluster;
  return { view: cluster.view, nodes: [...cluster.nodes, cluster.formerMember] };
}

/**
 * Like `withLocalNode`, but also includes the evicted hosts whose agents still run, because they
 * can be added again.
 */
export function withFormerMembers(cluster: ClusterView): ClusterView {
  const known = withLocalNode(cluster);
  if (cluster.view === null || cluster.evicted === undefined) return known;
  return { view: cluster.view, nodes: [...known.nodes, ...cluster.evicted] };
}

export function statusesOf(nodes: readonly StatusResult[]): readonly NodeStatus[] {
  return nodes.flatMap((node) => "ok" in node ? [node.ok] : []);
}

/** Null if the member did not respond. */
export function agentVersionOf(node: StatusResult): string | null {
  if ("ok" in node) return node.ok.agentVersion;
  return node.failed.kind === "decode" ? node.failed.tooOld ?? null : null;
}

/** Such a member has no status, but it runs, and may be the primary. */
export function isTooOld(node: StatusResult): boolean {
  return "failed" in node && agentVersionOf(node) !== null;
}

/** What to do about each member that is too old; null if there is none. */
export function tooOldMessage({ nodes }: Pick<ClusterView, "nodes">): string | null {
  const messages = nodes.flatMap((node) =>
    "failed" in node && isTooOld(node) ? node.failed.message : []
  );
  return messages.length === 0 ? null : messages.join("; ");
}

/** A change would take such a member for one that is down. */
export function refuseTooOld(gathered: Pick<ClusterView, "nodes">): void {
  const message = tooOldMessage(gathered);
  if (message === null) return;
  throw new Refusal(message, { next: "restart that agent after the installation, then try again" });
}

/** A partitioned former leader may still report itself as the leader; the later term counts. */
export function leaderOf(nodes: readonly StatusResult[]): NodeStatus | undefined {
  return statusesOf(nodes).filter(({ role }) => role === "LEADER")
    .sort((left, right) => right.term - left.term)[0];
}

export function newestOf(nodes: readonly StatusResult[]): NodeStatus {
  const statuses = statusesOf(nodes);
  const newest = leaderOf(nodes) ?? statuses.find(({ cluster }) => cluster !== null) ?? statuses[0];
  if (newest === undefined) throw new Error("No agent responded");
  return newest;
}

export async function askStatus(
  cluster: Cluster,
  id: string,
  deadlineMs: number,
): Promise<StatusResult> {
  return { id, ...await callPeer(cluster, id, { method: "node.status", params: {}, deadlineMs }) };
}

/** The released name of a failure in the JSON of `xenon why`, where "refused" is an error response. */
export function failureName(failure: CallFailure): "refused" | "late" | "gone" | "unreachable" {
  if (!isUnreachable(failure)) return "refused";
  if (failure.kind === "timeout") return "late";
  return failure.kind === "refused" ? "gone" : "unreachable";
}
