/**
 * The candidate role: request pre-votes, stop the receiver, persist the node's own vote, collect
 * votes.
 */
import type { Effect } from "../model/effect.ts";
import type { OperationDone } from "../model/event.ts";
import type { PreVoteReply, VoteReply } from "../model/message.ts";
import type { Candidate, Follower } from "../model/state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Membership,
  type Millis,
  type NodeId,
  type Position,
} from "../model/types.ts";
import {
  commonOf,
  failureOf,
  finishRequest,
  persisting,
  type Step,
  stopReceiver,
  toAll,
  toFollower,
  withTerm,
} from "./common.ts";
import { committedLacking, hasRestarted, recordsAwaited, withRecordOf } from "../data/committed.ts";
import { notOnServer } from "../data/evidence.ts";
import { heardLacking } from "../data/heard.ts";
import { withEvidence } from "../data/reverted.ts";
import { campaignRefusal } from "../election/eligibility.ts";
import { becomeLeader } from "./leader.ts";
import { pauseField, pauseRefusal } from "../maintenance/pause.ts";
import { policyField } from "../election/priority.ts";
import {
  coversReduction,
  memberOf,
  otherVoters,
  quorum,
  supersedes,
  votesNeeded,
} from "../model/quorum.ts";
import type { Reason } from "../model/reason.ts";
import { electionTimer, retryTimer, staggerMs } from "../model/timing.ts";
import { grantOf, isElected, requirementOf } from "../election/vote.ts";
import { isReceiverStopped } from "../data/uncertain.ts";
import { errantField, withErrant } from "../data/errant.ts";
import { lastChoiceFields } from "../switchover/interim.ts";
import { dataRefusal } from "../election/term_marker.ts";

export interface Campaign {
  readonly at: Millis;
  /**
   * Whether to request pre-votes first. False after a transfer grant, or if no leader can be
   * disrupted.
   */
  readonly ask: boolean;
  /** Request votes only after these transactions have been received. */
  readonly until?: Position;
  readonly vipReleased?: boolean;
  /** The leader named this node as its successor. */
  readonly transferGranted?: boolean;
  /** Votes that came with a transfer grant. They count once the candidate's own vote is on disk. */
  readonly votes?: Candidate["votes"];
}

/** Starts an election. If the node is ineligible, records the reason and restarts the timer. */
export function campaign(config: Config, state: Follower, how: Campaign): Step {
  const requested = how.transferGranted === true || state.pendingRequest?.kind === "campaign";
  const refused = campaignRefusal(config, state) ?? unconfirmedRevert(config, state) ??
    (requested ? null : pauseRefusal(config, state));
  const membership = state.durable.membership;
  if (refused !== null || membership === null) {
    const why = { name: "not_standing", cause: refused ?? { name: "no_cluster" } } as const;
    const [seed, electionAt] = electionTimer(config, state, how.at);
    const waiting: Follower = { ...state, seed, electionAt, why };
    return finishRequest(waiting, { kind: "campaign", refused: why });
  }
  const candidate: Candidate = {
    ...commonOf(state),
    role: "candidate",
    phase: "preVoting",
    term: state.durable.term + 1,
    stopOp: 0,
    unapplied: state.server.unapplied,
    willing: [],
    answered: [],
    withoutState: [],
    afterRestart: hasRestarted(state),
    records: [],
    votes: how.votes ?? {},
    transferGranted: how.transferGranted ?? false,
    giveUpAt: how.at +
      Math.min(config.electionMs / 2, Math.max(staggerMs(config) / 2, config.requestMs)),
    askedAt: how.at,
    vipReleased: how.vipReleased ?? false,
    why: null,
  };
  if (!how.ask || votesNeeded(membership) === 1) {
    return prepareVote(config, candidate, how.at, how.until ?? EMPTY_POSITION);
  }
  return [candidate, requestPreVotes(config, candidate, how.at)];
}

function unconfirmedRevert({ id }: Config, { evidence }: Follower): Reason | null {
  return evidence && { name: "committed_missing", self: id, transactions: evidence.set };
}

function requestPreVotes(config: Config, state: Candidate, at: Millis): readonly Effect[] {
  const { term, unapplied, server, durable: { membership, checked } } = state;
  if (membership === null) return [];
  return toAll(otherVoters(membership, config.id), {
    kind: "preVote",
    origin: server.origin,
    term,
    membership,
    position: latestPosition(config, state),
    ...errantField(server),
    unapplied,
    checked,
    ...policyField(config, state.server),
    ...pauseField(state, at),
  });
}

/** The receiver may have been stopped after the last poll. */
function latestPosition({ positions }: Config, { server, receiverStopped }: Candidate): Position {
  return positions.union(server.position, receiverStopped?.position ?? EMPTY_POSITION);
}

/**
 * Asks again if a voter that had still heard the leader is now a rival. Otherwise each would have
 * refused the other, and both would wait for their timeouts.
 */
export function onRivalRefused(
  config: Config,
  state: Candidate,
  from: NodeId,
  at: Millis,
): Step {
  const { phase, why } = state;
  const outdated = why?.name === "vote_refused" && why.node === from &&
    why.reason === "leader_alive";
  if (phase !== "preVoting" || !outdated) return [state, []];
  return [{ ...state, why: null }, requestPreVotes(config, state, at)];
}

/** Handles a pre-vote reply, and continues the election once a majority is willing to vote. */
export function preVoteAnswered(
  config: Config,
  state: Candidate,
  heard: { readonly from: NodeId; readonly reply: PreVoteReply; readonly at: Millis },
): Step {
  const { from, reply, at } = heard;
  const transactions = notOnServer(config, state, reply.evidence ?? EMPTY_POSITION);
  if (transactions !== EMPTY_POSITION) {
    const why = { name: "committed_missing", self: config.id, transactions } as const;
    return lose(config, withEvidence(state, transactions, at), { at, why });
  }
  if (state.phase !== "preVoting" || reply.term !== state.term) return [state, []];
  if (excludesSelf(config, state, reply.membership)) {
    return adoptNewerList(config, state, { from, membership: reply.membership, at });
  }
  if (reply.termOfVoter >= state.term) {
    return adoptLaterTerm(config, state, { ...heard, term: reply.termOfVoter });
  }
  if (reply.membership !== null && supersedes(reply.membership, state.durable.membership)) {
    return adoptNewerList(config, state, { from, membership: reply.membership, at });
  }
  const lacking = lacksRecord(config, state, heard);
  if (lacking !== null) return lacking;
  const withSender = (ids: readonly NodeId[]) => [...ids.filter((id) => id !== from), from];
  const asked: Candidate = {
    ...state,
    willing: reply.refused === null ? withSender(state.willing) : state.willing,
    answered: withSender(state.answered),
    afterRestart: state.afterRestart || reply.restarted === true,
    records: reply.heard === undefined ? state.records : [...state.records, { heard: reply.heard }],
    why: voteRefused(from, reply) ?? state.why,
  };
  return continuePreVote(config, asked, at);
}

/** A voter that has lost its state file has no records, so the candidate does not wait for them. */
export function onVoterWithoutState(
  config: Config,
  state: Candidate,
  from: NodeId,
  at: Millis,
): Step {
  if (state.phase !== "preVoting") return [state, []];
  return continuePreVote(config, { ...state, withoutState: [...state.withoutState, from] }, at);
}

function continuePreVote(config: Config, state: Candidate, at: Millis): Step {
  if (!hasPreVoteQuorum(config, state)) return [state, []];
  const waiting = awaitLeader(config, state, at);
  if (waiting !== null) return waiting;
  if (recordsAwaited(config, state).length === 0) return endPreVote(config, state, at);
  return [{ ...state, giveUpAt: state.askedAt + config.electionMs }, []];
}

/**
 * Continues to the vote, unless the candidate lacks commits that it or a voter has heard of.
 * Comparing positions in the vote is not enough, because a voter that went back in time no longer
 * has every write that it acknowledged.
 */
function endPreVote(config: Config, state: Candidate, at: Millis): Step {
  const { durable, records, server } = state;
  const all = withErrant(config, latestPosition(config, state), server.errants?.set);
  const known = { membership: durable.membership, members: [durable, ...records] };
  const transactions = heardLacking(config, known, all);
  if (transactions === EMPTY_POSITION) return prepareVote(config, state, at, EMPTY_POSITION);
  const why = { name: "committed_missing", self: config.id, transactions } as const;
  return lose(config, state, { at, why });
}

/**
 * When a network outage or a suspension ends, voters may hear each other before they hear the leader,
 * which no node could replace meanwhile. The first pre-vote quorum therefore starts a wait for one
 * heartbeat. Null if the election may proceed.
 */
function awaitLeader(config: Config, state: Candidate, at: Millis): Step | null {
  const { lastLeader } = state.durable;
  if (lastLeader === null || lastLeader.id === config.id) return null;
  if (at >= state.awaitsLeaderUntil || state.pendingRequest?.kind === "campaign") return null;
  // The leader's pending heartbeats must time out before it sends a new one.
  const until = Math.min(state.awaitsLeaderUntil, at + config.requestMs + config.heartbeatMs);
  const [seed, electionAt] = retryTimer(config, state, until);
  const waiting = { ...state, seed, awaitsLeaderUntil: until };
  return [toFollower(config, waiting, { at, electionAt, why: { name: "leader_awaited" } }), []];
}

/**
 * A candidate with a pre-vote quorum stays in that phase only to wait for missing commit records.
 */
export function hasPreVoteQuorum(
  { id }: Config,
  { willing, durable: { membership } }: Candidate,
): boolean {
  return membership !== null && willing.length + 1 >= votesNeeded(membership) &&
    coversReduction(membership.reduced, [id, ...willing]);
}

/** Ends the election if a voter's commit record has transactions that this server lacks. */
function lacksRecord(
  config: Config,
  state: Candidate,
  { reply: { committed }, at }: { readonly reply: PreVoteReply; readonly at: Millis },
): Step | null {
  if (committed === undefined) return null;
  const all = withErrant(config, latestPosition(config, state), state.server.errants?.set);
  const transactions = committedLacking(config, { ...state.durable, committed }, all);
  if (transactions === EMPTY_POSITION) return null;
  const durable = withRecordOf(config, state.durable, committed);
  const why = { name: "committed_missing", self: config.id, transactions } as const;
  const [after, effects] = lose(config, { ...state, durable }, { at, why });
  return [after, durable === state.durable ? effects : [persisting(durable), ...effects]];
}

function voteRefused(node: NodeId, reply: PreVoteReply | VoteReply): Reason | null {
  const { refused, refusedName = null } = reply;
  return refused === null
    ? null
    : { name: "vote_refused", node, cause: refused, reason: refusedName };
}

function prepareVote(
  config: Config,
  state: Candidate,
  at: Millis,
  until: Position,
): Step {
  if (
    state.receiverStopped !== null &&
    config.positions.contains(state.receiverStopped.position, until)
  ) {
    return vote(config, state, at);
  }
  const [receiverStopped, effects] = stopReceiver(state, until);
  const giveUpAt = at + config.electionMs;
  const stopping = {
    ...receiverStopped,
    phase: "stoppingReceiver",
    stopOp: receiverStopped.op,
    giveUpAt,
  } as const;
  if (Object.keys(state.votes).length === 0) return [stopping, effects];
  // Writes are down and the old leader has voted, so persist the vote while the receiver stops.
  const durable: Durable = { ...state.durable, term: state.term, votedFor: config.id };
  return [{ ...stopping, durable }, [...effects, persisting(durable)]];
}

/** After the receiver has stopped, persists the node's own vote and requests the others. */
export function onCandidateReceiverStopped(
  config: Config,
  state: Candidate,
  event: OperationDone,
): Step {
  if (state.phase !== "stoppingReceiver" || event.op !== state.stopOp) return [state, []];
  if (!isReceiverStopped(state, event)) {
    const why = { name: "freeze_failed", cause: failureOf(event) } as const;
    return lose(config, state, { at: event.at, why });
  }
  const receiverStopped = { position: event.position, incarnation: event.incarnation };
  return vote(config, { ...state, receiverStopped }, event.at);
}

function vote(config: Config, state: Candidate, at: Millis): Step {
  const { durable } = state;
  const position = state.receiverStopped?.position ?? EMPTY_POSITION;
  const membership = durable.membership;
  const all = withErrant(config, position, state.server.errants?.set);
  if (membership === null || !config.positions.contains(all, durable.promised)) {
    const transactions = config.positions.subtract(durable.promised, position);
    return lose(config, state, { at, why: { name: "transactions_lost", transactions } });
  }
  const early = durable.term === state.term && durable.votedFor === config.id;
  const term = early ? durable.term : durable.term + 1;
  const voted = { ...durable, term, votedFor: config.id, promised: position };
  // The winner's lease starts now, and enough of it must remain for the first heartbeat.
  const giveUpAt = at + Math.min(config.electionMs, config.leaseMs * 2 / 3);
  const voting: Candidate = {
    ...state,
    durable: voted,
    phase: "voting",
    term,
    giveUpAt,
    askedAt: at,
  };
  const [after, effects] = tally(config, voting, at);
  // If the vote was persisted early, `promised` is persisted with the new leader's state.
  if (after.role === "leader") return [after, early ? effects : [persisting(voted), ...effects]];
  const message = {
    kind: "vote",
    term,
    membership,
    position,
    errant: state.server.errant,
    ...errantField(state.server),
    lastLeader: durable.lastLeader,
    checked: durable.checked,
    transferGranted: state.transferGranted,
    ...lastChoiceFields(state.server),
    source: config.source,
  } as const;
  return [after, [persisting(voted), ...toAll(otherVoters(membership, config.id), message)]];
}

/** Handles a vote reply. */
export function voteAnswered(
  config: Config,
  state: Candidate,
  heard: {
    readonly from: NodeId;
    readonly member: string;
    readonly reply: VoteReply;
    readonly at: Millis;
  },
): Step {
  const { from, member, reply, at } = heard;
  if (state.phase !== "voting" || reply.term !== state.term) return [state, []];
  if (reply.membership !== null && supersedes(reply.membership, state.durable.membership)) {
    return adoptNewerList(config, state, { from, membership: reply.membership, at });
  }
  if (reply.termOfVoter > state.term) {
    return adoptLaterTerm(config, state, { ...heard, term: reply.termOfVoter });
  }
  if (memberOf(state.durable.membership, from)?.member !== member) return [state, []];
  const votes = { ...state.votes, [from]: reply };
  const why = voteRefused(from, reply) ?? state.why;
  return tally(config, { ...state, votes, why }, at);
}

function tally(config: Config, state: Candidate, at: Millis): Step {
  const { durable, receiverStopped, server } = state;
  const { membership } = durable;
  if (membership === null) return [state, []];
  const position = receiverStopped?.position ?? EMPTY_POSITION;
  const candidate = { ...durable, id: config.id, position, ...errantField(server) };
  const granted = grantOf(config, membership.cluster, { candidate, voter: durable });
  const others = Object.entries(state.votes).flatMap(([id, { granted }]) =>
    granted === "no" ? [] : { id: id as NodeId, granted }
  );
  const elected = isElected(requirementOf(membership), { id: config.id, granted }, others);
  return elected ? becomeLeader(config, state, at) : [state, []];
}

/** Handles the timeout of the current phase. */
export function candidateTick(config: Config, state: Candidate, at: Millis): Step {
  if (at < state.giveUpAt) return [state, []];
  // Stop waiting for the commit records of unreachable voters.
  if (state.phase === "preVoting" && hasPreVoteQuorum(config, state)) {
    return endPreVote(config, state, at);
  }
  const isolated = state.phase === "preVoting" &&
    !hasPreVoteQuorum(config, { ...state, willing: state.answered });
  // Only once for each leader, because slow or lossy links would otherwise prevent every election.
  const first = isolated && state.awaitsLeaderUntil === -Infinity;
  const lost = first ? { ...state, awaitsLeaderUntil: Infinity } : state;
  const defersToLastLeader = state.defersToLastLeader || mayElectLastLeader(state);
  return lose(config, { ...lost, defersToLastLeader }, {
    at,
    why: state.why ?? missingVotesReason(config, state),
  });
}

/** Each vote restarts the voter's timer, so quick retries would keep the last leader from campaigning. */
function mayElectLastLeader({ votes, durable: { checked } }: Candidate): boolean {
  const last = checked.at(-1);
  return last !== undefined && votes[last.id] !== undefined &&
    Object.values(votes).some(({ granted }) => granted === "conditional");
}

function missingVotesReason(
  config: Config,
  { votes, willing, durable: { membership } }: Candidate,
): Reason {
  const others = otherVoters(membership, config.id);
  const conditional = others.filter((id) => votes[id]?.granted === "conditional");
  if (conditional.length > 0) return { name: "votes_conditional", nodes: conditional };
  const unreachable = others.filter((id) => votes[id] === undefined && !willing.includes(id));
  if (membership === null || unreachable.length === 0) return { name: "majority_silent" };
  const { reduced } = membership;
  const reachable = others.filter((id) => !unreachable.includes(id));
  if (reduced && !coversReduction(reduced, [config.id, ...reachable])) {
    return { name: "writes_elsewhere", node: reduced.leader };
  }
  const needed = votesNeeded(membership);
  return { name: "votes_missing", nodes: unreachable, needed, voters: quorum(membership).n };
}

/** Another node has a later term: adopt it and retry later. */
function adoptLaterTerm(
  config: Config,
  state: Candidate,
  heard: { readonly from: NodeId; readonly term: number; readonly at: Millis },
): Step {
  const why = { name: "later_term", node: heard.from, term: heard.term } as const;
  if (heard.term <= state.durable.term) return lose(config, state, { at: heard.at, why });
  const durable = { ...state.durable, term: heard.term, votedFor: null };
  // The candidate stops deferring to the last leader, because another node has already campaigned.
  // During a long wait, that node could raise the term again before each attempt of this one.
  const retrying = { ...state, durable, defersToLastLeader: false };
  const [after, effects] = lose(config, retrying, { at: heard.at, why });
  return [after, [persisting(durable), ...effects]];
}

/** Another node has a newer member list: adopt it and hold the next election under it. */
function adoptNewerList(
  config: Config,
  state: Candidate,
  heard: { readonly from: NodeId; readonly membership: Membership; readonly at: Millis },
): Step {
  const { from, membership, at } = heard;
  // Adopt the list's term too, so that the node does not follow a leader of an earlier term.
  const durable = { ...withTerm(state.durable, membership.term ?? 0), membership };
  const { epoch } = membership;
  const why = { name: "member_list_outdated", node: from, epoch } as const;
  const [after, effects] = lose(config, { ...state, durable }, { at, why });
  return [after, [persisting(durable), ...effects]];
}

/** Returns to the follower role with a short election timer. */
function lose(
  config: Config,
  state: Candidate,
  how: { readonly at: Millis; readonly why: Reason },
): Step {
  const [seed, retryAt] = retryTimer(config, state, how.at);
  const electionAt = isOutdone(config, state) ? retryAt + config.electionMs : retryAt;
  const why = { name: "not_elected", cause: how.why } as const;
  const next = toFollower(config, { ...state, seed }, { at: how.at, why, electionAt });
  return finishRequest(next, { kind: "campaign", refused: why });
}

/**
 * Whether a voter has transactions that this candidate lacks. If all votes are needed, only that
 * voter can win, and repeated elections by this node would keep it one term behind forever.
 */
function isOutdone(config: Config, state: Candidate): boolean {
  const cluster = state.durable.membership?.cluster ?? "";
  const candidate = state.receiverStopped?.position ?? EMPTY_POSITION;
  return Object.values(state.votes).some(({ granted, position: promised }) =>
    granted === "no" && dataRefusal(config, cluster, { candidate, promised }) !== null
  );
}

/** Abandons the election, and answers the operator if one requested it. */
export function yieldToRival(
  config: Config,
  state: Candidate,
  how: { readonly at: Millis; readonly why: Reason },
): readonly [Follower, readonly Effect[]] {
  return finishRequest(toFollower(config, state, how), { kind: "campaign", refused: how.why });
}

/**
 * Whether a newer list excludes this node. Adopting only the term would make it campaign among
 * nodes with the old list.
 */
function excludesSelf(
  { id }: Config,
  { durable }: Candidate,
  theirs: Membership | null,
): theirs is Membership {
  return theirs !== null && supersedes(theirs, durable.membership) &&
    memberOf(theirs, id) === undefined;
}
