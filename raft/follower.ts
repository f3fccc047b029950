/** A node that neither leads nor stands, and what makes it stand. */
import type { TransferGrant } from "./message.ts";
import type { Ballot, Follower } from "./state.ts";
import type { Config, Millis, NodeId } from "./types.ts";
import { campaign } from "./candidate.ts";
import { silence, startBallot, type Step, verdict } from "./common.ts";
import { binding } from "./held.ts";
import { ineligibleReason } from "./eligibility.ts";
import { policyField } from "./priority.ts";
import type { Reason } from "./reason.ts";
import { reportedIneligibility } from "./reason_messages.ts";
import { retryTimer, successionMaxMs } from "./timing.ts";

/** The timer ran out, or the leader's process is gone: stand, or say why not. */
export function followerTick(config: Config, state: Follower, at: Millis): Step {
  if (at < state.electionAt || state.ballot !== null) return [state, []];
  // A leader that was silent for so long is none, also for a node that may not stand itself.
  return campaign(config, { ...state, leader: null }, { at, ask: true });
}

/** The leader's agent refuses connections: no heartbeat will come, so the timer is cut short. */
export function onLeaderGone(config: Config, state: Follower, at: Millis): Step {
  if (state.leader === null || silence(state, at) < config.heartbeatMs) return [state, []];
  const [seed, soon] = retryTimer(config, state, at);
  const electionAt = Math.min(state.electionAt, at + (soon - at) / 2);
  return [{ ...state, seed, electionAt }, []];
}

/** A leader of this term gave up for good: forget it, freeze, and tell what this node holds. */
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
  // Not before the other one must have named its successor: who stands meanwhile, and wins, does not
  // know whether the virtual address is free, and waits for its lease.
  const [seed, electionAt] = retryTimer(config, state, at + successionMaxMs(config));
  const silent: Follower = { ...state, seed, electionAt, leader: null };
  const { unapplied, trouble } = state.server;
  if (state.frozen !== null || config.witness) {
    const held = binding(config, state, state.frozen?.held ?? state.durable.promised);
    const unfit = reportedIneligibility(ineligibleReason(config, state));
    const said = { term, held, unapplied, trouble, ...policyField(config), ...unfit };
    const message = { kind: "resignReply", ...said } as const;
    return [silent, [{ kind: "reply", request, message }]];
  }
  if (state.ballot !== null) {
    const message = {
      kind: "resignReply",
      term,
      held: state.server.held,
      unapplied,
      trouble,
      ...policyField(config),
      ...reportedIneligibility({ name: "vote_pending" }),
    } as const;
    return [silent, [{ kind: "reply", request, message }]];
  }
  const ballot: Ballot = { op: 0, request, asked: { kind: "resign", term }, next: null };
  const [next, effects] = startBallot(config, silent, { ballot, at, persist: false });
  return [{ ...next, electionAt } as Follower, effects];
}

/**
 * The resigned leader names this node as its successor. Only the leader that this node follows may,
 * and only for the very next term; it waives the timer and the pre-vote, never a vote.
 */
export function onTransferGrant(
  config: Config,
  state: Follower,
  asked: {
    readonly consent: TransferGrant;
    readonly from: NodeId;
    readonly request: number | null;
    readonly at: Millis;
  },
): Step {
  const { consent, from, request, at } = asked;
  const { durable } = state;
  const followed = durable.lastLeader?.id === from && durable.lastLeader.term === consent.term;
  const because: Reason | null = durable.term !== consent.term
    ? { name: "consent_outdated", term: durable.term, consentTerm: consent.term }
    : followed
    ? null
    : { name: "not_following", node: from, term: consent.term };
  const replied = request === null
    ? []
    : [{ kind: "reply", request, message: verdict(state, because) } as const];
  if (because !== null || state.ballot !== null) return [state, replied];
  const freed: Follower = { ...state, leader: null };
  const [next, effects] = campaign(config, freed, {
    at,
    ask: false,
    until: consent.until,
    released: consent.released,
    consented: true,
    votes: consent.vote === null ? {} : { [from]: consent.vote },
  });
  return [next, [...replied, ...effects]];
}
