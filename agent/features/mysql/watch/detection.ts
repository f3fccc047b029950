/** Failure detection: judges the local server from what watch.ts observes. Pure. */
import { waitingApplier } from "../../../../mysql/client/slow_logins.ts";
import type { FailedPoll, SuccessfulPoll } from "../../../../mysql/database_types.ts";
import type { ProcessUse } from "../../../../mysql/server/process_use.ts";
import type { Cause } from "../../../../raft/model/reason.ts";
import { classifyPollFailure, loginDeadlock, type Unhealthy } from "./poll_failure.ts";
import {
  afterBinlogRead,
  afterDiskProbe,
  afterFailure,
  afterResponse,
  afterSample,
  isOverloaded,
  isWorking,
  noStalls,
  restarted,
  silenceFrom,
  type Stalls,
  timeoutOf,
  type Timing,
} from "./stalls.ts";
import { type WaitMemory, watchWaiting } from "./view.ts";

export interface Moment extends Timing {
  readonly stoppedMs: number;
  /** The state file names this process, so it has responded to some agent. */
  readonly isRecorded: boolean;
  /** This node leads, and its server was writable at the last poll. */
  readonly isPrimary: boolean;
  /** Within this time, the leader releases blocked commits by lowering its wait count. */
  readonly loweringMs?: number;
}

interface Response {
  readonly poll: SuccessfulPoll;
  /** The time and the generation in which the poll began. */
  readonly begun: number;
  readonly generation: number;
  /** The process that responded has been found. */
  readonly located: boolean;
}

export type Observation =
  /** Monitoring begins; the agent is running; the agent has changed the server. */
  | { readonly kind: "begin" | "awake" | "changed" }
  | { readonly kind: "process"; readonly stopped: boolean }
  /** The process has just ended; it is absent or starting; a job or a foreign server has its place. */
  | { readonly kind: "exited" | "down" | "controlled"; readonly reason: Cause }
  | { readonly kind: "answered" } & Response
  /** Also repeated while a poll is late. */
  | { readonly kind: "failed"; readonly poll: FailedPoll }
  | { readonly kind: "sampled"; readonly use: ProcessUse }
  /** The name and size of the newest binary log, read in the silence that began at `since`. */
  | { readonly kind: "binlogRead"; readonly since: number; readonly newest: string }
  | { readonly kind: "diskProbed"; readonly works: boolean };

export interface Detection {
  /** A new object whenever it is to be reported. */
  readonly verdict:
    | { readonly health: "alive" | "blocked"; readonly reason: null }
    | { readonly health: Unhealthy; readonly reason: Cause };
  /** It has stopped making progress, which allows a fence to kill it. */
  readonly frozen: boolean;
  /** It has not answered this agent yet, but is working. */
  readonly busy: boolean;
  /** Once a process has answered, a refused connection means that it is shutting down. */
  readonly run: "new" | "answered" | "closing";
  /** The previous process ended without a shutdown. */
  readonly killed: boolean;
  /** A poll that began in an earlier generation is outdated. */
  readonly generation: number;
  readonly polledAt: number;
  readonly stoppedSince: number | null;
  readonly refusingSince: number | null;
  /** When the agent was last known to run, and whether it was suspended since the last response. */
  readonly awakeAt: number;
  readonly wasSuspended: boolean;
  readonly waiting: WaitMemory;
  readonly stalls: Stalls;
}

/** A longer interval between two process checks means that the agent itself did not run. */
const suspendedMs = 500;
/** How long replicas may take to log in before waiting commits count as blocked. */
const replicaLoginMsMax = 60_000;

export function newDetection(at: number): Detection {
  return {
    verdict: { health: "unknown", reason: { name: "server_unseen" } },
    frozen: false,
    busy: false,
    run: "new",
    killed: false,
    generation: 0,
    polledAt: -Infinity,
    stoppedSince: null,
    refusingSince: null,
    awakeAt: Infinity,
    wasSuspended: false,
    waiting: { since: null, executed: "" },
    stalls: noStalls(at),
  };
}

export function detect(state: Detection, seen: Observation, now: Moment): Detection {
  const { stalls } = state;
  const { at } = now;
  switch (seen.kind) {
    case "begin":
      return { ...state, polledAt: at, stalls: restarted(stalls, at) };
    case "awake":
      return awake(state, at);
    case "changed":
      return { ...state, generation: state.generation + 1 };
    case "process":
      return seen.stopped ? processStopped(state, now) : { ...state, stoppedSince: null };
    case "exited":
      return down(exited(state), seen.reason, at);
    case "down":
      return down(state, seen.reason, at);
    case "controlled": {
      const isKnown = state.verdict.health === "dead" && state.verdict.reason === seen.reason;
      // The run is forgotten, so that a refused connection is not mistaken for a shutdown.
      const next: Detection = {
        ...down(state, seen.reason, at),
        run: "new",
        polledAt: at,
        wasSuspended: false,
      };
      return isKnown ? { ...next, verdict: state.verdict } : next;
    }
    case "answered":
      return answered({ ...state, stalls: { ...stalls, silence: silenceFrom(at) } }, seen, now);
    case "failed":
      return failed(seen.poll.reason === "refused" ? refused(state, now) : state, seen.poll, now);
    case "sampled":
      return { ...state, stalls: afterSample(stalls, seen.use, now) };
    case "binlogRead":
      if (seen.since !== stalls.silence.since) return state;
      return { ...state, stalls: afterBinlogRead(stalls, seen.newest, at) };
    case "diskProbed":
      return { ...state, stalls: afterDiskProbe(stalls, seen.works, at) };
  }
}

/** Whether this process has responded, to this agent or to an earlier one. */
export function hasStarted({ run }: Detection, { isRecorded }: Moment): boolean {
  return run !== "new" || isRecorded;
}

/**
 * Time in which the agent was suspended says nothing about the server, so its timeouts start again.
 * This happens once between two responses, so that a hung server on an overloaded host is detected.
 */
function awake(state: Detection, at: number): Detection {
  const next = { ...state, awakeAt: at };
  if (at - state.awakeAt <= suspendedMs || state.wasSuspended) return next;
  const generation = state.generation + 1;
  const stalls = restarted(state.stalls, at);
  return { ...next, wasSuspended: true, stoppedSince: null, generation, stalls };
}

function processStopped(state: Detection, { at, stoppedMs }: Moment): Detection {
  const next = { ...state, stoppedSince: state.stoppedSince ?? at };
  if (at - next.stoppedSince < stoppedMs) return next;
  return unhealthy({ ...next, frozen: true }, "slow", "the server process is stopped (SIGSTOP)");
}

function exited(state: Detection): Detection {
  const ended = { frozen: false, stoppedSince: null, refusingSince: null };
  const killed = state.run === "answered";
  return { ...state, ...ended, run: "new", killed, generation: state.generation + 1 };
}

function down(state: Detection, reason: Cause, at: number): Detection {
  return { ...state, verdict: { health: "dead", reason }, stalls: restarted(state.stalls, at) };
}

function answered(state: Detection, response: Response, now: Moment): Detection {
  const { facts, replicasLoggingIn } = response.poll;
  if (response.generation !== state.generation) {
    // The result is outdated, but a server that was silent has responded.
    const isLocked = facts.blockedBinlogToken !== null;
    return isLocked ? state : { ...state, frozen: false, wasSuspended: false };
  }
  const [stalls, stall] = afterResponse(state.stalls, response, now);
  const waitedMs = now.at - (state.waiting.since ?? now.at);
  const deadlocked = response.poll.deadlocked === true && waitedMs >= (now.loweringMs ?? 0);
  const judged = {
    ...state,
    stalls,
    refusingSince: null,
    frozen: stall === "frozen" || deadlocked,
  };
  if (deadlocked) return unhealthy(judged, "hung", waitingApplier(facts) ?? loginDeadlock);
  if (stall !== null) return unhealthy(judged, "slow", "its binary log is stalled: check its disk");
  const { memory: waiting, blocked } = watchWaiting(state.waiting, facts, now.at);
  const run = response.located ? "answered" : state.run;
  const next = { ...judged, run, waiting, busy: false, wasSuspended: false, polledAt: now.at };
  // Another primary would wait for the same logins.
  const awaitsLogins = replicasLoggingIn && now.at - (waiting.since ?? now.at) < replicaLoginMsMax;
  const health = blocked && !awaitsLogins && !overloadDelaysCommits(next, now)
    ? "blocked"
    : "alive";
  return { ...next, verdict: { health, reason: null } };
}

function refused(state: Detection, now: Moment): Detection {
  if (!hasStarted(state, now)) return state;
  const run = state.run === "new" ? "new" : "closing";
  return { ...state, run, refusingSince: state.refusingSince ?? now.at };
}

function failed(state: Detection, poll: FailedPoll, now: Moment): Detection {
  const [stalls, stall] = afterFailure(state.stalls, poll, now);
  const unresponsiveMs = now.at - stalls.silence.since;
  const timeoutMs = timeoutOf(stalls, now);
  const isOverdue = unresponsiveMs >= timeoutMs && state.stoppedSince === null;
  const frozen = isOverdue ? stall === "frozen" : state.frozen;
  const next = withOverload({ ...state, stalls, frozen }, now);
  const answered = next.run !== "new" || next.busy;
  const working = stall === null;
  const failure = classifyPollFailure(poll, { answered, unresponsiveMs, timeoutMs, working });
  const { health } = next.verdict;
  if (failure === null || health === "dead" && poll.reason !== "denied") return next;
  // A hung server sends no greeting either.
  if (isHung(next) && poll.reason === "loggingIn") return next;
  return unhealthy(next, failure.health, failure.reason);
}

/** Corrects the last verdict without waiting for a late poll. */
function withOverload(state: Detection, now: Moment): Detection {
  if (state.verdict.health === "blocked" && now.isPrimary && overloadDelaysCommits(state, now)) {
    return { ...state, verdict: { health: "alive", reason: null } };
  }
  const busy = state.run === "new" && now.isRecorded && isWorking(state.stalls);
  return busy ? { ...state, busy } : state;
}

/** An overload also starves the dump threads, so the replicas reconnect and commits wait. */
function overloadDelaysCommits({ stalls, waiting }: Detection, { at, busyMs }: Moment): boolean {
  return isOverloaded(stalls, at) && at - (waiting.since ?? Infinity) < busyMs;
}

function isHung({ verdict }: Detection): boolean {
  return ["hung", "shuttingDown", "slow"].includes(verdict.health);
}

/** Each failure is reported once. */
function unhealthy(state: Detection, health: Unhealthy, reason: string): Detection {
  const { verdict } = state;
  const worsens = (health === "hung" || health === "shuttingDown") && verdict.health === "slow";
  if (isHung(state) && health !== "unknown" && !worsens) return state;
  if (verdict.health === health && verdict.reason === reason) return state;
  return { ...state, verdict: { health, reason } };
}
