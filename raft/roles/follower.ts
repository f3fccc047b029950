/** The follower role, and the events that make a follower start an election. */
import type { TransferGrant } from "../model/message.ts";
import type { Ballot, Follower } from "../model/state.ts";
import type { Config, Millis, NodeId, Position } from "../model/types.ts";
import { campaign } from "./candidate.ts";
import {
  failureOf,
  refuseVote,
  silence,
  startBallot,
  type Step,
  verdict,
  withWhy,
} from "./common.ts";
import { requiredOfCandidate } from "../data/held.ts";
import { revertNotices } from "../data/reverted.ts";
import { invitations } from "../membership/readmission.ts";
import { isUnrewound } from "../switchover/downtime.ts";
import { ineligibleReason } from "../election/eligibility.ts";
import { lagField, type Policy, policyField } from "../election/priority.ts";
import type { Reason } from "../model/reason.ts";
import { reportedIneligibility } from "../model/reason_messages.ts";
import { electionTimer, retryTimer, successionMaxMs } from "../model/timing.ts";
import { primaryStillRuns } from "../election/vote.ts";
import type { Effect } from "../model/effect.ts";
import type { OperationDone } from "../model/event.ts";
import { checkAgainstLeader } from "./heartbeat.ts";
import { isReceiverStopped } from "../data/uncertain.ts";
import { decideVote } from "./voting.ts";

/** Starts an election when the election timer has expired. */
export function followerTick(config: Config, state: Follower, at: Millis): Step {
  if (at < state.electionAt || state.ballot !== null) return [state, []];
  // A late timer means that this process was suspended, and has not read the latest heartbeats.
  const suspended = state.leader !== null && at - state.electionAt > config.requestMs;
  const awaitsLeaderUntil = suspended ? Infinity : state.awaitsLeaderUntil;
  // Forget the leader, even if this node cannot campaign.
  const leaderless = { ...state, leader: null, awaitsLeaderUntil };
  const [next, effects] = campaign(config, leaderless, { at, ask: true });
  const notices = state.paused ? revertNotices(config, state) : [];
  return [next, [...effects, ...notices, ...invitations(config, state)]];
}

/**
 * The leader's port refuses connections. If its server still replicates, the agent is probably being
 * restarted and gets more time. Otherwise no heartbeat will come, so the election timer is shortened.
 */
export function onLeaderGone(config: Config, state: Follower, at: Millis): Step {
  const sinceHeartbeatMs = silence(state, at);
  if (state.leader === null || sinceHeartbeatMs < config.heartbeatMs) return [state, []];
  if (primaryStillRuns(state.leader, state.server)) {
    if (sinceHeartbeatMs > config.restartMs) return [state, []];
    const [seed, electionAt] = electionTimer(config, state, at);
    return [{ ...state, seed, electionAt }, []];
  }
  const [seed, soon] = retryTimer(config, state, at);
  const electionAt = Math.min(state.electionAt, at + (soon - at) / 2);
  return [{ ...state, seed, electionAt }, []];
}

/** The leader has resigned: forget it, stop the receiver, and report the GTID set. */
export function onLeaderResigned(
  config: Config,
  state: Follower,
  asked: {
    readonly term: number;
    readonly request: number;
    readonly at: Millis;
  },
): Step {
  const { term, request, at } = asked;
  // Do not campaign until the leader has had time to name a successor. A node elected without a
  // transfer grant does not know that the virtual IP is free, and must wait for its lease to
  // expire.
  const [seed, electionAt] = retryTimer(config, state, at + successionMaxMs(config));
  const leaderless: Follower = { ...state, seed, electionAt, leader: null };
  const { healthWarning } = state.server;
  const lag = lagField(state.server);
  if (state.receiverStopped !== null || config.witness) {
    const position = requiredOfCandidate(
      config,
      state,
      state.receiverStopped?.position ?? state.durable.promised,
    );
    const ineligible = reportedIneligibility(ineligibleReason(config, state));
    const report = {
      term,
      position,
      ...lag,
      healthWarning,
      ...policyField(config, state.server),
      ...ineligible,
    };
    const message = { kind: "resignReply", ...report } as const;
    return [leaderless, [{ kind: "reply", request, message }]];
  }
  if (state.ballot !== null) {
    const message = {
      kind: "resignReply",
      term,
      position: state.server.position,
      ...lag,
      healthWarning,
      ...policyField(config, state.server),
      ...reportedIneligibility({ name: "vote_pending" }),
    } as const;
    return [leaderless, [{ kind: "reply", request, message }]];
  }
  const ballot: Ballot = { op: 0, request, asked: { kind: "resign", term }, next: null };
  const [next, effects] = startBallot(config, leaderless, { ballot, at, persist: false });
  return [{ ...next, electionAt } as Follower, effects];
}

/**
 * Handles a transfer grant (TimeoutNow in Raft). It is accepted only from the leader that this node
 * was checked against, and only for the next term. It skips the timer and the pre-vote, never the vote.
 */
export function onTransferGrant(
  config: Config,
  state: Follower,
  asked: {
    readonly grant: TransferGrant;
    readonly from: NodeId;
    readonly request: number | null;
    readonly at: Millis;
  },
): Step {
  const { grant, from, request, at } = asked;
  const reason = grantRefusal(config, state, grant, from);
  const replied = request === null
    ? []
    : [{ kind: "reply", request, message: verdict(state, reason) } as const];
  if (reason !== null || state.ballot !== null) return [state, replied];
  const freed: Follower = { ...state, leader: null };
  const [next, effects] = campaign(config, freed, {
    at,
    ask: false,
    until: grant.until,
    vipReleased: grant.vipReleased,
    transferGranted: true,
    votes: grant.vote === null ? {} : { [from]: grant.vote },
  });
  return [next, [...replied, ...effects]];
}

function grantRefusal(
  config: Config,
  state: Follower,
  grant: TransferGrant,
  from: NodeId,
): Reason | null {
  const { term, lastLeader } = state.durable;
  if (term !== grant.term) return { name: "consent_outdated", term, consentTerm: grant.term };
  const followed = lastLeader?.id === from && lastLeader.term === grant.term;
  if (followed || isUnrewound(config, state)) return null;
  return { name: "not_following", node: from, term: grant.term };
}

// Answers the requests that had to wait until the replication receiver was stopped.

/** Answers the waiting request after the receiver has stopped, or has failed to stop. */
export function onBallotReceiverStopped(
  config: Config,
  state: Follower,
  event: OperationDone,
): Step {
  const ballot = state.ballot;
  if (ballot === null || ballot.op !== event.op) return [state, []];
  const idle: Follower = { ...state, ballot: null };
  if (!isReceiverStopped(state, event)) {
    return refuseBallot(idle, ballot, { name: "freeze_failed", cause: failureOf(event) });
  }
  const receiverStopped = { position: event.position, incarnation: event.incarnation };
  const known: Follower = { ...idle, receiverStopped };
  if (ballot.asked.kind === "vote") {
    const { from, vote } = ballot.asked;
    const request = ballot.request ?? 0;
    return decideVote(config, known, { from, vote, request, at: event.at });
  }
  if (ballot.asked.kind === "follow") {
    const { heartbeat, from } = ballot.asked;
    return checkAgainstLeader(config, known, { heartbeat, from, request: null, at: event.at });
  }
  return answerResigned(config, known, ballot, event.at);
}

/**
 * Reports the GTID set to a resigned leader, then decides any vote request that arrived meanwhile.
 */
function answerResigned(
  config: Config,
  known: Follower,
  ballot: Ballot,
  at: Millis,
): Step {
  const reply = resignReply(known, ballot, {
    ...policyField(config, known.server),
    position: requiredOfCandidate(
      config,
      known,
      known.receiverStopped?.position ?? known.server.position,
    ),
    ineligible: ineligibleReason(config, known),
  });
  if (ballot.next === null) return [known, reply];
  const [after, effects] = decideVote(config, known, { ...ballot.next, at });
  return [after, [...reply, ...effects]];
}

function resignReply(
  state: Follower,
  ballot: Ballot,
  report: Policy & {
    readonly position: Position | undefined;
    readonly ineligible: Reason | null;
  },
): readonly Effect[] {
  if (ballot.asked.kind !== "resign" || ballot.request === null) return [];
  const { term } = ballot.asked;
  const { position = state.server.position, ineligible, ...preference } = report;
  const { healthWarning } = state.server;
  const waiting = {
    term,
    position,
    ...lagField(state.server),
    ...preference,
    healthWarning,
    ...reportedIneligibility(ineligible),
  };
  const message = { kind: "resignReply", ...waiting } as const;
  return [{ kind: "reply", request: ballot.request, message }];
}

/**
 * The receiver could not be stopped, so votes are refused and the node reports itself ineligible.
 */
function refuseBallot(
  state: Follower,
  ballot: Ballot,
  reason: Reason,
): Step {
  const effects: Effect[] = [
    ...resignReply(state, ballot, { position: undefined, ineligible: reason }),
  ];
  const { asked, request, next } = ballot;
  const first = asked.kind === "vote" && request !== null ? { vote: asked.vote, request } : null;
  for (const ask of [first, next]) {
    if (ask === null) continue;
    const refusal = { request: ask.request, term: ask.vote.term, refused: reason };
    effects.push(refuseVote(state, refusal));
  }
  // Each vote request restarts the timer at which a lost leader would be forgotten.
  const leader = state.leader?.term === state.durable.term ? state.leader : null;
  return [withWhy({ ...state, leader }, reason), effects];
}
