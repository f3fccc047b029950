/**
 * The whole protocol as one pure function from (config, state, event) to (state, effects). It alone
 * decides who leads, who gets a vote and when a server is fenced. MySQL, clocks, sockets and disks
 * are reached only through events and effects.
 */
import type { Event, OperationDone } from "./model/event.ts";
import { type Follower, isManaged, type State } from "./model/state.ts";
import { type Config, type Durable, EMPTY_POSITION, type Millis } from "./model/types.ts";
import { followerTick, onBallotReceiverStopped, onLeaderGone } from "./roles/follower.ts";
import { candidateTick, onCandidateReceiverStopped, yieldToRival } from "./roles/candidate.ts";
import { checkState, unreachable } from "./model/invariant.ts";
import {
  failureOf,
  finishRequest,
  persisting,
  persistingInBackground,
  type Step,
  toFollower,
} from "./roles/common.ts";
import { withAsynchronous } from "./data/committed.ts";
import { hasDeletedRelayLog, withoutStaleAcknowledged } from "./data/held.ts";
import { onFetched } from "./data/fetch.ts";
import { onBinlogClosed, onGtidReset } from "./data/gtid_reset.ts";
import { onEvidenceConfirmed, withoutReleased, withPolledEvidence } from "./data/reverted.ts";
import { leaveDemoted } from "./switchover/transfer.ts";
import { leaderOperation, leaderServer, leaderTick, leaseLost } from "./roles/leader.ts";
import { caughtUpWithLeader, missingOf, noticeSkipped } from "./data/lost.ts";
import { onOperatorRequest, onTransferFailed } from "./maintenance/operator.ts";
import { expirePause } from "./maintenance/pause.ts";
import {
  afterRewind,
  persistingPoll,
  sameRun,
  withoutBound,
  withProcess,
  withRelayLog,
} from "./data/uncertain.ts";
import { onMessage } from "./dispatch.ts";
import {
  beginResume,
  mayResume,
  onResumed,
  onResumeFailed,
  withResumeSucceeded,
} from "./roles/resume.ts";
import { successionReady, successionTick } from "./switchover/succession.ts";
import { afterRebuild, onRebuilding } from "./data/rebuild.ts";
import { afterSeed } from "./sites/seed.ts";
import { fenceServer } from "./roles/resignation.ts";
import { type ServerView, UNSEEN_SERVER } from "./model/server_view.ts";
import { onStopPlanned } from "./membership/shortage.ts";

export { nextDeadline } from "./model/timing.ts";

/**
 * The initial state of an agent. A member's server may be writable, so it is fenced before anything
 * is sent, unless the node can resume its leadership.
 */
export function start(
  config: Config,
  durable: Durable,
  begin: {
    readonly at: Millis;
    readonly seed: number;
    /** Wall-clock time at `at`. */
    readonly date: Millis;
    /** The last operation of this process, if it starts again. It then never resumes leading. */
    readonly lastOp?: number;
  },
): Step {
  const blank: Follower = {
    durable,
    server: UNSEEN_SERVER,
    seed: begin.seed,
    op: begin.lastOp ?? 0,
    receiverStopped: null,
    following: null,
    succession: null,
    gone: {},
    leaderHeardAt: null,
    primaryHeardAt: -Infinity,
    pendingRequest: null,
    why: null,
    wallClockOffset: begin.date - begin.at,
    paused: durable.pause !== null && begin.date < durable.pause.until,
    campaignsLater: false,
    defersToLastLeader: false,
    suspectInterimAt: null,
    yieldedAt: -Infinity,
    awaitsLeaderUntil: -Infinity,
    evidence: null,
    resignation: null,
    role: "follower",
    leader: null,
    invalid: null,
    electionAt: begin.at,
    ballot: null,
  };
  if (config.witness || !isManaged(durable)) {
    const why = { name: "agent_started", witness: config.witness } as const;
    return [toFollower(config, blank, { at: begin.at, why }), []];
  }
  if (begin.lastOp === undefined && mayResume(config.id, durable, begin.date)) {
    return beginResume(blank, begin.at);
  }
  return fenceServer(blank, { name: "agent_started", witness: false });
}

/** Advances the node by one event. */
export function step(config: Config, state: State, event: Event): Step {
  const [timed, answers] = expirePause(config, state, event.at);
  const [before, fencing] = checkLease(config, timed, event.at);
  const [next, effects] = dispatch(config, before, withoutReleased(config, before, event));
  const [last, more] = expireRequest(config, withoutStaleAcknowledged(next), event.at);
  checkState(config, state, last);
  return [last, [...answers, ...fencing, ...effects, ...more]];
}

/** A leader checks its lease first, because the process may have been suspended. */
function checkLease(config: Config, state: State, at: Millis): Step {
  if (state.role !== "leader") return [state, []];
  const lost = leaseLost(config, state, at);
  return lost === null ? [state, []] : fenceServer(state, lost);
}

/** Times out the pending operator request. */
function expireRequest(config: Config, state: State, at: Millis): Step {
  if (state.pendingRequest === null || at < state.pendingRequest.giveUpAt) return [state, []];
  const refused = state.why ?? { name: "request_expired" };
  if (state.pendingRequest.kind === "leave") {
    if (state.role === "leader") return leaveDemoted(config, state, { at, reason: refused });
    // The agent must not exit before its server is fenced.
    if (state.role === "fencing") return [state, []];
  }
  return finishRequest(state, { kind: state.pendingRequest.kind, refused });
}

function dispatch(config: Config, state: State, event: Event): Step {
  switch (event.kind) {
    case "tick":
      return tick(config, state, event.at);
    case "server": {
      const durable = withAsynchronous(config, state.durable, event.view);
      const polled = withPolledEvidence(config, { ...state, durable }, event);
      const [next, effects] = serverSeen(config, polled, event);
      const changed = next.durable.asynchronousTerm !== state.durable.asynchronousTerm;
      return [next, changed ? [...effects, persistingInBackground(next.durable)] : effects];
    }
    case "received":
      return onMessage(config, state, event);
    case "peerGone": {
      const known: State = { ...state, gone: { ...state.gone, [event.peer]: event.at } };
      return known.role === "follower" && known.leader?.id === event.peer
        ? onLeaderGone(config, known, event.at)
        : [known, []];
    }
    case "stopPlanned":
      return [
        state.role === "leader" ? onStopPlanned(config, state, event.peer, event.at) : state,
        [],
      ];
    case "fetched":
      return onFetched(state);
    case "rebuilding":
      return onRebuilding(config, state, event.bound);
    case "rewound": {
      const durable = afterRewind(config, state.durable, event);
      return durable === state.durable
        ? [state, []]
        : [{ ...state, durable }, [persisting(durable)]];
    }
    case "receiverStopped":
    case "promoted":
    case "fenced":
    case "vipReleased":
    case "demoted":
    case "waitCountSet":
    case "readOnlySet":
    case "opFailed":
      return operationDone(config, state, event);
    case "campaign":
    case "disable":
    case "enable":
    case "leave":
    case "pause":
    case "setAccess":
    case "suspendWrites":
    case "changeMember":
      return onOperatorRequest(config, state, event);
    default:
      return unreachable(event);
  }
}

function tick(config: Config, state: State, at: Millis): Step {
  const [next, effects] = successionTick(config, state, at);
  const [after, more] = roleTick(config, next, at);
  return [after, [...effects, ...more]];
}

function roleTick(config: Config, state: State, at: Millis): Step {
  switch (state.role) {
    case "follower":
      return followerTick(config, state, at);
    case "candidate":
      return candidateTick(config, state, at);
    case "leader":
      return withResumeSucceeded(config, leaderTick(config, state, at), at);
    case "fencing":
      return state.pollDeadline !== null && at >= state.pollDeadline
        ? onResumeFailed(state)
        : [state, []];
  }
}

/** Handles a poll: detects restarts, and fences a writable server on any node but the leader. */
function serverSeen(config: Config, state: State, event: Event & { kind: "server" }): Step {
  const faulty = onGtidReset(config, state, event) ?? onBinlogClosed(config, state, event) ??
    onEvidenceConfirmed(config, state, event);
  if (faulty !== null) return faulty;
  if (state.role === "leader") return leaderServer(config, state, event);
  if (state.role === "fencing" && state.pollDeadline !== null) {
    return onResumed(config, state, event);
  }
  const { view, at } = event;
  const durable = incarnationSeen(config, state, view);
  const receiverStopped = sameRun(state.receiverStopped?.incarnation ?? null, view.incarnation) &&
      view.health === "alive" && !view.superWritable && !hasDeletedRelayLog(config, state, view)
    ? state.receiverStopped
    : null;
  const [noticed, noticing] = noticeSkipped(config, { ...state, durable }, view);
  const updated: State = { ...noticed, server: view, receiverStopped };
  const written = [...persistingPoll(state.durable, durable), ...noticing];
  if (
    updated.role === "candidate" && updated.phase === "voting" && receiverStopped === null &&
    !view.superWritable
  ) {
    // The GTID set in the vote requests is no longer valid.
    const [lost, answers] = yieldToRival(config, updated, {
      at,
      why: { name: "vote_interrupted" },
    });
    return [lost, [...written, ...answers]];
  }
  const mustFence = isManaged(durable) && view.superWritable && view.health !== "dead";
  if (updated.role === "fencing" || !mustFence) return [updated, written];
  const why = { name: "server_open" } as const;
  const from = updated.role === "candidate"
    ? yieldToRival(config, updated, { at, why })
    : [updated, []] as const;
  const [fencing, effects] = fenceServer(from[0], why);
  return [fencing, [...written, ...from[1], ...effects]];
}

/**
 * Tracks whether the server has lost received transactions, usually in a restart, or was replaced.
 * Catching up with a promoted leader resolves both: the leader has every acknowledged transaction,
 * so the node's GTID set then covers everything that it acknowledged and that still counts.
 */
function incarnationSeen(config: Config, state: State, view: ServerView): Durable {
  const { durable } = state;
  // A dead server is reported with its last poll, and a rewind may have removed that server_uuid.
  if (view.incarnation === null || view.health === "dead") return durable;
  const run = withProcess(config, durable, view);
  // Outside a cluster the server acknowledged nothing, so a restart or reset loses nothing.
  if (durable.membership === null) return run === durable ? run : { ...run, uncertain: null };
  const next = afterSeed(
    config,
    afterRebuild(withRelayLog(config, state, { durable: run, view }), view),
    view.position,
  );
  if (!caughtUpWithLeader(state, view)) return next;
  if (missingOf(config, state, view) !== EMPTY_POSITION) return next;
  const kept = config.positions.contains(view.position, next.promised);
  if (next.uncertain === null && kept) return next;
  return { ...withoutBound(next), uncertain: null, promised: view.position };
}

function operationDone(config: Config, state: State, event: OperationDone): Step {
  switch (state.role) {
    case "follower":
      return onBallotReceiverStopped(config, state, event);
    case "candidate":
      return onCandidateReceiverStopped(config, state, event);
    case "leader":
      return leaderOperation(config, state, event);
    case "fencing": {
      if (event.op !== state.fenceOp) return [state, []];
      if (event.kind === "vipReleased") {
        return successionReady(config, { ...state, vipReleased: true }, event.at);
      }
      if (event.kind !== "fenced") {
        return fenceServer(state, { name: "fence_failed", cause: failureOf(event) });
      }
      const closed: State = {
        ...state,
        server: { ...state.server, superWritable: false, writable: false },
      };
      const next = toFollower(config, closed, { at: event.at, why: state.reason });
      // A pending leave request waits until a successor leads or none is found.
      const [settled, answers] = next.succession === null ? onTransferFailed(next) : [next, []];
      const [after, effects] = successionReady(config, settled, event.at);
      return [after, [...answers, ...effects]];
    }
  }
}
