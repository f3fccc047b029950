/**
 * The first term of an adopted cluster. The primary is already writable, so its agent becomes the
 * leader without an election, which would stop the receivers. No other node can lead that term: the
 * member list names the primary, and the others do not campaign until they have heard from it.
 */
import type { Heartbeat } from "../model/message.ts";
import type { Follower, Leader } from "../model/state.ts";
import type { Config, Durable, Membership, Millis, NodeId } from "../model/types.ts";
import { commonOf, initialLeaderFields, persisting, type Step } from "../roles/common.ts";
import { otherVoters } from "../model/quorum.ts";
import type { Reason } from "../model/reason.ts";
import { checkedBy } from "../data/diverged.ts";
import { heartbeats } from "../roles/leader_heartbeat.ts";

/** The term that an adopted primary leads. The primary commits this term's marker beforehand. */
export const ADOPTED_TERM = 1;

/** Why the adopted primary cannot begin its term, or null. */
export function adoptionRefusal(
  config: Config,
  { durable, server }: Follower,
  membership: Membership,
): Reason | null {
  if (durable.term >= ADOPTED_TERM) return { name: "term_passed", term: durable.term };
  const marked = config.positions.markerTerm(server.position, membership.cluster) === ADOPTED_TERM;
  return server.health === "alive" && server.writable && marked ? null : { name: "server_changed" };
}

/** Begins the first term. The agent has verified semi-sync, and the term marker was acknowledged. */
export function leadAdopted(config: Config, state: Follower, at: Millis): Step {
  const { position, origin } = state.server;
  const self = { term: ADOPTED_TERM, id: config.id };
  const durable: Durable = {
    ...state.durable,
    term: ADOPTED_TERM,
    votedFor: config.id,
    bootstrap: null,
    resumable: { term: ADOPTED_TERM, attempts: 0 },
    promised: position,
    lastLeader: self,
    checked: checkedBy(config, state.durable, { leader: { ...self, origin }, position }),
    uncertain: null,
    relayLog: null,
  };
  const leader: Leader = {
    ...commonOf(state),
    durable,
    leaderHeardAt: at,
    ...initialLeaderFields(config, at),
    stage: "leading",
    readOnly: false,
    votes: {},
    promoteOp: 0,
    base: { position, origin },
    // No voter starts its election timer before the first heartbeat, so the lease may run from now.
    acks: Object.fromEntries(otherVoters(durable.membership, config.id).map((id) => [id, at])),
  };
  return [leader, [
    persisting(durable),
    { kind: "resumeLeading", term: ADOPTED_TERM },
    ...heartbeats(config, leader, at),
    { kind: "log", message: `Adopted the running primary: leading term ${ADOPTED_TERM}` },
  ]];
}

/** Whether the heartbeat belongs to the term that began without an election. */
export function isAdoptedTerm({ membership, term }: Heartbeat, from: NodeId): boolean {
  return term === ADOPTED_TERM && membership.adoptedPrimary === from;
}
