/** Determines which member could replicate from which: a source cannot send purged binary logs. */
import type { Leader } from "./state.ts";
import { type Config, EMPTY_POSITION, type Millis, type NodeId, type Position } from "./types.ts";
import { hasAnswered, unreplicableSet } from "./peer_status.ts";
import { ackers, quorum } from "./quorum.ts";

/** A replica that could not follow a possible primary. */
export interface Gap {
  readonly source: NodeId;
  readonly missing: Position;
}

/** The first eligible member from which `id` could not replicate, or null. */
export function gapToOthers({ positions }: Config, state: Leader, id: NodeId): Gap | null {
  const { membership } = state.durable;
  const replica = state.replies[id];
  // A replica with errant transactions has more than it reports.
  if (membership === null || replica === undefined || replica.errant) return null;
  for (const { id: source } of ackers(membership)) {
    const { purged, ineligible, position } = state.replies[source] ?? {};
    if (source === id || purged === undefined || position === undefined || ineligible !== null) {
      continue;
    }
    // Purged transactions outside `position` are errant, and no replica needs them.
    const needed = positions.subtract(purged, positions.subtract(purged, position));
    const missing = positions.subtract(needed, replica.position);
    if (missing !== EMPTY_POSITION) return { source, missing };
  }
  return null;
}

/**
 * Whether too few members can replicate from this leader, while enough could from another member
 * with the same data.
 */
export function otherCouldServe(config: Config, state: Leader, at: Millis): boolean {
  const { contains } = config.positions;
  const { membership } = state.durable;
  if (membership === null) return false;
  const { k } = quorum(membership);
  const others = ackers(membership).flatMap(({ id }) => {
    const reply = id === config.id ? undefined : state.replies[id];
    return reply !== undefined && hasAnswered(config, state, { id, at }) ? [{ ...reply, id }] : [];
  });
  const able = others.filter(({ id }) => unreplicableSet(config, state, id) === EMPTY_POSITION);
  if (able.length >= k) return false;
  return able.some(({ id, ineligible, position, purged }) => {
    if (ineligible !== null || purged === undefined || !contains(position, state.base.position)) {
      return false;
    }
    const replicas = others.filter((other) => other.id !== id && contains(other.position, purged));
    // This node would replicate from it too.
    return replicas.length + 1 >= k;
  });
}
