/** Standing for election: ask, freeze, write the own vote down, collect the others'. */
import type { Effect } from "./effect.ts";
import type { OperationDone } from "./event.ts";
import type { PreVoteReply, VoteReply } from "./message.ts";
import type { Candidate, Follower } from "./state.ts";
import type { Config, Durable, Membership, Millis, NodeId, Position } from "./types.ts";
import { EMPTY_POSITION } from "./types.ts";
import {
  commonOf,
  failureOf,
  finishRequest,
  freezeOwn,
  persisting,
  type Step,
  toAll,
  toFollower,
  withTerm,
} from "./common.ts";
import { committedLacking, hasRestarted, recordsAwaited, withRecordOf } from "./committed.ts";
import { campaignRefusal } from "./eligibility.ts";
import { becomeLeader } from "./leader.ts";
import { pauseField, pauseRefusal } from "./pause.ts";
import { policyField } from "./priority.ts";
import { memberOf, otherVoters, quorum, votesNeeded } from "./quorum.ts";
import type { Reason } from "./reason.ts";
import { electionTimer, retryTimer } from "./timing.ts";
import { dataRefusal } from "./vote.ts";
import { isFrozen } from "./restart.ts";
import { isNewer } from "./list_version.ts";
import { errantField, withErrant } from "./errant.ts";

export interface Campaign {
  readonly at: Millis;
  /** Ask for pre-votes first; false with a leader's consent, or when nothing can be disturbed. */
  readonly ask: boolean;
  /** Stand only once this is received. */
  readonly until?: Position;
  readonly released?: boolean;
  /** The leader named this node as its successor. */
  readonly consented?: boolean;
  /** Votes that came with a consent; they count once the candidate's own is on disk. */
  readonly votes?: Candidate["votes"];
}

/** Stands for election, or says why not and waits for another timer. */
export function campaign(config: Config, state: Follower, how: Campaign): Step {
  const sent = how.consented === true || state.wish?.kind === "stand";
  const refused = campaignRefusal(config, state) ?? (sent ? null : pauseRefusal(config, state));
  const membership = state.durable.membership;
  if (refused !== null || membership === null) {
    const why = { name: "not_standing", because: refused ?? { name: "no_cluster" } } as const;
    const [seed, electionAt] = electionTimer(config, state, how.at);
    const waiting: Follower = { ...state, seed, electionAt, why };
    return finishRequest(waiting, { kind: "stand", refused: why });
  }
  const candidate: Candidate = {
    ...commonOf(state),
    role: "candidate",
    phase: "asking",
    term: state.durable.term + 1,
    askOp: 0,
    unapplied: state.server.unapplied,
    willing: [],
    answered: [],
    afterRestart: hasRestarted(state),
    votes: how.votes ?? {},
    consented: how.consented ?? false,
    giveUpAt: how.at + config.electionMs / 2,
    askedAt: how.at,
    released: how.released ?? false,
    why: null,
  };
  if (!how.ask || votesNeeded(membership) === 1) {
    return freeze(config, candidate, { at: how.at, until: how.until ?? EMPTY_POSITION });
  }
  const message = {
    kind: "preVote",
    term: candidate.term,
    membership,
    held: state.server.held,
    ...errantField(state.server),
    unapplied: candidate.unapplied,
    checked: state.durable.checked,
    ...policyField(config),
    ...pauseField(state, how.at),
  } as const;
  return [candidate, toAll(otherVoters(membership, config.id), message)];
}

/** A pre-vote came back. A majority of willing voters: go on. */
export function preVoteAnswered(
  config: Config,
  state: Candidate,
  heard: { readonly from: NodeId; readonly reply: PreVoteReply; readonly at: Millis },
): Step {
  const { from, reply, at } = heard;
  if (state.phase !== "asking" || reply.term !== state.term) return [state, []];
  if (leavesOut(config, state, reply.membership)) {
    return relisted(config, state, { from, membership: reply.membership, at });
  }
  if (reply.termOfVoter >= state.term) {
    return outdated(config, state, { ...heard, term: reply.termOfVoter });
  }
  if (reply.membership !== null && newer(reply.membership, state.durable.membership)) {
    return relisted(config, state, { from, membership: reply.membership, at });
  }
  const lacking = lacksRecord(config, state, heard);
  if (lacking !== null) return lacking;
  const withIt = (ids: readonly NodeId[]) => [...ids.filter((id) => id !== from), from];
  const asked: Candidate = {
    ...state,
    willing: reply.refused === null ? withIt(state.willing) : state.willing,
    answered: withIt(state.answered),
    afterRestart: state.afterRestart || reply.restarted === true,
    why: voteRefused(from, reply) ?? state.why,
  };
  if (!hasPreVoteQuorum(asked)) return [asked, []];
  if (recordsAwaited(config, asked).length === 0) {
    return freeze(config, asked, { at, until: EMPTY_POSITION });
  }
  return [{ ...asked, giveUpAt: state.askedAt + config.electionMs }, []];
}

/** While it still asks, such a candidate only waits for the records of silent voters. */
export function hasPreVoteQuorum({ willing, durable: { membership } }: Candidate): boolean {
  return membership !== null && willing.length + 1 >= votesNeeded(membership);
}

/** Ends the round if a voter's record has commits that this server lacks. */
function lacksRecord(
  config: Config,
  state: Candidate,
  { reply: { committed }, at }: { readonly reply: PreVoteReply; readonly at: Millis },
): Step | null {
  if (committed === undefined) return null;
  const held = config.positions.union(state.server.held, state.frozen?.held ?? EMPTY_POSITION);
  const all = withErrant(config, held, state.server.errants?.set);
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
    : { name: "vote_refused", node, because: refused, reason: refusedName };
}

function freeze(
  config: Config,
  state: Candidate,
  how: { readonly at: Millis; readonly until: Position },
): Step {
  if (state.frozen !== null && config.positions.contains(state.frozen.held, how.until)) {
    return vote(config, state, how.at);
  }
  const [frozen, effects] = freezeOwn(state, how.until);
  const giveUpAt = how.at + config.electionMs;
  const freezing = { ...frozen, phase: "freezing", askOp: frozen.op, giveUpAt } as const;
  if (Object.keys(state.votes).length === 0) return [freezing, effects];
  // Clients wait, and the old leader has voted: the own vote is written while the receiver stops.
  const durable: Durable = { ...state.durable, term: state.term, votedFor: config.id };
  return [{ ...freezing, durable }, [...effects, persisting(durable)]];
}

/** The own server is frozen: the vote for itself is written down, then the others are asked. */
export function candidateFrozen(config: Config, state: Candidate, event: OperationDone): Step {
  if (state.phase !== "freezing" || event.op !== state.askOp) return [state, []];
  if (!isFrozen(state, event)) {
    const why = { name: "freeze_failed", because: failureOf(event) } as const;
    return lose(config, state, { at: event.at, why });
  }
  const frozen = { held: event.held, incarnation: event.incarnation };
  return vote(config, { ...state, frozen }, event.at);
}

function vote(config: Config, state: Candidate, at: Millis): Step {
  const { durable } = state;
  const held = state.frozen?.held ?? EMPTY_POSITION;
  const membership = durable.membership;
  const all = withErrant(config, held, state.server.errants?.set);
  if (membership === null || !config.positions.contains(all, durable.promised)) {
    const transactions = config.positions.subtract(durable.promised, held);
    return lose(config, state, { at, why: { name: "transactions_lost", transactions } });
  }
  const early = durable.term === state.term && durable.votedFor === config.id;
  const term = early ? durable.term : durable.term + 1;
  const voted = { ...durable, term, votedFor: config.id, promised: held };
  // The lease of a winner runs from here: what is left of it must be enough for a first round.
  const giveUpAt = at + Math.min(config.electionMs, config.leaseMs * 2 / 3);
  const standing: Candidate = {
    ...state,
    durable: voted,
    phase: "voting",
    term,
    giveUpAt,
    askedAt: at,
  };
  const [after, effects] = tally(config, standing, at);
  // What is promised with an early vote is written with the new leader's record.
  if (after.role === "leader") return [after, early ? effects : [persisting(voted), ...effects]];
  const message = {
    kind: "vote",
    term,
    membership,
    held,
    errant: state.server.errant,
    ...errantField(state.server),
    lastLeader: durable.lastLeader,
    checked: durable.checked,
    consented: state.consented,
    source: config.source,
  } as const;
  return [after, [persisting(voted), ...toAll(otherVoters(membership, config.id), message)]];
}

/** A vote came back. */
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
  if (reply.membership !== null && newer(reply.membership, state.durable.membership)) {
    return relisted(config, state, { from, membership: reply.membership, at });
  }
  if (reply.termOfVoter > state.term) {
    return outdated(config, state, { ...heard, term: reply.termOfVoter });
  }
  if (memberOf(state.durable.membership, from)?.member !== member) return [state, []];
  const votes = { ...state.votes, [from]: reply };
  const why = voteRefused(from, reply) ?? state.why;
  return tally(config, { ...state, votes, why }, at);
}

/**
 * Counts. A conditional grant (of a voter that may have lost received transactions, or every grant
 * when this node itself may have) counts only when all voters granted.
 */
function tally(config: Config, state: Candidate, at: Millis): Step {
  const membership = state.durable.membership;
  if (membership === null) return [state, []];
  const { n } = quorum(membership);
  const needed = votesNeeded(membership);
  const grants = Object.values(state.votes).filter((reply) => reply.granted !== "no");
  const full = grants.filter((reply) => reply.granted === "yes");
  const own = state.durable;
  const certain = own.uncertain === null || own.lastLeader?.id === config.id;
  const won = grants.length + 1 >= n || (certain && full.length + 1 >= needed);
  if (!won) return [state, []];
  return becomeLeader(config, state, at);
}

/** The round took too long. */
export function candidateTick(config: Config, state: Candidate, at: Millis): Step {
  if (at < state.giveUpAt) return [state, []];
  // The records of silent voters were waited for long enough.
  if (state.phase === "asking" && hasPreVoteQuorum(state)) {
    return freeze(config, state, { at, until: EMPTY_POSITION });
  }
  return lose(config, state, { at, why: state.why ?? tooFew(config, state) });
}

function tooFew(config: Config, { votes, willing, durable: { membership } }: Candidate): Reason {
  const others = otherVoters(membership, config.id);
  const conditional = others.filter((id) => votes[id]?.granted === "conditional");
  if (conditional.length > 0) return { name: "votes_conditional", nodes: conditional };
  const silent = others.filter((id) => votes[id] === undefined && !willing.includes(id));
  if (membership === null || silent.length === 0) return { name: "majority_silent" };
  const needed = votesNeeded(membership);
  return { name: "votes_missing", nodes: silent, needed, voters: quorum(membership).n };
}

/** Somebody is further: take over the term, and try again later. */
function outdated(
  config: Config,
  state: Candidate,
  heard: { readonly from: NodeId; readonly term: number; readonly at: Millis },
): Step {
  const why = { name: "later_term", node: heard.from, term: heard.term } as const;
  if (heard.term <= state.durable.term) return lose(config, state, { at: heard.at, why });
  const durable = { ...state.durable, term: heard.term, votedFor: null };
  const [after, effects] = lose(config, { ...state, durable }, { at: heard.at, why });
  return [after, [persisting(durable), ...effects]];
}

/** Somebody has a newer member list: it is taken over, and the next round is held under it. */
function relisted(
  config: Config,
  state: Candidate,
  heard: { readonly from: NodeId; readonly membership: Membership; readonly at: Millis },
): Step {
  const { from, membership, at } = heard;
  // Whoever knows a list of a term knows that term: nobody takes it for a leader's that is over.
  const durable = { ...withTerm(state.durable, membership.term ?? 0), membership };
  const { epoch } = membership;
  const why = { name: "member_list_outdated", node: from, epoch } as const;
  const [after, effects] = lose(config, { ...state, durable }, { at, why });
  return [after, [persisting(durable), ...effects]];
}

/** Back to following, with a short timer. */
function lose(
  config: Config,
  state: Candidate,
  how: { readonly at: Millis; readonly why: Reason },
): Step {
  const [seed, retryAt] = retryTimer(config, state, how.at);
  const electionAt = isOutdone(config, state) ? retryAt + config.electionMs : retryAt;
  const why = { name: "not_elected", because: how.why } as const;
  const next = toFollower(config, { ...state, seed }, { at: how.at, why, electionAt });
  return finishRequest(next, { kind: "stand", refused: why });
}

/**
 * A voter has what this candidate lacks. Where every vote is needed only that one can win, and rounds of
 * this node would keep it a term behind for ever.
 */
function isOutdone(config: Config, state: Candidate): boolean {
  const cluster = state.durable.membership?.cluster ?? "";
  const candidate = state.frozen?.held ?? EMPTY_POSITION;
  return Object.values(state.votes).some(({ granted, held: promised }) =>
    granted === "no" && dataRefusal(config, cluster, { candidate, promised }) !== null
  );
}

/** Leaves the campaign because somebody else is heard; the operator who asked for it is told. */
export function yieldToRival(
  config: Config,
  state: Candidate,
  how: { readonly at: Millis; readonly why: Reason },
): readonly [Follower, readonly Effect[]] {
  return finishRequest(toFollower(config, state, how), { kind: "stand", refused: how.why });
}

/** Its term alone would only make this node stand in a later one, among others that do not know the list. */
function leavesOut(
  { id }: Config,
  { durable }: Candidate,
  theirs: Membership | null,
): theirs is Membership {
  return theirs !== null && newer(theirs, durable.membership) &&
    memberOf(theirs, id) === undefined;
}

function newer(theirs: Membership, mine: Membership | null): boolean {
  return theirs.cluster === mine?.cluster && isNewer(theirs, mine);
}
