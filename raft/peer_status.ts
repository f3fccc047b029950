/** What a leader knows of the others by their last answers. */
import type { Leader } from "./state.ts";
import type { Config, Membership, Millis, NodeId, Position } from "./types.ts";
import { isNewer, storedBy } from "./list_version.ts";
import type { Heartbeat } from "./message.ts";
import { isNeverWritable, preferred } from "./priority.ts";
import { ackers, otherVoters, votesNeeded } from "./quorum.ts";
import type { Reason } from "./reason.ts";
import { addressOf, EMPTY_POSITION } from "./types.ts";
import { withErrant } from "./errant.ts";

/** Has this node answered a heartbeat that was sent within the last lease? */
export function hasAnswered(
  config: Config,
  { acks }: Leader,
  who: { readonly id: NodeId; readonly at: Millis },
): boolean {
  return who.at - (acks[who.id] ?? -Infinity) <= config.leaseMs;
}

/** Is this list, or a newer one, on its disk, as far as this leader knows? */
export function hasStored(
  config: Config,
  { replies }: Leader,
  which: { readonly id: NodeId; readonly list: Membership },
): boolean {
  const { id, list } = which;
  return id === config.id || !isNewer(list, storedBy(replies[id]));
}

/** Did it replicate from this leader? A follower that has just connected is heard of a heartbeat later. */
export function replicates(config: Config, { replies }: Leader, id: NodeId): boolean {
  return replies[id]?.receivingFrom === addressOf(config.source);
}

/** What this member lacks and can never get from this leader, whose binary log does not have it. */
export function unreplicableSet(
  { positions }: Config,
  { server, replies }: Leader,
  id: NodeId,
): Position {
  const { held, errantSet } = replies[id] ?? {};
  if (held === undefined || positions.contains(held, server.purged)) return EMPTY_POSITION;
  const lacked = positions.subtract(server.purged, withErrant({ positions }, held, errantSet));
  // The member commits these itself, as empty transactions.
  return positions.subtract(lacked, server.errants?.skip ?? EMPTY_POSITION);
}

/** What this leader got besides its own writes and what it began with: nobody who has it too is apart. */
export function loadedBy({ positions }: Config, { server, base, durable }: Leader): Position {
  // Loaded data is in `purged`; empty transactions that stand for errant ones are only in `held`.
  const beyond = positions.subtract(positions.union(server.purged, server.held), base.position);
  return positions.withoutOrigin(beyond, base.origin, durable.membership?.cluster ?? "");
}

/** Did it replicate from this leader, told to acknowledge? A dead server stays told so. */
export function acknowledges(config: Config, state: Leader, id: NodeId): boolean {
  return replicates(config, state, id) && state.replies[id]?.acknowledges === true;
}

/** Who should stand before the others if this leader dies: of those that could lead, whom operators prefer. */
export function firstWord(
  config: Config,
  state: Leader,
  at: Millis,
): Pick<Heartbeat, "first"> {
  const { membership } = state.durable;
  if (membership === null) return {};
  const able = ackers(membership).flatMap(({ id }) => {
    const reply = state.replies[id];
    return reply?.unfit === null && hasAnswered(config, state, { id, at })
      ? [{ ...reply, id }]
      : [];
  });
  const first = preferred(able, config.zone);
  return first.length === 0 ? {} : { first };
}

/** Did it say that it never takes writes, by its configuration or as a delayed replica, and is healthy otherwise? */
export function isNeverPrimary({ replies }: Leader, id: NodeId): boolean {
  const reply = replies[id];
  return reply !== undefined && (isNeverWritable(reply) || reply.unfitName === "replica_delayed");
}

/**
 * Would too few vote for a successor? A voter that may have lost what it received is certain again only when it was in
 * step with a leader: without one nobody would ever be elected.
 */
export function votesLacking(config: Config, state: Leader, at: Millis): Reason | null {
  const { membership } = state.durable;
  if (membership === null) return null;
  const others = otherVoters(membership, config.id);
  const answering = others.filter((id) => hasAnswered(config, state, { id, at }));
  const uncertain = answering.filter((id) =>
    state.replies[id]?.unfitName === "transactions_uncertain"
  );
  const needed = votesNeeded(membership);
  if (answering.length === others.length) return null;
  if (answering.length - uncertain.length + 1 >= needed) return null;
  if (uncertain.length > 0) return { name: "votes_conditional", nodes: uncertain };
  const nodes = others.filter((id) => !answering.includes(id));
  return { name: "votes_missing", nodes, needed, voters: others.length + 1 };
}

/** Voters that replicate from this leader now, so that their acknowledgements count. */
export function connected(config: Config, state: Leader, at: Millis): readonly NodeId[] {
  const { membership } = state.durable;
  if (membership === null) return [];
  return ackers(membership).map(({ id }) => id).filter((id) =>
    acknowledges(config, state, id) && hasAnswered(config, state, { id, at })
  );
}

/** Has it read up to an end of this leader's log? */
export function isCaughtUp(
  config: Config,
  state: Leader,
  who: { readonly id: NodeId; readonly at: Millis },
): boolean {
  return state.replies[who.id]?.inStep === true && hasAnswered(config, state, who);
}
