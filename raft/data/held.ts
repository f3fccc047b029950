/**
 * Members that do not apply what they receive: delayed replicas, and replicas whose applier has
 * failed or is held by an operator. They vote but cannot lead. A write acknowledged only by such a
 * member would block a failover, so they acknowledge only while too few other replicas do.
 */
import type { Heartbeat, HeartbeatReply } from "../model/message.ts";
import { gtidFault, type Leader, type State } from "../model/state.ts";
import {
  type Config,
  EMPTY_POSITION,
  type Millis,
  type NodeId,
  type Position,
} from "../model/types.ts";
import { acknowledges, hasAnswered, pairMustWait } from "../roles/peer_status.ts";
import { isNeverWritable } from "../election/priority.ts";
import { ackers, otherVoters, quorum } from "../model/quorum.ts";
import type { ServerView } from "../model/server_view.ts";

/**
 * For this many election timeouts after an election, a reachable member counts as connected.
 * Otherwise a held replica would discard its relay log just because another replica is slow to
 * connect.
 */
const connectingElections = 4;

/** Whether this reason for ineligibility is that the member does not apply. */
export function isHeldName(name: string | undefined): boolean {
  return name === "replication_held" || name === "replica_delayed" || name === "applier_failed";
}

/** Whether replication on this server is held, delayed or stopped by an error. */
export function isHeld({ ineligible }: ServerView): boolean {
  return ineligible !== null && typeof ineligible !== "string" && isHeldName(ineligible.name);
}

/** The heartbeat field for held members. Omitted while every member is eligible. */
export function heldField(config: Config, state: Leader, at: Millis): Pick<Heartbeat, "forHeld"> {
  if (Object.values(state.replies).every(({ ineligible }) => ineligible === null)) return {};
  const spare = othersSuffice(config, state, at);
  const counted = otherVoters(state.durable.membership, config.id).filter((id) => {
    const reply = state.replies[id];
    return reply !== undefined && mayCount(reply);
  });
  return { forHeld: { spare, purged: state.server.purged, ...spare && { counted } } };
}

function mayCount(reply: HeartbeatReply): boolean {
  return reply.ineligible === null || isNeverWritable(reply);
}

function othersSuffice(config: Config, state: Leader, at: Millis): boolean {
  const { membership } = state.durable;
  const connecting = awaitsConnections(config, state, at);
  if (membership === null || (state.server.health === "blocked" && !connecting)) return false;
  // A membership change needs commits with a higher k, or without the leaving member.
  const changing = membership.members.some(({ kind }) => kind === "learner" || kind === "leaving");
  if (changing || membership.unsettled === true) return false;
  const others = ackers(membership).map(({ id }) => id)
    .filter((id) => id !== config.id && hasAnswered(config, state, { id, at }));
  // Only a caught-up member can replace a held member that is acknowledging.
  const replaces = others.some((id) => isHeldAndAcknowledges(state.replies[id]));
  const counts = (id: NodeId) => {
    const reply = state.replies[id];
    if (reply === undefined) return connecting;
    if (!mayCount(reply)) return false;
    return connecting || (acknowledges(config, state, id) && (reply.caughtUp || !replaces));
  };
  const needed = Math.max(quorum(membership).k, Number(pairMustWait(config, state)));
  return others.filter(counts).length >= needed;
}

/** The wait protects no relay log once every held member acknowledges, and would only stop writes. */
function awaitsConnections(config: Config, state: Leader, at: Millis): boolean {
  if (at - state.since >= connectingElections * config.electionMs) return false;
  const held = otherVoters(state.durable.membership, config.id)
    .filter((id) => isHeldName(state.replies[id]?.ineligibleName));
  return held.length === 0 || held.some((id) => !acknowledges(config, state, id));
}

function isHeldAndAcknowledges(reply: HeartbeatReply | undefined): boolean {
  return reply !== undefined && isHeldName(reply.ineligibleName) && reply.acknowledges;
}

/**
 * Whether this held member can stop acknowledging. A leader that does not know of the hold yet may
 * have counted this very member.
 */
export function isSpare({ id }: Config, state: State): boolean {
  const forHeld = state.role === "follower" ? state.leader?.forHeld : undefined;
  return forHeld?.spare === true && !forHeld.counted?.includes(id) && isHeld(state.server);
}

/** The receiver may acknowledge as soon as it is asked to, which is before any poll can show it. */
export function withoutStaleAcknowledged(state: State): State {
  if (state.server.acknowledged === undefined || !state.following?.acknowledge) return state;
  const { acknowledged: _, ...server } = state.server;
  return { ...state, server };
}

/**
 * The part of `position` that a candidate must contain. Transactions that a held member received
 * without acknowledging must not block an election: it cannot lead, so no other member could get
 * them. Transactions whose GTIDs the cluster has reused are not required either.
 */
export function requiredOfCandidate(
  { positions }: Config,
  { server, durable }: State,
  all: Position,
): Position {
  const fault = gtidFault(durable);
  const position = fault?.name === "gtids_reused"
    ? positions.subtract(all, fault.transactions)
    : all;
  if (server.acknowledged === undefined) return position;
  return positions.subtract(position, positions.subtract(position, server.acknowledged));
}

/**
 * Whether the unapplied relay log of a held replica may be deleted. Both cases need an elected leader whose
 * binary log has every transaction of it that counts.
 *
 * "diverged": it has transactions that the leader lacks, which no client saw committed and which must never be
 * applied. "needed": writes wait for this replica, or it `needsChange` to connect at all, and MySQL deletes
 * the relay log when the channel of a stopped applier changes.
 */
export function relayLogReplacement(
  { positions: { contains, subtract } }: Config,
  state: State,
  unapplied: Position,
  needsChange = false,
): "diverged" | "needed" | null {
  if (state.role !== "follower" || state.leader?.forHeld === undefined) return null;
  if (!isHeld(state.server)) return null;
  if (subtract(unapplied, state.leader.forHeld.purged) !== unapplied) return null;
  const { invalid, following, leader, durable } = state;
  if (invalid === null) {
    if (following?.source.id !== leader.id) return null;
    return following.acknowledge || needsChange ? "needed" : null;
  }
  // After a forced failover, the leader may lack transactions that clients saw committed.
  const forced = (durable.membership?.override?.term ?? 0) > (durable.lastLeader?.term ?? 0);
  const unappliedOnly = unapplied !== EMPTY_POSITION && contains(unapplied, invalid.set);
  return invalid.kind === "extra" && unappliedOnly && !forced ? "diverged" : null;
}

/**
 * Whether this poll shows that a held replica's relay log was deleted, which outdates the GTID set
 * of its stopped receiver. The previous poll tells whether it is held, because the deletion clears
 * the error of a failed applier.
 */
export function hasDeletedRelayLog({ positions }: Config, state: State, view: ServerView): boolean {
  if (!isHeld(state.server)) return false;
  // The poll that first showed the deletion may have followed one in which it was not held.
  const invalid = state.role === "follower" ? state.invalid : null;
  const extra = invalid?.kind === "extra" ? invalid.set : EMPTY_POSITION;
  return !positions.contains(view.position, positions.union(state.server.position, extra));
}
