/**
 * What the watcher does with a primary whose agent has ended. Pure.
 *
 * The agent's end alone is no reason to fence: it may restart, or no failover may follow. As long as
 * the replicas acknowledge, the server keeps its clients.
 */
import { sameRun } from "../../../../raft/data/uncertain.ts";
import { othersCanElect, waitCount } from "../../../../raft/model/quorum.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import type { Config, Durable, Incarnation } from "../../../../raft/model/types.ts";

export type WatcherPoll =
  | {
    readonly kind: "answered";
    readonly readOnly: boolean;
    /** Fewer semi-sync replicas are connected than a commit waits for. */
    readonly lacksReplicas: boolean;
    readonly commitsWait: boolean;
  }
  /** This process has answered its agent, so it is shutting down. */
  | { readonly kind: "refused" }
  | { readonly kind: "failed" };

export interface WatcherMemory {
  /** When the agent ended. */
  readonly startedAt: number;
  /** Since when every poll has shown too few replicas. */
  readonly lackingSince: number | null;
  /** Whether the last answer showed commits, or a lack of replicas, that a shutdown could harm. */
  readonly atRisk: boolean;
}

export interface WatcherMoment {
  readonly protocol: Pick<Config, "electionMs" | "restartMs">;
  readonly durable: Durable;
  readonly at: number;
  /** Wall-clock time. */
  readonly date: number;
}

export interface WatcherStep {
  readonly memory: WatcherMemory;
  readonly action: "wait" | "exit" | "fence";
}

export function newWatcherMemory(at: number): WatcherMemory {
  return { startedAt: at, lackingSince: null, atRisk: false };
}

/** Whether the state file says that this mysqld process may be a primary whose commits wait for replicas. */
export function needsWatcher(id: string, durable: Durable, process: Incarnation | null): boolean {
  return isManaged(durable) && durable.votedFor === id && waitCount(durable) > 0 &&
    process !== null && sameRun(durable.incarnation, process);
}

/**
 * Whether the shutdown guard's sessions are needed although the replicas are connected. An election
 * stops their receivers, and a poll shows that too late for a shutdown that follows at once.
 */
export function expectsElection({ startedAt }: WatcherMemory, moment: WatcherMoment): boolean {
  return allowsFailover(moment) && moment.at - startedAt >= moment.protocol.electionMs;
}

function allowsFailover({ durable: { membership, pause }, date }: WatcherMoment): boolean {
  return membership !== null && othersCanElect(membership) &&
    (pause === null || date >= pause.until);
}

export function planWatcher(
  before: WatcherMemory,
  poll: WatcherPoll,
  moment: WatcherMoment,
): WatcherStep {
  const { protocol: { electionMs, restartMs }, at } = moment;
  const mayFailOver = allowsFailover(moment);
  if (poll.kind === "failed") return { memory: { ...before, lackingSince: null }, action: "wait" };
  if (poll.kind === "refused") {
    // An election stops the receivers, so a shutdown can lose its replicas at any moment.
    return { memory: before, action: mayFailOver || before.atRisk ? "fence" : "wait" };
  }
  if (poll.readOnly) return { memory: before, action: "exit" };
  const lackingSince = poll.lacksReplicas ? before.lackingSince ?? at : null;
  const memory = { ...before, lackingSince, atRisk: poll.lacksReplicas || poll.commitsWait };
  const agentIsLate = at - before.startedAt >= electionMs + restartMs;
  const isAbandoned = at - (lackingSince ?? at) >= electionMs;
  return { memory, action: mayFailOver && agentIsLate && isAbandoned ? "fence" : "wait" };
}
