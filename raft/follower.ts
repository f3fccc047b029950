/** The follower role, and the events that make a follower start an election. */
import type { TransferGrant } from "./message.ts";
import type { Ballot, Follower } from "./state.ts";
import type { Config, Millis, NodeId } from "./types.ts";
import { campaign } from "./candidate.ts";
import { silence, startBallot, type Step, verdict } from "./common.ts";
import { requiredOfCandidate } from "./held.ts";
import { ineligibleReason } from "./eligibility.ts";
import { lagField, policyField } from "./priority.ts";
import type { Reason } from "./reason.ts";
import { reportedIneligibility } from "./reason_messages.ts";
import { electionTimer, retryTimer, successionMaxMs } from "./timing.ts";
import { primaryStillRuns } from "./vote.ts";

/** Starts an election when the election timer has expired. */
export function followerTick(config: Config, state: Follower, at: Millis): Step {
  if (at < state.electionAt || state.ballot !== null) return [state, []];
  // A late timer means that this process was suspended, and has not read the latest heartbeats.
  const suspended = state.leader !== null && at - state.electionAt > config.requestMs;
  const awaitsLeaderUntil = suspended ? Infinity : state.awaitsLeaderUntil;
  // Forget the leader, even if this node cannot campaign.
  return campaign(config, { ...state, leader: null, awaitsLeaderUntil }, { at, ask: true });
}

/**
 * The leader's port refuses connections. If its server still replicates, the agent is probably being
 * restarted and gets more time. Otherwise no heartbeat will come, so the election timer is shortened.
 */
export function onLeaderGone(config: Config, state: Follower, at: Millis): Step {
  const silentMs = silence(state, at);
  if (state.leader === null || silentMs < config.heartbeatMs) return [state, []];
  if (primaryStillRuns(state.leader, state.server)) {
    if (silentMs > config.restartMs) return [state, []];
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
 * followed, and only for the next term. It skips the timer and the pre-vote, never the vote.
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
  const { durable } = state;
  const followed = durable.lastLeader?.id === from && durable.lastLeader.term === grant.term;
  const because: Reason | null = durable.term !== grant.term
    ? { name: "consent_outdated", term: durable.term, consentTerm: grant.term }
    : followed
    ? null
    : { name: "not_following", node: from, term: grant.term };
  const replied = request === null
    ? []
    : [{ kind: "reply", request, message: verdict(state, because) } as const];
  if (because !== null || state.ballot !== null) return [state, replied];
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
