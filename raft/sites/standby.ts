/**
 * The rules of a standby: a read-only cluster whose leader replicates from an outside source, its
 * upstream. The applier of that channel commits like a client, so elections and rewinds are unchanged.
 *
 * A primary sends a transaction before it is acknowledged, and may rewind it later. A standby of
 * another cluster therefore applies only what that cluster's leader reports as committed.
 */
import { isLeading, type State } from "../model/state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Position,
  type Upstream,
} from "../model/types.ts";

type PositionConfig = Pick<Config, "positions">;

/** Null unless the cluster is a standby. */
export function upstreamOf({ membership }: Pick<Durable, "membership">): Upstream | null {
  return membership?.access?.upstream ?? null;
}

/**
 * The upstream from which this node replicates now, or null. The channel starts after the term marker,
 * and ends before a switchover reads the final GTID set.
 */
export function activeUpstream(state: State): Upstream | null {
  const leads = isLeading(state) && state.transfer?.stage !== "demoting";
  return leads ? upstreamOf(state.durable) : null;
}

/** The applier stops before the first transaction of a set, or after its last one. */
export type ApplyLimit = { readonly before: Position } | { readonly after: Position };

/**
 * How far a stopped applier may run; null if it has nothing to apply. The limit is a transaction in
 * the relay log, so the applier never reaches one that arrives later.
 */
export function applyLimit(
  { positions }: PositionConfig,
  sets: Readonly<Record<"received" | "executed" | "committed", Position>>,
): ApplyLimit | null {
  const pending = positions.subtract(sets.received, sets.executed);
  const unconfirmed = positions.subtract(pending, sets.committed);
  if (positions.contains(unconfirmed, pending)) return null;
  return unconfirmed === EMPTY_POSITION ? { after: pending } : { before: unconfirmed };
}

/**
 * Applied transactions that the upstream has lost, in a forced failover or one without semi-sync.
 * `origins` are the server UUIDs of its recent primaries. The last is the current one, whose
 * `committed` may be older than what the standby has.
 */
export function lostUpstream(
  config: PositionConfig,
  executed: Position,
  { committed, origins }: { readonly committed: Position; readonly origins: readonly string[] },
): Position {
  const former = origins.filter((origin) => origin !== origins.at(-1));
  return permanentlyLost(config, executed, { logged: committed, origins: former });
}

/**
 * Transactions that the upstream's server lacks permanently: those of its own UUID, which it will use
 * again, and those of the former primaries of its cluster.
 */
export function permanentlyLost(
  { positions }: PositionConfig,
  had: Position,
  { logged, origins }: { readonly logged: Position; readonly origins: readonly string[] },
): Position {
  const extra = positions.subtract(had, logged);
  return origins.reduce<Position>(
    (lost, origin) => positions.union(lost, positions.ofOrigin(extra, origin)),
    EMPTY_POSITION,
  );
}
