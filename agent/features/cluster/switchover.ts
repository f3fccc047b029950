/**
 * Plans and runs a switchover from any member. The leader reports first what would block it. Until the point of
 * no return, every failure leaves the old primary writable; see `raft/transfer.ts`.
 */
import { seconds } from "../history/changes.ts";
import type { SuccessorsAnswer } from "../../base/schemas/cluster.ts";
import { type Cluster, Refusal } from "./agents.ts";
import { primaryServesClients } from "./conditions.ts";
import {
  type ClusterView,
  gatherCluster,
  roundDeadlineMs,
  statusesOf,
  type StatusResult,
} from "./gather.ts";
import { askHistory } from "./history.ts";
import { describePolicy } from "./next_leader.ts";
import { type Line, oneLine } from "./text.ts";
import { assessCluster } from "./verdict.ts";
import { callPeer, isUnreachable } from "../../base/schemas/calls.ts";

export interface Candidates extends Readonly<SuccessorsAnswer> {
  readonly leader: string;
  readonly term: number;
}

export interface SwitchoverPlan extends Candidates {
  readonly to: string;
  /** The cluster accepts no writes, so none are interrupted. */
  readonly readOnly?: true;
  readonly doubts: readonly SuccessorWarning[];
}

export interface Timing {
  now(): number;
  sleep(ms: number): Promise<void>;
}

/** How long to wait for the former primary to report the write downtime. */
const downtimeWaitMs = 2_000;
const pollMs = 100;
/** The leader has just responded, so a late answer means a busy host. */
const candidatesMs = 10_000;

/** Only the leader knows how far each replica is. */
export async function askCandidates(cluster: Cluster, seen: ClusterView): Promise<Candidates> {
  if (seen.view === null || seen.view.role !== "LEADER" || primaryServesClients(seen) !== null) {
    throw new Refusal(
      `Cannot switch over without a writable primary. ${assessCluster(seen).sentence}`,
      {
        next: "run xenon why",
      },
    );
  }
  const { id: leader, term } = seen.view;
  const call = { method: "raft.successors", params: {}, deadlineMs: candidatesMs } as const;
  const answer = await callPeer(cluster, leader, call);
  if ("ok" in answer) return { leader, term, ...answer.ok };
  throw new Refusal(`Cannot ask ${leader} for switchover candidates: ${answer.failed.because}`, {
    next: isUnreachable(answer.failed)
      ? "run xenon why, then try again"
      : "upgrade its agent, or run xenon raft trytoleader on the node to promote",
  });
}

/** Without a `target` the leader's first choice is used. Changes nothing. */
export async function planSwitchover(
  cluster: Cluster,
  seen: ClusterView,
  target: string | undefined,
): Promise<SwitchoverPlan> {
  const candidates = await askCandidates(cluster, seen);
  const to = choose(candidates, target);
  const behind = candidates.successors.some(({ id, unapplied }) => id === to && unapplied > 0);
  const doubts = await successorWarnings(cluster, { id: to, behind }, seen.nodes);
  return { ...candidates, to, doubts, ...seen.view?.readOnly && { readOnly: true } };
}

function choose({ leader, successors, busy }: Candidates, to: string | undefined): string {
  if (to === leader) {
    const next = "name another node, or none";
    throw new Refusal(`Nothing was changed: ${leader} is already the primary`, { next });
  }
  const details = successors.flatMap(({ id, refused }) =>
    refused === null || id === to ? [] : [`${id}: ${oneLine(refused.sentence)}`]
  );
  if (busy !== null) {
    const next = "try again when it has finished";
    throw new Refusal(`Cannot switch over: on ${leader}, ${oneLine(busy)}`, { details, next });
  }
  const eligible = successors.filter(({ refused }) => refused === null).map(({ id }) => id);
  const best = to ?? eligible[0];
  if (best !== undefined && eligible.includes(best)) return best;
  const because = to === undefined
    ? "no replica is eligible"
    : successors.find(({ id }) => id === to)?.refused?.sentence ??
      "it is not a voter with a MySQL server";
  throw new Refusal(
    `Cannot switch over${to === undefined ? "" : ` to ${to}`}: ${oneLine(because)}`,
    {
      details,
      next: eligible.length === 0
        ? "fix the cause, or run xenon why"
        : `switch over to ${eligible[0]}`,
    },
  );
}

/** The result of a dry run, with one line for each candidate. */
export function describePlan(
  { leader, to, successors }: SwitchoverPlan,
): { readonly sentence: string; readonly lines: readonly Line[] } {
  const lines = successors.map(({ id, refused, unapplied, unappliedMs, ...policy }) => {
    if (refused !== null) {
      return { node: id, sentence: `not eligible: ${oneLine(refused.sentence)}` };
    }
    const time = unappliedMs > 0 ? `, about ${seconds(unappliedMs)}` : "";
    const lag = unapplied === 0 ? "caught up" : `${unapplied} transactions to apply first${time}`;
    const rank = id === to ? "would be promoted" : "also eligible";
    return { node: id, sentence: `${rank}: ${lag}${describePolicy(policy)}` };
  });
  return {
    sentence: `Dry run: ${to} would replace ${leader} as the primary. Nothing was changed.`,
    lines,
  };
}

/** The target asks the leader for the leadership, as in `raft trytoleader`. */
export async function runSwitchover(
  cluster: Cluster,
  plan: SwitchoverPlan,
  { deadlineMs, timing }: { readonly deadlineMs: number; readonly timing: Timing },
): Promise<{ readonly sentence: string; readonly downtimeMs: number | null }> {
  const { leader, to } = plan;
  const answer = await callPeer(cluster, to, {
    method: "raft.tryToLeader",
    params: {},
    deadlineMs,
  });
  if ("failed" in answer) {
    const { sentence } = assessCluster(await gatherCluster(cluster, roundDeadlineMs));
    throw new Refusal(
      `Switchover from ${leader} to ${to} failed: ${answer.failed.because}. Now: ${sentence}`,
      {
        next: "run xenon why, then try again",
      },
    );
  }
  const downtimeMs = await measuredDowntime(cluster, plan, timing);
  const downtime = downtimeMs === null || plan.readOnly
    ? ""
    : ` Write downtime: ${seconds(downtimeMs)}.`;
  return { sentence: `Switchover complete: ${to} is the primary.${downtime}`, downtimeMs };
}

/** The former leader records the downtime when it learns that the new primary is writable. */
async function measuredDowntime(
  cluster: Cluster,
  { term }: SwitchoverPlan,
  { now, sleep }: Timing,
): Promise<number | null> {
  const endsAt = now() + downtimeWaitMs;
  while (now() < endsAt) {
    await sleep(pollMs);
    const seen = await gatherCluster(cluster, roundDeadlineMs);
    const { changes: [last] } = await askHistory(cluster, seen, roundDeadlineMs);
    if (last !== undefined && last.term > term && last.writesAway?.atMost === false) {
      return last.writesAway.ms;
    }
  }
  return null;
}

export interface SuccessorWarning {
  /** The name of the health warning or doctor finding. */
  readonly name: string;
  readonly sentence: string;
}

const checkupMs = 5_000;

/**
 * Checks the target of a switchover for problems that the leader cannot see: its health warnings
 * and its host.
 *
 * Problems that do not block the switchover. An older agent does not check its host.
 *
 * @throws {Refusal} if the node could not take the virtual IP, which would show only after the
 * point of no return.
 */
async function successorWarnings(
  cluster: Cluster,
  { id, behind }: { readonly id: string; readonly behind: boolean },
  nodes: readonly StatusResult[],
): Promise<readonly SuccessorWarning[]> {
  const call = { method: "node.checkup", params: {}, deadlineMs: checkupMs } as const;
  const answer = await callPeer(cluster, id, call);
  const findings = "ok" in answer ? answer.ok.findings : [];
  const errors = findings.filter(({ severity }) => severity === "error");
  const address = errors.find(({ name }) => name === "virtual_address");
  if (address !== undefined) {
    throw new Refusal(`Cannot switch over to ${id}: ${oneLine(address.sentence)}`, {
      next: `${
        address.fix ?? "run xenon doctor"
      }; xenon raft trytoleader on that host skips this check`,
    });
  }
  const keyless = findings.filter(({ name, severity }) =>
    behind && name === "keyless_tables" && severity !== "good"
  );
  const troubles = statusesOf(nodes).find((status) => status.id === id)?.troubles ?? [];
  const others = errors.filter((error) => !troubles.some(({ name }) => name === error.name));
  return [...troubles, ...others, ...keyless].map(({ name, sentence }) => {
    return { name, sentence: oneLine(sentence) };
  });
}
