/**
 * Asks the agent of this host who belongs to the cluster, then every other member at once with one
 * deadline for all, so that a dead host costs a command at most that long and never hangs it.
 */
import type { NodeStatus } from "../../agent/status/wire_status.ts";
import { CommandError } from "../exit.ts";
import type { Cluster, KnownMembers } from "../ports.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

export type NodeAnswer =
  | { readonly kind: "answered"; readonly id: string; readonly status: NodeStatus }
  | {
    readonly kind: "missing";
    readonly id: string;
    readonly because: string;
    /** refused: it answered, and would not tell. late: no answer in time. gone: no agent runs there. */
    readonly how?: "refused" | "late" | "gone";
  };

/** Every member in the stored order, with its answer or the reason why there is none. */
export interface Gathered {
  readonly nodes: readonly NodeAnswer[];
  /** The leader's own record where it answered, else the record the member list came from. */
  readonly view: NodeStatus;
}

/** Collects the state of every member. Throws where nobody answers, or nobody here knows whom to ask. */
export async function gather(cluster: Cluster, deadlineMs: number): Promise<Gathered> {
  const seen = await gatherAnywhere(cluster, deadlineMs);
  if (seen.view !== null) return seen;
  throw missingLocal(cluster.local, seen.nodes.find(({ id }) => id === cluster.local));
}

/** Whom a command is for: all members, those that were named, or where nobody was named the node of this host. */
export async function nodesOf(
  cluster: Cluster,
  named: "all" | readonly string[] | undefined,
  deadlineMs: number,
): Promise<readonly string[]> {
  if (named !== "all") return named ?? [cluster.local];
  return (await gather(cluster, deadlineMs)).nodes.map(({ id }) => id);
}

/** What a host sees of a cluster of which nobody answers. */
export interface Unanswered extends KnownMembers {
  readonly nodes: readonly Missing[];
  readonly view: null;
}

/**
 * As `gather`, also where the agent of this host is silent: its files name the others, and any of them
 * knows the present list. Throws where nobody answers and no file names anybody.
 */
export async function gatherAnywhere(
  cluster: Cluster,
  deadlineMs: number,
): Promise<Gathered | Unanswered> {
  const known = await cluster.members?.() ?? null;
  const ids = new Set([cluster.local, ...known?.members ?? []]);
  const nodes = await Promise.all([...ids].map((id) => askOne(cluster, id, deadlineMs)));
  const answered = nodes.filter((node) => node.kind === "answered");
  if (answered.some(({ status }) => status.cluster !== null)) {
    return await askMembers(cluster, nodes, deadlineMs);
  }
  const [local] = nodes;
  if (local?.kind === "answered") return { nodes: [local], view: local.status };
  // Who has the wrong secret learns nothing of anybody, and that is what to mend.
  const denied = local?.how === "refused";
  if (denied || known === null || known.members.length < 2) {
    throw missingLocal(cluster.local, local);
  }
  return { ...known, nodes: nodes.filter((node) => node.kind === "missing"), view: null };
}

/** The state of the agent of this host alone. Throws where it does not tell it. */
export async function askLocal(cluster: Cluster, deadlineMs: number): Promise<NodeStatus> {
  const local = await askOne(cluster, cluster.local, deadlineMs);
  if (local.kind === "answered") return local.status;
  throw missingLocal(cluster.local, local);
}

function missingLocal(endpoint: string, local: Missing | undefined): CommandError {
  const { because = "", how } = local ?? {};
  if (how === "refused") return refusedBy(endpoint, because);
  return unreachableAgent(endpoint, { because, late: how === "late" });
}

/** The failure of a command whose own agent said no. */
export function refusedBy(endpoint: string, because: string): CommandError {
  return new CommandError(`Cannot go on as the agent at "${endpoint}" refused: ${because}`, {
    next: "check that rpc.secret-file of this config is the agent's own, then read its log",
  });
}

const elsewhere = "run the command on another member";
const lateNext =
  "see whether its host can be reached and whether its agent is frozen or overloaded, " +
  `give it longer with --timeout, or ${elsewhere}`;

/** The failure of a command whose own agent did not answer. */
export function unreachableAgent(
  endpoint: string,
  { because, late = false }: { readonly because: string; readonly late?: boolean },
): CommandError {
  return new CommandError(
    `Cannot reach the agent at "${endpoint}" as it does not answer (${because})`,
    { next: late ? lateNext : "start it with systemctl start xenon, or " + elsewhere },
  );
}

type Missing = NodeAnswer & { readonly kind: "missing" };

/** Asks whoever is a member and was not asked yet. */
async function askMembers(
  cluster: Cluster,
  asked: readonly NodeAnswer[],
  deadlineMs: number,
): Promise<Gathered> {
  const { id, members } = newestOf(asked);
  const nodes = await Promise.all(
    (members.length === 0 ? [id] : members).map((member) =>
      asked.find((node) => node.id === member) ?? askOne(cluster, member, deadlineMs)
    ),
  );
  return { nodes, view: newestOf([...asked, ...nodes]) };
}

/** Two may claim to lead while an old leader is cut off; the later term is the true one. */
function newestOf(nodes: readonly NodeAnswer[]): NodeStatus {
  const statuses = nodes.flatMap((node) => node.kind === "answered" ? [node.status] : []);
  const leaders = statuses.filter(({ role }) => role === "LEADER")
    .sort((left, right) => right.term - left.term);
  const newest = leaders[0] ?? statuses.find(({ cluster }) => cluster !== null) ?? statuses[0];
  if (newest === undefined) throw new Error("Nobody answered");
  return newest;
}

async function askOne(cluster: Cluster, id: string, deadlineMs: number): Promise<NodeAnswer> {
  const answer = await callAgent(cluster, id, { method: "node.status", params: {}, deadlineMs });
  if (answer.kind === "refused") return missing(id, answer.because, "refused");
  if (answer.kind === "silent") {
    return missing(id, answer.because, answer.late ? "late" : answer.gone ? "gone" : undefined);
  }
  return { kind: "answered", id, status: answer.result };
}

function missing(id: string, because: string, how: Missing["how"]): Missing {
  return { kind: "missing", id, because, ...how === undefined ? {} : { how } };
}
