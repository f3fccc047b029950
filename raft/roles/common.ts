/** State transitions and effects that several roles share. */
import type { Effect, Following } from "../model/effect.ts";
import type { OperationDone } from "../model/event.ts";
import type { Message } from "../model/message.ts";
import type { Ballot, Common, Follower, PendingRequest, State } from "../model/state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Membership,
  type Millis,
  type NodeId,
  type Source,
} from "../model/types.ts";
import { isSpare } from "../data/held.ts";
import { ackers, isPair, memberOf, quorum, quorumOf, replicaOf } from "../model/quorum.ts";
import type { Cause, Reason } from "../model/reason.ts";
import { reportedRefusal } from "../model/reason_messages.ts";
import { electionTimer } from "../model/timing.ts";

/** The next state and the effects to perform, in order. */
export type Step = readonly [State, readonly Effect[]];

/** The state reaches the disk before any later effect starts. */
export function persisting(durable: Durable): Effect {
  return { kind: "persist", durable };
}

/** For a change on which no message depends, so that a slow disk delays no heartbeat or fence. */
export function persistingInBackground(durable: Durable): Effect {
  return { kind: "persist", durable, background: true };
}

/** Sets the reason shown in the status message. */
export function withWhy<S extends State>(state: S, why: Reason): S {
  return { ...state, why };
}

/** Raises the term to at least `term`. A new term starts without a vote. */
export function withTerm(durable: Durable, term: number): Durable {
  return term > durable.term ? { ...durable, term, votedFor: null } : durable;
}

/** Why an operation failed or ended with an unexpected result. */
export function failureOf(event: OperationDone): Cause {
  return event.kind === "opFailed" ? event.error : { name: "server_changed" };
}

/** Time since the last message from a leader. */
export function silence(state: Common, at: Millis): Millis {
  return state.leaderHeardAt === null ? Infinity : at - state.leaderHeardAt;
}

/** Drops the fields of the current role. */
export function commonOf(state: State): Common {
  return {
    durable: state.durable,
    server: state.server,
    seed: state.seed,
    op: state.op,
    receiverStopped: state.receiverStopped,
    following: state.following,
    succession: state.succession,
    gone: state.gone,
    leaderHeardAt: state.leaderHeardAt,
    primaryHeardAt: state.primaryHeardAt,
    pendingRequest: state.pendingRequest,
    why: state.why,
    wallClockOffset: state.wallClockOffset,
    paused: state.paused,
    campaignsLater: state.campaignsLater,
    defersToLastLeader: state.defersToLastLeader,
    suspectInterimAt: state.suspectInterimAt,
    yieldedAt: state.yieldedAt,
    awaitsLeaderUntil: state.awaitsLeaderUntil,
    evidence: state.evidence,
    resignation: state.resignation,
  };
}

/** Answers the pending operator request of this kind, if any. A null `refused` means success. */
export function finishRequest<S extends State>(
  state: S,
  end: { readonly kind: PendingRequest["kind"]; readonly refused: Reason | null },
): readonly [S, readonly Effect[]] {
  if (state.pendingRequest?.kind !== end.kind) return [state, []];
  const { request } = state.pendingRequest;
  return [{ ...state, pendingRequest: null }, [{ kind: "answer", request, refused: end.refused }]];
}

/**
 * Becomes a follower without a leader. Restarts the election timer unless `electionAt` is given.
 */
export function toFollower(
  config: Config,
  state: State,
  moved: { readonly at: Millis; readonly why: Reason; readonly electionAt?: Millis },
): Follower {
  const [seed, timer] = electionTimer(config, state, moved.at);
  return {
    ...commonOf(state),
    seed,
    role: "follower",
    leader: null,
    invalid: null,
    electionAt: moved.electionAt ?? timer,
    ballot: null,
    why: moved.why,
  };
}

/** Stops the receiver, after which this server acknowledges nothing. */
export function stopReceiver<S extends State>(
  state: S,
  until = EMPTY_POSITION,
): readonly [S, readonly Effect[]] {
  const op = state.op + 1;
  return [{ ...state, op, receiverStopped: null, following: null }, [{
    kind: "stopReceiver",
    op,
    until,
  }]];
}

/** Points the receiver at a source, unless it already is. This invalidates `receiverStopped`. */
export function pointAt<S extends State>(
  config: Config,
  state: S,
  to: { readonly source: Source; readonly term: number } & Pick<Following, "skip">,
): readonly [S, readonly Effect[]] {
  const { membership, member, disabled, rebuilding } = state.durable;
  if (rebuilding) return [state, []];
  const mine = memberOf(membership, config.id);
  const waits = membership !== null && willWait(membership);
  const counts = membership !== null && ackers(membership).some(({ id }) => id === config.id);
  const acknowledge = waits && counts && mine?.member === member && !disabled &&
    !isSpare(config, state);
  const replica = replicaOf(mine ?? { id: config.id });
  const following: Following = { ...to, acknowledge, replica };
  if (same(state.following, following)) return [state, []];
  return [{ ...state, following, receiverStopped: null }, [{ kind: "follow", following }]];
}

/**
 * Whether the primary waits, or soon will wait, for acknowledgements. With k = 0 semi-sync is off.
 * If a learner or the leader of a pair is about to raise k, replicas must already acknowledge, or the
 * verifying commit would wait forever.
 */
function willWait(membership: Membership): boolean {
  const { n, k } = quorum(membership);
  const grows = membership.members.some((member) => member.kind === "learner");
  return k > 0 || isPair(membership) || (grows && quorumOf(n + 1).k > 0);
}

/** Stops replication from any source. */
export function stopReplicating<S extends State>(state: S): readonly [S, readonly Effect[]] {
  if (state.following === null) return [state, []];
  return [{ ...state, following: null }, [{ kind: "follow", following: null }]];
}

function same(left: Following | null, right: Following): boolean {
  return left !== null && left.acknowledge === right.acknowledge && left.term === right.term &&
    left.source.id === right.source.id && left.source.host === right.source.host &&
    left.source.port === right.source.port && left.replica.since === right.replica.since &&
    left.skip === right.skip;
}

/** Refuses a vote request. */
export function refuseVote(
  state: Common,
  refusal: { readonly request: number; readonly term: number; readonly refused: Reason },
): Effect {
  return {
    kind: "reply",
    request: refusal.request,
    message: {
      kind: "voteReply",
      term: refusal.term,
      granted: "no",
      ...reportedRefusal(refusal.refused),
      termOfVoter: state.durable.term,
      position: state.receiverStopped?.position ?? state.server.position,
      membership: state.durable.membership,
      leaderSilentMs: null,
    },
  };
}

/** The generic reply, with the node's membership and GTID set. */
export function verdict(state: Common, refused: Reason | null): Message {
  const { durable, server } = state;
  return {
    kind: "verdict",
    ...reportedRefusal(refused),
    position: server.position,
    member: durable.member,
    membership: durable.membership,
    bootstrap: durable.bootstrap,
  };
}

/** Sends one message to several nodes. */
export function toAll(ids: readonly NodeId[], message: Message): readonly Effect[] {
  return ids.map((to) => ({ kind: "send", to, message }));
}

/** Stops the receiver and keeps the request as a ballot until that is done. */
export function startBallot(
  config: Config,
  state: Follower,
  opening: { readonly ballot: Ballot; readonly at: Millis; readonly persist: boolean },
): Step {
  const before = opening.persist ? [persisting(state.durable)] : [];
  const [stopping, effects] = stopReceiver(state);
  const ballot = { ...opening.ballot, op: stopping.op };
  // No election starts during a ballot, and the timer is restarted afterwards.
  const [seed, electionAt] = electionTimer(config, state, opening.at);
  return [{ ...stopping, seed, electionAt, ballot } as Follower, [...before, ...effects]];
}

/** The initial fields of every leader. */
export function initialLeaderFields(config: Config, at: Millis) {
  return {
    role: "leader",
    since: at,
    heartbeatAt: at + config.heartbeatMs,
    advances: [],
    replies: {},
    noReplicasSince: null,
    stalledSince: null,
    transfer: null,
    change: null,
    previous: [],
    redundancy: {
      sufficedAt: at,
      sufficesSince: null,
      unblockedAt: at,
      stopping: null,
      raisedAt: null,
      relapses: 0,
    },
    why: null,
  } as const;
}
