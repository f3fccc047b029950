/** Collects the cluster's status, once or until a condition holds. */
import { pollUntil } from "../lib/clock.ts";
import { isUnreachable } from "../agent/transport/rpc/calls.ts";
import type { NodeStatus } from "../agent/schemas/status.ts";
import { type Cluster, Refusal } from "../agent/transport/rpc/agents.ts";
import type { Condition } from "../agent/diagnosis/cluster/conditions.ts";
import {
  askStatus,
  type ClusterView,
  gatherCluster,
  type Gathered,
  isTooOld,
  type MissingNode,
  newestOf,
  refuseTooOld,
  roundDeadlineMs,
} from "../agent/diagnosis/cluster/gather.ts";
import { callError } from "./calls.ts";
import type { ProcedureClock } from "./ports.ts";

/** On an overloaded host, the command itself can need seconds for its TLS handshake. */
export const busyHostMs = 5_000;

/**
 * If no member responds within the default deadline, not even the local one, this host may be
 * overloaded. The members then get a second, longer one.
 */
async function gatherOnBusyHost(cluster: Cluster, deadlineMs: number): Promise<ClusterView> {
  const gathered = await gatherCluster(cluster, deadlineMs);
  const late = gathered.view === null && gathered.nodes[0]?.failed.kind === "timeout";
  return late && deadlineMs === roundDeadlineMs
    ? await gatherCluster(cluster, busyHostMs)
    : gathered;
}

/** Throws if no member responds. */
export async function gather(cluster: Cluster, deadlineMs: number): Promise<Gathered> {
  return requireResponse(cluster, await gatherOnBusyHost(cluster, deadlineMs));
}

function requireResponse(cluster: Cluster, gathered: ClusterView): Gathered {
  if (gathered.view !== null) return gathered;
  refuseTooOld(gathered);
  throw missingLocal(cluster.local, gathered.nodes[0]);
}

/** Throws only if no member responds and this host knows of no other member. */
export async function gatherAnywhere(cluster: Cluster, deadlineMs: number): Promise<ClusterView> {
  const gathered = await gatherOnBusyHost(cluster, deadlineMs);
  if (gathered.view !== null) return gathered;
  if (gathered.nodes.some(isTooOld)) return gathered;
  const [local] = gathered.nodes;
  // With the wrong secret every member refuses, and that is the error to report.
  if ((local && !isUnreachable(local.failed)) || gathered.members.length < 2) {
    throw missingLocal(cluster.local, local);
  }
  return gathered;
}

/**
 * The status that a change starts from. If no member responds within the usual deadline, this host may
 * be overloaded, so the members get the change's own deadline.
 */
export async function gatherForChange(cluster: Cluster, deadlineMs: number): Promise<ClusterView> {
  const first = await gatherCluster(cluster, roundDeadlineMs);
  const gathered = first.view === null ? await gatherAnywhere(cluster, deadlineMs) : first;
  refuseTooOld(gathered);
  return gathered;
}

/** For a change that is refused without the leader: a late leader gets the change's deadline too. */
export async function gatherWithLeader(cluster: Cluster, deadlineMs: number): Promise<ClusterView> {
  return await withLateLeader(cluster, await gatherForChange(cluster, deadlineMs), deadlineMs);
}

/** Asks the leader again if it has not responded in time. */
export async function withLateLeader<View extends ClusterView>(
  cluster: Cluster,
  gathered: View,
  deadlineMs: number,
): Promise<View | Gathered> {
  const leader = gathered.nodes.find(({ id }) => id === gathered.view?.leader);
  if (leader === undefined || "ok" in leader || leader.failed.kind !== "timeout") return gathered;
  const answer = await askStatus(cluster, leader.id, deadlineMs);
  if ("failed" in answer) return gathered;
  const nodes = gathered.nodes.map((node) => node === leader ? answer : node);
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
  refuseTooOld({ nodes: [local] });
  throw missingLocal(cluster.local, local);
}

function missingLocal(endpoint: string, local: MissingNode | undefined): Refusal {
  return callError(endpoint, local?.failed ?? { kind: "unreachable", message: "" });
}

export interface Wait {
  readonly condition: Condition;
  /** Completes "Timed out waiting for ...", for example "a healthy cluster". */
  readonly wanted: string;
  /** For the whole wait. */
  readonly limitMs: number;
  /** For one round of status calls. */
  readonly deadlineMs: number;
  /** Is told once what the command waits for, if that takes longer than `silentMs`. */
  readonly report?: (line: string) => void;
}

/** The last status and, after a timeout, the error. */
export interface Waited {
  readonly gathered: Gathered | null;
  readonly failed: Refusal | null;
  readonly tookMs: number;
}

export const pauseMs = 250;
/** A shorter wait needs no explanation. */
export const silentMs = 3_000;
/** A distant agent needs this long to respond. */
const deadlineMsMin = 100;

/** Never rejects: an unreachable agent may be about to start. */
export async function waitUntil(
  cluster: Cluster,
  { condition, wanted, limitMs, deadlineMs, report }: Wait,
  clock: Pick<ProcedureClock, "now" | "sleep">,
): Promise<Waited> {
  const startedAt = clock.now();
  let gathered: Gathered | null = null;
  let missing: string | null = null;
  let isSilent = true;
  // No round begins after the limit.
  const holds = await pollUntil(
    clock,
    { everyMs: pauseMs, limitMs: limitMs - pauseMs },
    async (waitedMs) => {
      const roundMs = Math.max(deadlineMsMin, Math.min(deadlineMs, limitMs - waitedMs));
      const round = await gatherCluster(cluster, roundMs).then((gathered) =>
        requireResponse(cluster, gathered)
      ).catch(reasonOf);
      gathered = typeof round === "string" ? gathered : round;
      missing = typeof round === "string" ? round : condition(round);
      if (missing !== null && isSilent && waitedMs >= silentMs) {
        isSilent = false;
        report?.(`Waiting for ${wanted}: ${missing}`);
      }
      return missing === null;
    },
  );
  const tookMs = clock.now() - startedAt;
  if (holds) return { gathered, failed: null, tookMs };
  return { gathered, failed: timedOut(limitMs, `${wanted}: ${missing}`), tookMs };
}

export function timedOut(limitMs: number, what: string): Refusal {
  const seconds = Math.round(limitMs / 100) / 10;
  const next = "run xenon why, or wait longer with --timeout SECONDS";
  return new Refusal(`Timed out after ${seconds} s waiting for ${what}`, { next });
}

function reasonOf(error: unknown): string {
  if (error instanceof Refusal) return error.message;
  throw error;
}
