/** The leader role: promote the server, renew the lease, and resign in time. */
import type { Event, OperationDone } from "../model/event.ts";
import type { HeartbeatReply } from "../model/message.ts";
import { type Candidate, isLeading, isReadOnly, type Leader } from "../model/state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Membership,
  type Millis,
  type NodeId,
} from "../model/types.ts";
import {
  commonOf,
  failureOf,
  finishRequest,
  initialLeaderFields,
  persisting,
  persistingInBackground,
  type Step,
} from "./common.ts";
import { changeProgress, changeWaitCountSet } from "../membership/change.ts";
import { withCommitted } from "../data/committed.ts";
import { transferDemoted, transferOnView, transferTick } from "../switchover/transfer.ts";
import {
  isStalled,
  reasonToWait,
  soonerSuccessor,
  unconnectedMsMax,
} from "../switchover/downtime.ts";
import { interim, suspectInterim, transferFromInterim } from "../switchover/interim.ts";
import { invariant } from "../model/invariant.ts";
import { sincePause } from "../maintenance/pause.ts";
import { isNewer, isPair, memberOf, quorum, storedBy, withVersion } from "../model/quorum.ts";
import type { Reason } from "../model/reason.ts";
import { withoutBound, withUnsafeSettings } from "../data/uncertain.ts";
import { checkedBy } from "../data/diverged.ts";
import { heardButLost, receivedButLost } from "../data/evidence.ts";
import { advancesWith, lostSinceSnapshot, withoutLaterCommits } from "../data/resigned.ts";
import { dueUnlogged } from "../data/unlogged.ts";
import { onReverted, withEvidence } from "../data/reverted.ts";
import { startsOfLeader, withUnmarked } from "../data/term_starts.ts";
import { fenceDeadline, gracePeriodMs } from "../model/timing.ts";
import { checkReplicasConnected } from "../switchover/followable.ts";
import { divergedBy, readOnlyBy, withErrant } from "../data/errant.ts";
import { onReadOnlySet } from "../maintenance/access.ts";
import { heartbeats } from "./leader_heartbeat.ts";
import { fenceServer, resign, staysLeaderInPause } from "./resignation.ts";
import type { ServerView } from "../model/server_view.ts";
import { onReductionStep, reductionProgress, storeVersion } from "../membership/reduction.ts";
import { onPairStep, pairProgress } from "../membership/pair.ts";
import { endSuspension } from "../membership/suspension.ts";

/** Starts the promotion and announces the election result. */
export function becomeLeader(config: Config, state: Candidate, at: Millis): Step {
  const membership = state.durable.membership;
  invariant(
    membership !== null && state.durable.votedFor === config.id,
    "a leader voted for itself",
  );
  const position = state.receiverStopped?.position ?? EMPTY_POSITION;
  const op = state.op + 1;
  const self = { term: state.term, id: config.id, origin: state.server.origin };
  const all = withErrant(config, position, state.server.errants?.set);
  const base = { position: all, origin: state.server.origin };
  const durable: Durable = {
    ...withoutBound(state.durable),
    starts: startsOfLeader(config, state.durable, base),
    lastLeader: { term: state.term, id: config.id },
    promotingTerm: state.term,
    checked: checkedBy(config, state.durable, { leader: self, position }),
    uncertain: null,
    // Everything received is in `promised`, and a primary receives nothing more.
    relayLog: null,
  };
  const granted = Object.entries(state.votes).filter(([, reply]) => reply.granted !== "no");
  const own = state.leaderHeardAt === null ? null : at - state.leaderHeardAt;
  const silences = [own, ...granted.map(([, reply]) => reply.leaderSilentMs)];
  const diverged = divergedBy(config, state.server) ?? suspectInterim(config, state);
  const leader: Leader = {
    ...commonOf(state),
    durable,
    op,
    receiverStopped: null,
    following: null,
    succession: null,
    // The voters no longer confirm any earlier leader, so later elections can count from now.
    leaderHeardAt: at,
    defersToLastLeader: false,
    ...initialLeaderFields(config, at),
    stage: "promoting",
    readOnly: isReadOnly(durable),
    votes: state.votes,
    vipReleased: state.vipReleased,
    promoteOp: op,
    ...diverged === null ? {} : { diverged },
    base,
    acks: Object.fromEntries(granted.map(([id]) => [id, state.askedAt])),
  };
  const promotion = {
    term: state.term,
    cluster: membership.cluster,
    k: quorum(membership).k,
    position,
    incarnation: state.receiverStopped?.incarnation ?? null,
    oldLeaderUnreachableMs: shortest(silences),
    vipReleased: state.vipReleased,
    sincePauseMs: sincePause(config, state, at),
    ...readOnlyBy(config, leader) === null ? {} : { staysReadOnly: true } as const,
    ...leader.readOnly && { readOnly: true } as const,
  };
  // The state is needed only for this node's next campaign, so persisting it does not delay the
  // promotion.
  return [leader, [
    { kind: "promote", op, promotion },
    ...heartbeats(config, leader, at),
    persisting(durable),
  ]];
}

/**
 * The shortest time since a voter heard the old leader; null if any is unknown. A restarted agent
 * remembers no leader, and may have been the last to hear it.
 */
function shortest(silences: readonly (Millis | null)[]): Millis | null {
  const known = silences.filter((silence) => silence !== null);
  return known.length < silences.length ? null : Math.min(...known);
}

/**
 * Why the lack of a quorum ends this leadership, or null. It is checked before every event, because
 * the process may have been suspended.
 */
export function leaseLost(config: Config, state: Leader, at: Millis): Reason | null {
  if (at < fenceDeadline(config, state)) return null;
  return { name: "quorum_silent", ms: config.leaseMs + gracePeriodMs(config, state) };
}

/** Sends heartbeats when due, and handles the timeouts of a switchover. */
export function leaderTick(config: Config, state: Leader, at: Millis): Step {
  if (at < state.heartbeatAt) return transferTick(config, state, at);
  const [waiting, resigning] = awaitServer(config, state, at);
  if (waiting.role !== "leader") return [waiting, resigning];
  const next: Leader = { ...waiting, heartbeatAt: at + config.heartbeatMs };
  const [after, effects] = transferTick(config, next, at);
  if (after.role !== "leader") return [after, effects];
  const sends = [...heartbeats(config, after, at), ...effects];
  // With no other member, no heartbeat reply can advance a membership change.
  const isAlone = after.durable.membership?.members.length === 1;
  const [last, more] = (isAlone ? advance : pairProgress)(config, after, at);
  return [last, [...sends, ...more]];
}

/** Handles a heartbeat reply. The lease is extended from the time the heartbeat was sent. */
export function heartbeatAnswered(
  config: Config,
  state: Leader,
  heard: {
    readonly from: NodeId;
    readonly member: string;
    readonly reply: HeartbeatReply;
    readonly at: Millis;
  },
): Step {
  const { from, member, reply, at } = heard;
  // The check for a revert precedes that for a later term. The fence for a later term may release
  // waiting commits with reused GTIDs, and the server would then seem to lack nothing.
  const lost = config.positions.union(
    heardButLost(config, state, reply),
    lostSinceSnapshot(config, state, heard),
  );
  if (lost !== EMPTY_POSITION) {
    return onReverted(config, withoutLaterCommits(config, state, reply), lost);
  }
  if (reply.term > state.durable.term) {
    return fenceServer(state, { name: "later_term", node: from, term: reply.term });
  }
  if (reply.resigned?.term === state.durable.term) {
    const cause = `it has seen this leader resign from term ${state.durable.term}, ` +
      "which the leader has forgotten, as after a revert to a snapshot";
    return fenceServer(state, { name: "heartbeat_refused", node: from, cause, reason: null });
  }
  if (memberOf(state.durable.membership, from)?.member !== member) return [state, []];
  if (isNewer(storedBy(reply), state.durable.membership)) return renumberList(config, state, heard);
  const replies = { ...state.replies, [from]: reply };
  if (reply.refused !== null) {
    const { refused: message, refusedName: reason = null } = reply;
    const why = { name: "heartbeat_refused", node: from, cause: message, reason } as const;
    return [{ ...state, replies, why }, []];
  }
  const acks = { ...state.acks, [from]: Math.max(state.acks[from] ?? -Infinity, reply.sentAt) };
  // Clear an earlier refusal from this member.
  const why = isRefusalFrom(state.why, from) ? null : state.why;
  // A promotion makes progress while a replica catches up.
  const had = state.replies[from]?.position ?? EMPTY_POSITION;
  const catchesUp = state.stage === "promoting" && reply.position !== had &&
    !config.positions.contains(had, state.base.position);
  const updated = { ...state, replies, acks, why, ...catchesUp && { noReplicasSince: null } };
  const informed = withEvidence(updated, receivedButLost(config, state, reply), at);
  const heardFrom = checkReplicasConnected(config, informed, at);
  const unconnectedMs = heardFrom.noReplicasSince === null ? 0 : at - heardFrom.noReplicasSince;
  const overdue = unconnectedMs > 0 && unconnectedMs >= unconnectedMsMax(config, heardFrom, at);
  if (overdue && !staysLeaderInPause(heardFrom)) {
    const yielding = state.stage === "promoting" ? { ...heardFrom, yieldedAt: at } : heardFrom;
    return resign(config, yielding, { at, why: { name: "replicas_unconnected" } });
  }
  const [next, effects] = transferOnView(config, heardFrom, at);
  if (next.role !== "leader") return [next, effects];
  const [after, more] = advance(config, next, at);
  return [after, [...effects, ...more]];
}

/** Advances the wait count first, then an interim leader's transfer, then any membership change. */
function advance(config: Config, state: Leader, at: Millis): Step {
  return [reductionProgress, transferFromInterim, changeProgress, endSuspension].reduce<Step>(
    ([before, effects], progress) => {
      if (before.role !== "leader") return [before, effects];
      const [after, more] = progress(config, before, at);
      return [after, [...effects, ...more]];
    },
    [state, []],
  );
}

function isRefusalFrom(why: Reason | null, node: NodeId): boolean {
  return (why?.name === "heartbeat_refused" || why?.name === "stranger_refused") &&
    why.node === node;
}

/**
 * A member has a list that an earlier leader failed to replicate to enough voters before this
 * leader was elected under the previous list. No leader was or can be elected under it. Renumbers
 * the current list above it, so that the member adopts the current list.
 */
function renumberList(
  config: Config,
  state: Leader,
  heard: { readonly from: NodeId; readonly reply: HeartbeatReply; readonly at: Millis },
): Step {
  const { from, reply, at } = heard;
  const { membership } = state.durable;
  if (membership === null) return [state, []];
  const { term } = state.durable;
  const epoch = Math.max(membership.epoch, reply.epoch) + 1;
  const list: Membership = { ...withVersion(membership, term, epoch), unsettled: true };
  const durable: Durable = { ...state.durable, membership: list };
  const next: Leader = { ...state, durable };
  const message = `${from} stored member list ${reply.epoch}, which no quorum stored: ` +
    `renumbered the current list to ${list.epoch}`;
  return [next, [
    persisting(durable),
    ...heartbeats(config, next, at),
    { kind: "log", message },
  ]];
}

/** Handles a poll. The leader resigns at once if its server is down, shutting down or restarted. */
export function leaderServer(
  config: Config,
  state: Leader,
  event: Event & { kind: "server" },
): Step {
  const { view, at } = event;
  if (isStalled(view)) {
    const stalledSince = state.stalledSince ?? at;
    return awaitServer(config, { ...state, server: view, stalledSince }, at);
  }
  const reason = cannotLead(state, view);
  if (reason !== null) return resign(config, { ...state, server: view }, { at, why: reason });
  // A resignation would stop the receivers before they have the last commits.
  if (view.unacknowledged?.continues) {
    const seen = { ...state, server: view };
    const [fencing, effects] = fenceServer(seen, { name: "commits_unacknowledged" });
    return [fencing, [...effects, ...heartbeats(config, seen, at)]];
  }
  const polled = state.stage === "promoting" ? view.position : EMPTY_POSITION;
  const durable = withUnmarked(config, withUnsafeSettings(state.durable, view), polled);
  const written = durable === state.durable ? [] : [persisting(durable)];
  const why = state.why?.name === "server_stalled" ? null : state.why;
  const advances = advancesWith(config, state, view, at);
  const updated = { ...state, durable, server: view, advances, stalledSince: null, why };
  // Decided on a fresh poll, because the promotion continues as soon as the applier is done.
  const node = soonerSuccessor(config, updated, at);
  if (node !== null) {
    const why = { name: "successor_sooner", node } as const;
    return resign(config, { ...updated, yieldedAt: at }, { at, why });
  }
  const [next, effects] = storeUnlogged(config, {
    ...updated,
    durable: withCommitted(updated, view),
  }, at);
  return [next, [...written, ...effects]];
}

function storeUnlogged(config: Config, state: Leader, at: Millis): Step {
  const { membership } = state.durable;
  const unlogged = dueUnlogged(config, state);
  if (membership === null || unlogged === null) return [state, []];
  return storeVersion(config, state, { ...membership, unlogged }, at);
}

/** Resigns for a stalled server as soon as a failover is better than waiting. */
function awaitServer(config: Config, state: Leader, at: Millis): Step {
  if (state.stalledSince === null) return [state, []];
  const reason: Reason | null = staysLeaderInPause(state)
    ? { name: "failovers_paused" }
    : reasonToWait(config, state, at);
  if (reason === null) {
    const why = { name: "server_unavailable", health: "hung", slow: true } as const;
    return resign(config, state, { at, why });
  }
  return [{ ...state, why: { name: "server_stalled", cause: reason } }, []];
}

function cannotLead(state: Leader, view: ServerView): Reason | null {
  const { health } = view;
  if (view.shuttingDown) return { name: "server_unavailable", health, shuttingDown: true };
  if (health === "dead" || health === "hung") return { name: "server_unavailable", health };
  const before = state.durable.incarnation;
  const now = view.incarnation;
  if (
    before !== null && now !== null && (before.boot !== now.boot || before.process !== now.process)
  ) {
    return { name: "server_restarted" };
  }
  // During a pause, an operator may set read_only or offline_mode.
  const mustBeWritable = isLeading(state) && state.transfer === null && !state.readOnly &&
    !state.paused;
  if (mustBeWritable && view.health === "alive" && !view.writable) {
    return { name: "server_closed" };
  }
  if (state.stage === "interim" && view.writable) return { name: "server_open" };
  return null;
}

/** Handles the result of a promotion, a demotion or a change of the semi-sync wait count. */
export function leaderOperation(config: Config, state: Leader, event: OperationDone): Step {
  if (event.op === state.promoteOp && state.stage === "promoting") {
    if (event.kind === "promoted") {
      const durable = withUnmarked(config, state.durable, event.unmarked);
      return promoted(config, { ...state, durable }, event.at);
    }
    const why = { name: "promotion_failed", cause: failureOf(event) } as const;
    const [answered, answers] = finishRequest(state, { kind: "campaign", refused: why });
    const [next, effects] = resign(config, answered, { at: event.at, why });
    return [next, [...effects, ...answers]];
  }
  if (event.op === state.transfer?.demoteOp) return transferDemoted(config, state, event);
  if (event.op !== state.change?.op) return [state, []];
  const { stage } = state.change;
  if (stage === "lowering" || stage === "raising") {
    return (isPair(state.durable.membership) ? onPairStep : onReductionStep)(config, state, event);
  }
  return state.change.access === undefined
    ? changeWaitCountSet(config, state, event)
    : onReadOnlySet(config, state, event);
}

function promoted(config: Config, promoting: Leader, at: Millis): Step {
  // The marker was acknowledged, so enough replicas are connected, whatever their last replies say.
  const state: Leader = { ...promoting, noReplicasSince: null };
  const reason = readOnlyBy(config, state);
  return reason === null ? becomePrimary(config, state, at) : interim(config, state, at, reason);
}

function becomePrimary(config: Config, state: Leader, at: Millis): Step {
  const writable = !state.readOnly;
  const server = { ...state.server, superWritable: writable, writable };
  const { promotingTerm: _, ...rest } = state.durable;
  const durable = { ...rest, resumable: { term: rest.term, attempts: 0 } };
  const next: Leader = { ...state, stage: "leading", server, durable };
  const tookMs = Math.round(at - state.since);
  const access = writable ? "writable" : "read-only";
  const message = `leading term ${state.durable.term}, ${access} ${tookMs} ms after the election`;
  const [answered, standAnswers] = finishRequest(next, { kind: "campaign", refused: null });
  const refused = { name: "elected_again" } as const;
  const [after, more] = finishRequest(answered, { kind: "disable", refused });
  const answers = [...standAnswers, ...more];
  return [after, [
    ...heartbeats(config, next, at),
    { kind: "log", message },
    // During a pause, a restarted agent must resume every promotion that was reported as complete.
    ...state.paused
      ? [persisting(durable), ...answers]
      : [...answers, persistingInBackground(durable)],
  ]];
}
