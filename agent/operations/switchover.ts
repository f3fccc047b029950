/**
 * Plans and runs a switchover from any member. The leader reports first what would block it. Until the point of
 * no return, every failure leaves the old primary writable; see `raft/switchover/transfer.ts`.
 */
import type { Change } from "../diagnosis/cluster/changes.ts";
import type { SuccessorsAnswer } from "../schemas/cluster.ts";
import { timeScaleOf } from "../schemas/rpc.ts";
import type { NodeStatus } from "../schemas/status.ts";
import { type Cluster, Refusal } from "../transport/rpc/agents.ts";
import { hasServingPrimary, hasWarning } from "../diagnosis/cluster/conditions.ts";
import { checkConnectionLimit } from "./connection_limit.ts";
import {
  type ClusterView,
  gatherCluster,
  roundDeadlineMs,
  statusesOf,
} from "../diagnosis/cluster/gather.ts";
import { askHistory } from "./history.ts";
import { describePolicy, type Line, oneLine, withoutControls } from "../diagnosis/cluster/text.ts";
import { assessCluster } from "../diagnosis/cluster/verdict.ts";
import { switchoverBlocker } from "../diagnosis/registry/effects.ts";
import { assessMember } from "../diagnosis/cluster/assessment.ts";
import { callPeer, isUnreachable } from "../transport/rpc/calls.ts";
import { plural } from "../../lib/text.ts";
import { pollUntil } from "../../lib/clock.ts";
import { named } from "../diagnosis/registry/problems.ts";
import { zoneWarnings } from "../diagnosis/cluster/redundancy.ts";
import {
  type Successor,
  type SuccessorWarning,
  switchoverTargets,
  type TargetOptions,
  type Targets,
} from "./switchover_targets.ts";
import { formatElapsed } from "../../lib/units.ts";

export interface Candidates extends Readonly<SuccessorsAnswer> {
  readonly leader: string;
  readonly term: number;
}

export interface SwitchoverPlan extends Candidates {
  readonly to: string;
  /** The cluster accepts no writes, so none are interrupted. */
  readonly readOnly?: true;
  readonly warnings: readonly SuccessorWarning[];
}

/** An agent's clock, or a command's environment. */
export type Timing = Parameters<typeof pollUntil>[0];

/** How long to wait for the former primary to report the write downtime. */
const downtimeWaitMs = 2_000;
const pollMs = 100;
const electionPollMs = 500;
/** The leader has just responded, so a late answer means a busy host. */
const candidatesMs = 10_000;
/** How long the leader may take to learn from a heartbeat that a member is eligible again. */
const heartbeatWaitMs = 3_000;

/** Only the leader knows how far each replica is. */
export async function askCandidates(cluster: Cluster, gathered: ClusterView): Promise<Candidates> {
  if (!hasServingPrimary(gathered)) {
    throw new Refusal(
      `Cannot switch over without a writable primary. ${assessCluster(gathered).message}`,
      {
        next: "run xenon why",
      },
    );
  }
  const { id: leader, term } = gathered.view;
  const call = { method: "raft.successors", params: {}, deadlineMs: candidatesMs } as const;
  const answer = await callPeer(cluster, leader, call);
  if ("ok" in answer) return { leader, term, ...answer.ok };
  throw new Refusal(`Cannot ask ${leader} for switchover candidates: ${answer.failed.message}`, {
    next: isUnreachable(answer.failed)
      ? "run xenon why, then try again"
      : "run xenon raft trytoleader on the node to promote",
  });
}

interface PlanOptions extends Pick<TargetOptions, "preferred" | "asksAll"> {
  /** The only member that may be chosen. */
  readonly target?: string | undefined;
  /** Accepts a member whose objects differ from the primary's. */
  readonly force?: boolean | undefined;
  readonly timing: Timing;
}

/** Asks again while the leader refuses a member for a reason that the member no longer reports. */
async function askCurrentCandidates(
  cluster: Cluster,
  gathered: ClusterView,
  { target, timing }: PlanOptions,
): Promise<Candidates> {
  const statuses = statusesOf(gathered.nodes);
  const isOutdated = ({ id, refused }: Candidates["successors"][number]) =>
    id === (target ?? id) &&
    statuses.some((status) => status.id === id && hasEnded(refused?.reasons[0]?.name, status));
  const polling = { everyMs: pollMs, limitMs: heartbeatWaitMs };
  const current = await pollUntil(timing, polling, async () => {
    const answer = await askCandidates(cluster, gathered);
    return !answer.successors.some(isOutdated) && answer;
  });
  return current ?? await askCandidates(cluster, gathered);
}

/** The leader knows these reasons from heartbeats, which are older than the member's own status. */
function hasEnded(reason: string | undefined, status: NodeStatus): boolean {
  switch (reason) {
    case "successor_unfit":
      return status.ineligible === null;
    case "successor_unconnected":
      return status.mysql.receiverRunning;
    case "successor_login_failed":
      return !hasWarning(status, "agent_login_failed");
    case "successor_without_clients":
      return status.clients.reachable !== false;
    case "successor_list_outdated":
    case "successor_silent":
      return Boolean(status.leader);
    default:
      return false;
  }
}

/** The leader's candidates, with their own answers and their warnings. Changes nothing. */
export async function assessTargets(
  cluster: Cluster,
  gathered: ClusterView,
  options: PlanOptions,
): Promise<Candidates & Targets> {
  const { target, preferred = target, asksAll = false } = options;
  const answer = await askCurrentCandidates(cluster, gathered, options);
  const reported = (id: string) =>
    gathered.nodes.filter((node) => node.id === id)
      .flatMap((node) => assessMember(gathered, node).advice)
      .map(({ name, message }) => ({ name, message }));
  const targets = await switchoverTargets(cluster, answer.successors, {
    preferred,
    asksAll,
    objects: options.force ? "warn" : "refuse",
    reported,
  });
  // The leader may meanwhile have found the cause: a dump, for which the remedy is another one.
  const differs = ({ refused }: Successor) => refused?.reasons.some(named("objects_differ"));
  const later = targets.successors.some(differs) ? await askCandidates(cluster, gathered) : null;
  const successors = targets.successors.map((one) => {
    const again = later?.successors.find(({ id }) => id === one.id);
    const isUnfit = differs(one) && again?.refused?.reasons[0]?.name === "successor_unfit";
    return withCause(isUnfit ? again : one, reported(one.id), gathered);
  });
  return { ...answer, ...targets, successors };
}

/** A member's status explains the leader's refusal better than its heartbeat does. */
function withCause(
  successor: Successor,
  warnings: readonly SuccessorWarning[],
  { nodes }: ClusterView,
): Successor {
  const { id, refused } = successor;
  if (refused === null || switchoverBlocker(refused.reasons)) return successor;
  // The leader knows only that an applier is slow.
  const blocked = warnings.find(named("applier_blocked"));
  if (blocked !== undefined) {
    const reasons = [...refused.reasons, { name: blocked.name }];
    return { ...successor, refused: { message: blocked.message, reasons } };
  }
  // A heartbeat has only one of the member's reasons.
  const { ineligible } = statusesOf(nodes).find((status) => status.id === id) ?? {};
  if (!ineligible || refused.reasons[0]?.name !== "successor_unfit") return successor;
  const message = `${id} cannot become the primary: ${ineligible.message}`;
  return { ...successor, refused: { ...refused, message } };
}

/** Changes nothing. */
export async function planSwitchover(
  cluster: Cluster,
  gathered: ClusterView,
  options: PlanOptions,
): Promise<SwitchoverPlan> {
  const { acceptable, warnings, ...candidates } = await assessTargets(cluster, gathered, options);
  const to = choose(candidates, acceptable, options.target);
  const limit = await checkConnectionLimit(cluster, { primary: candidates.leader, member: to });
  return {
    ...candidates,
    to,
    warnings: [
      ...warnings.get(to) ?? [],
      ...limit === null ? [] : [{ name: "setting_differs", message: limit }],
      ...zoneWarnings(gathered, to),
      ...eventWarnings(candidates),
    ],
    ...gathered.view?.readOnly && { readOnly: true },
  };
}

export function eventWarnings({ leader, events = [] }: Candidates): readonly SuccessorWarning[] {
  return events.map(({ name, session }) => ({
    name: "event_running",
    message: `it will not continue the event ${withoutControls(name)} that is running in session ` +
      `${session} on ${leader}, and that the switchover interrupts`,
  }));
}

function choose(
  { leader, successors, busy }: Candidates,
  acceptable: readonly string[],
  to: string | undefined,
): string {
  if (to === leader) {
    const next = "name another node, or none";
    throw new Refusal(`Nothing was changed: ${leader} is already the primary`, { next });
  }
  const details = successors.flatMap(({ id, refused }) =>
    refused === null || id === to ? [] : [`${id}: ${oneLine(refused.message)}`]
  );
  if (busy !== null) {
    const next = "try again when it has finished";
    throw new Refusal(`Cannot switch over: on ${leader}, ${oneLine(busy)}`, { details, next });
  }
  const [best] = acceptable;
  if (best !== undefined && best === (to ?? best)) return best;
  const reason = to === undefined
    ? "no replica is eligible"
    : successors.find(({ id }) => id === to)?.refused?.message ??
      "it is not a voter with a MySQL server";
  throw new Refusal(
    `Cannot switch over${to === undefined ? "" : ` to ${to}`}: ${oneLine(reason)}`,
    {
      details,
      next: best === undefined ? "fix the cause, or run xenon why" : `switch over to ${best}`,
    },
  );
}

/** The result of a dry run, with one line for each candidate. */
export function describeSwitchover(
  { leader, to, successors }: SwitchoverPlan,
): { readonly message: string; readonly lines: readonly Line[] } {
  const lines = successors.map(({ id, refused, unapplied, unappliedMs, ...policy }) => {
    if (refused !== null) {
      return { node: id, message: `not eligible: ${oneLine(refused.message)}` };
    }
    const time = unappliedMs > 0 ? `, about ${formatElapsed(unappliedMs)}` : "";
    const lag = unapplied === 0
      ? "caught up"
      : `${plural(unapplied, "transaction")} to apply first${time}`;
    const rank = id === to ? "would be promoted" : "also eligible";
    return { node: id, message: `${rank}: ${lag}${describePolicy(policy)}` };
  });
  return {
    message: `Dry run: ${to} would replace ${leader} as the primary. Nothing was changed.`,
    lines,
  };
}

/** The cause of a switchover in the records of the former leader, and of its successor. */
const plannedCauses = ["handed_over", "named"];

interface Limits {
  /** For the request, and again for a switchover that outlasts it. */
  readonly deadlineMs: number;
  readonly timing: Timing;
  /** Is told if the switchover outlasts its request. */
  readonly report?: (line: string) => void;
}

/** The target asks the leader for the leadership, as in `raft trytoleader`. */
export async function runSwitchover(
  cluster: Cluster,
  plan: SwitchoverPlan,
  limits: Limits,
): Promise<{ readonly message: string; readonly downtimeMs: number | null }> {
  const { to } = plan;
  const { deadlineMs, timing } = limits;
  const answer = await callPeer(cluster, to, {
    method: "raft.tryToLeader",
    params: {},
    deadlineMs,
  });
  if ("failed" in answer) await awaitOutcome(cluster, plan, answer.failed.message, limits);
  const change = await recordedChange(cluster, plan, timing);
  const downtimeMs = change?.downtime?.atMost === false ? change.downtime.ms : null;
  const downtime = downtimeMs === null || plan.readOnly
    ? ""
    : ` Write downtime: ${formatElapsed(downtimeMs)}.`;
  if (change !== null && !plannedCauses.includes(change.cause.name)) {
    const message = `The switchover was interrupted, and ${to} became the primary in a failover: ` +
      `${change.cause.message}.${downtime} Next: run xenon status`;
    return { message, downtimeMs };
  }
  return { message: `Switchover complete: ${to} is the primary.${downtime}`, downtimeMs };
}

/** A switchover can outlast the request that started it. Throws unless the target becomes the primary. */
async function awaitOutcome(
  cluster: Cluster,
  { leader, to }: SwitchoverPlan,
  failure: string,
  { deadlineMs, timing, report }: Limits,
): Promise<void> {
  const roundMs = timeScaleOf(deadlineMs) * roundDeadlineMs;
  const observe = async () => {
    // Asked first, because the status may show a primary that resigns a moment later.
    const transfers = await isTransferring(cluster, leader, to, roundMs);
    return { transfers, now: await gatherCluster(cluster, roundMs) };
  };
  const polling = { everyMs: electionPollMs, limitMs: deadlineMs };
  let rounds = 0;
  const { transfers, now } = await pollUntil(timing, polling, async () => {
    const seen = await observe();
    if (!seen.transfers && hasServingPrimary(seen.now)) return seen;
    if (rounds++ === 0) report?.(`Waiting for the switchover to ${to} to end`);
    return null;
  }) ?? await observe();
  const isElected = now.view?.leader === to;
  if (isElected && hasServingPrimary(now)) return;
  const subject = `Switchover from ${leader} to ${to}`;
  const { message } = assessCluster(now);
  if (transfers || isElected) {
    const next = "run xenon status --wait, or xenon why";
    throw new Refusal(`${subject} is still in progress. Now: ${message}`, { next });
  }
  throw new Refusal(`${subject} failed: ${failure}. Now: ${message}`, {
    next: `run xenon status, and try again only if ${leader} is still the primary`,
  });
}

/** The leader continues a switchover whose target no longer waits or answers. */
async function isTransferring(cluster: Cluster, leader: string, to: string, deadlineMs: number) {
  const call = { method: "raft.successors", params: {}, deadlineMs } as const;
  const answer = await callPeer(cluster, leader, call);
  const reason = "ok" in answer ? answer.ok.successors[0]?.refused?.reasons[0] : undefined;
  return reason?.name === "handover_pending" && reason.node === to;
}

/**
 * The change of primary in the history, or null. It waits briefly for the downtime, which the former
 * leader records when it learns that the new primary is writable.
 */
async function recordedChange(
  cluster: Cluster,
  { term }: SwitchoverPlan,
  timing: Timing,
): Promise<Change | null> {
  let change = null as Change | null;
  await pollUntil(timing, { everyMs: pollMs, limitMs: downtimeWaitMs }, async () => {
    const gathered = await gatherCluster(cluster, roundDeadlineMs);
    const { changes: [last] } = await askHistory(cluster, gathered, roundDeadlineMs);
    if (last !== undefined && last.term > term) change = last;
    return change?.downtime?.atMost === false;
  });
  return change;
}
