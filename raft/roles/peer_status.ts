/** What a leader knows about the other members from their latest heartbeat replies. */
import type { Leader } from "../model/state.ts";
import {
  addressOf,
  type Config,
  EMPTY_POSITION,
  type Membership,
  type Millis,
  type NodeId,
  type Position,
} from "../model/types.ts";
import { ackers, isNewer, isPair, otherVoters, storedBy, votesNeeded } from "../model/quorum.ts";
import type { Heartbeat } from "../model/message.ts";
import { isNeverWritable, preferred } from "../election/priority.ts";
import type { Reason } from "../model/reason.ts";
import { withErrant } from "../data/errant.ts";

/** Whether the node answered a heartbeat that was sent within the lease period. */
export function hasAnswered(
  config: Config,
  { acks }: Leader,
  who: { readonly id: NodeId; readonly at: Millis },
): boolean {
  return who.at - (acks[who.id] ?? -Infinity) <= config.leaseMs;
}

/** Whether the node has reported that it stored this list or a newer one. */
export function hasStored(
  config: Config,
  { replies }: Leader,
  id: NodeId,
  list: Membership,
): boolean {
  return id === config.id || !isNewer(list, storedBy(replies[id]));
}

/** Whether the commits of this pair must wait, now or once the replica has caught up. */
export function pairMustWait(config: Config, state: Leader): boolean {
  const { membership } = state.durable;
  if (membership === null || !isPair(membership) || config.minAcknowledgements === 0) return false;
  // The replica of 0.9.0 would never acknowledge.
  const isOlder = (id: NodeId) =>
    hasStored(config, state, id, membership) && state.replies[id]?.inPair !== true;
  return !otherVoters(membership, config.id).some(isOlder);
}

/**
 * Whether the node replicates from this leader. A new connection is reported one heartbeat later.
 */
export function replicates(config: Config, { replies }: Leader, id: NodeId): boolean {
  return replies[id]?.receivingFrom === addressOf(config.source);
}

/**
 * Transactions that the member lacks and cannot get, because the primary's binary log lacks them.
 */
export function unreplicableSet(
  { positions }: Config,
  { server, replies }: Leader,
  id: NodeId,
): Position {
  const { position, errantSet } = replies[id] ?? {};
  if (position === undefined || positions.contains(position, server.purged)) return EMPTY_POSITION;
  const lacked = positions.subtract(server.purged, withErrant({ positions }, position, errantSet));
  // The member commits these itself, as empty transactions.
  return positions.subtract(lacked, server.errants?.skip ?? EMPTY_POSITION);
}

/**
 * Transactions that the primary gained since its election other than by its own writes. A replica
 * that has them has not diverged.
 */
export function loadedBy({ positions }: Config, { server, base, durable }: Leader): Position {
  // Loaded data is in `purged`; empty transactions that replace errant ones are only in `position`.
  const beyond = positions.subtract(positions.union(server.purged, server.position), base.position);
  return positions.withoutOrigin(beyond, base.origin, durable.membership?.cluster ?? "");
}

/**
 * Whether the node replicates from this leader with acknowledgements on. The setting alone is also
 * reported for a dead server.
 */
export function acknowledges(config: Config, state: Leader, id: NodeId): boolean {
  return replicates(config, state, id) && state.replies[id]?.acknowledges === true;
}

/** The eligible nodes that should campaign first if this leader fails, by priority and zone. */
export function firstField(
  config: Config,
  state: Leader,
  at: Millis,
): Pick<Heartbeat, "first"> {
  const { membership } = state.durable;
  if (membership === null) return {};
  const able = ackers(membership).flatMap(({ id }) => {
    const reply = state.replies[id];
    return reply?.ineligible === null && hasAnswered(config, state, { id, at })
      ? [{ ...reply, id }]
      : [];
  });
  const first = preferred(able, config.zone);
  return first.length === 0 ? {} : { first };
}

/**
 * Whether the node is healthy but never becomes the primary, by configuration or as a delayed
 * replica.
 */
export function isNeverPrimary({ replies }: Leader, id: NodeId): boolean {
  const reply = replies[id];
  return reply !== undefined &&
    (isNeverWritable(reply) || reply.ineligibleName === "replica_delayed");
}

/**
 * Why a successor could not get enough votes, or null. An uncertain voter becomes certain only by
 * catching up with a leader, so without one no election could ever succeed.
 */
export function votesLacking(config: Config, state: Leader, at: Millis): Reason | null {
  const { membership } = state.durable;
  if (membership === null) return null;
  const others = otherVoters(membership, config.id);
  const answering = others.filter((id) => hasAnswered(config, state, { id, at }));
  const uncertain = answering.filter((id) =>
    state.replies[id]?.ineligibleName === "transactions_uncertain"
  );
  const needed = votesNeeded(membership);
  if (answering.length === others.length) return null;
  if (answering.length - uncertain.length + 1 >= needed) return null;
  if (uncertain.length > 0) return { name: "votes_conditional", nodes: uncertain };
  const nodes = others.filter((id) => !answering.includes(id));
  return { name: "votes_missing", nodes, needed, voters: others.length + 1 };
}

/** Voters that currently replicate from this leader and acknowledge. */
export function connected(config: Config, state: Leader, at: Millis): readonly NodeId[] {
  const { membership } = state.durable;
  if (membership === null) return [];
  return ackers(membership).map(({ id }) => id).filter((id) =>
    acknowledges(config, state, id) && hasAnswered(config, state, { id, at })
  );
}

/** Whether the node has received the primary's binary log up to a recent end position. */
export function isCaughtUp(
  config: Config,
  state: Leader,
  who: { readonly id: NodeId; readonly at: Millis },
): boolean {
  return state.replies[who.id]?.caughtUp === true && hasAnswered(config, state, who);
}
