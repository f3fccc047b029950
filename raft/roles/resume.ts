/**
 * Resumes a leadership after the agent has crashed or restarted. Either no other leader was elected,
 * or the first heartbeat replies reveal one. The node therefore continues its term, and MySQL stays
 * writable, which an election would not allow.
 */
import type { Event } from "../model/event.ts";
import { type Fencing, isReadOnly, type Leader, type State } from "../model/state.ts";
import type { Config, Durable, Millis, NodeId } from "../model/types.ts";
import {
  commonOf,
  initialLeaderFields,
  persisting,
  persistingInBackground,
  type Step,
} from "./common.ts";
import { readOnlyPolicy } from "../election/priority.ts";
import { sameRun } from "../data/uncertain.ts";
import { waitCount } from "../model/quorum.ts";
import { heartbeats } from "./leader_heartbeat.ts";
import { fenceServer } from "./resignation.ts";
import type { ServerView } from "../model/server_view.ts";

/** If no poll succeeds within this time, the server is fenced as after a normal start. */
const firstPollMs = 5_000;

/** An agent that keeps failing right after it resumes must not prevent a failover. */
const attemptsMax = 5;

/**
 * Whether this node was the leader when its agent stopped, and may continue. `date` is wall-clock
 * time. An unsettled list prevents it, because earlier lists can still elect and are not persisted.
 */
export function mayResume(id: NodeId, durable: Durable, date: Millis): boolean {
  const { pause, lastLeader, term, votedFor, resigned, disabled, membership, resumable } = durable;
  const settled = membership !== null && membership.unsettled !== true;
  // A writable server is not enough: the wait for the virtual IP or leader-start-command may remain.
  const promoted = resumable?.term === term && resumable.attempts < attemptsMax;
  // During a pause no failover would follow a fence, so only an unfinished promotion prevents a resume.
  const paused = pause !== null && date < pause.until && durable.promotingTerm !== term;
  return (promoted || paused) && settled && !disabled &&
    lastLeader?.id === id && lastLeader.term === term && votedFor === id && resigned < term;
}

/** Waits for the first poll, without fencing or voting. */
export function beginResume(state: State, at: Millis): Step {
  const reason = { name: "agent_returns" } as const;
  const waiting: Fencing = {
    ...commonOf(state),
    role: "fencing",
    fenceOp: 0,
    pollDeadline: at + firstPollMs,
    vipReleased: false,
    reason,
    why: reason,
  };
  return [waiting, []];
}

/**
 * Handles the first poll. If the same mysqld process is still the primary, the node resumes leading.
 */
export function onResumed(
  config: Config,
  state: Fencing,
  { view, at }: Event & { readonly kind: "server" },
): Step {
  // The first poll can finish before the process has been identified.
  const unchanged = isStillPrimary(state, view);
  const overloaded = isOverloadedPrimary(state, view);
  if (view.health === "unknown" && !overloaded || unchanged && view.incarnation === null) {
    return [state, []];
  }
  // The restart may have been for a configuration that keeps this node read-only.
  const may = mayResume(config.id, state.durable, at + state.wallClockOffset) &&
    readOnlyPolicy(config) === null;
  const { incarnation } = state.durable;
  const verified = unchanged && incarnation !== null && sameRun(incarnation, view.incarnation);
  if (!may || !verified && !overloaded) {
    return onResumeFailed({ ...state, server: view });
  }
  const durable = withAttempts(state.durable, (state.durable.resumable?.attempts ?? 0) + 1);
  const leader: Leader = {
    ...commonOf(state),
    durable,
    resumed: true,
    server: view,
    leaderHeardAt: at,
    ...initialLeaderFields(config, at),
    stage: "leading",
    readOnly: isReadOnly(durable),
    votes: {},
    promoteOp: 0,
    // The GTID set at the election; everything since then was written by this server.
    base: { position: state.durable.promised, origin: overloaded ? durable.origin : view.origin },
    acks: {},
  };
  const { term } = state.durable;
  const stayed = `stayed ${view.writable ? "writable" : "read-only"}`;
  const message = `resumed leading term ${term}: MySQL ${overloaded ? "is overloaded" : stayed}`;
  return [leader, [
    { kind: "resumeLeading", term },
    // First, so that an agent that cannot write its state does not delay the election.
    persisting(durable),
    ...heartbeats(config, leader, at),
    { kind: "log", message },
  ]];
}

/** A resume has succeeded once the agent has led for an election timeout. */
export function withResumeSucceeded(config: Config, [state, effects]: Step, at: Millis): Step {
  const pending = state.role === "leader" && state.resumed &&
    state.durable.resumable?.attempts !== 0;
  if (!pending || at < state.since + config.electionMs) return [state, effects];
  const durable = withAttempts(state.durable, 0);
  return [{ ...state, durable }, [...effects, persistingInBackground(durable)]];
}

/** Lets the agent stop while MySQL stays writable. An orderly stop is not a failed resume. */
export function leaveWritable(state: State, request: number): Step {
  const durable = withAttempts(state.durable, 0);
  return [{ ...state, durable }, [persisting(durable), { kind: "answer", request, refused: null }]];
}

function withAttempts(durable: Durable, attempts: number): Durable {
  return { ...durable, resumable: { term: durable.term, attempts } };
}

/** Fences the server, as after a normal start. */
export function onResumeFailed(state: Fencing): Step {
  return fenceServer(state, { name: "agent_started", witness: false });
}

/** Whether the next agent process can resume if this one stops now. */
export function keepsLeading(state: State): boolean {
  if (state.role === "fencing") return state.pollDeadline !== null;
  return state.role === "leader" && state.stage === "leading" &&
    state.transfer === null && state.durable.membership?.unsettled !== true;
}

/**
 * A login to an overloaded server can outlast the election timeout, so the term resumes without a
 * poll. That needs a server that must be writable: if a fence had begun, the first poll ends the term.
 */
function isOverloadedPrimary({ durable, paused }: State, view: ServerView): boolean {
  return view.health === "unknown" && view.busy === true && !paused && !isReadOnly(durable);
}

function isStillPrimary({ durable, paused }: State, view: ServerView): boolean {
  const { membership, resumable, term } = durable;
  if (membership === null || view.health !== "alive" && view.health !== "blocked") return false;
  if (view.writable) return !isReadOnly(durable);
  // A fence also makes the server read-only, and turns semi-sync off to release waiting commits.
  const unfenced = resumable?.term === term && (view.waitsFor ?? 0) >= waitCount(durable);
  return unfenced && (isReadOnly(durable) || paused);
}
