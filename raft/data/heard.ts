/**
 * The heard record: what a member knows of the leader's commits from its heartbeats. The leader's own
 * record (committed.ts) is lost if its host returns to a snapshot, and a witness has no data to compare.
 */
import type { Heartbeat } from "../model/message.ts";
import type { Follower, Leader } from "../model/state.ts";
import { type Config, type Durable, EMPTY_POSITION, type Position } from "../model/types.ts";
import { committedLacking, inForce, type Recorded } from "./committed.ts";

type PositionConfig = Pick<Config, "positions">;

/**
 * The heartbeat's `record` field: the leader's own commits in this term. It includes the term markers,
 * because they tell whether a later promotion or a forced failover has replaced the record.
 */
export function recordField(
  { positions }: PositionConfig,
  { base, durable }: Leader,
): Pick<Heartbeat, "record"> {
  const { markerTerm, ofOrigin, subtract, union, withoutOrigin } = positions;
  const { committed = EMPTY_POSITION, membership, term } = durable;
  if (membership === null || markerTerm(committed, membership.cluster) !== term) return {};
  const since = subtract(committed, base.position);
  const own = subtract(since, withoutOrigin(since, base.origin, membership.cluster));
  const record = union(own, ofOrigin(base.position, membership.cluster));
  return markerTerm(record, membership.cluster) === term ? { record } : {};
}

/**
 * Adds a heartbeat's record to the heard record, which the agent stores in the background. A server that
 * cannot follow this leader keeps the earlier record, which tells whether clients saw its extra transactions committed.
 */
export function withHeard(config: Config, state: Follower, { record, term }: Heartbeat): Follower {
  const { durable, invalid } = state;
  const follows = config.witness || invalid === null && durable.lastLeader?.term === term;
  if (record === undefined || !follows) return state;
  const { heard: before = EMPTY_POSITION, membership } = durable;
  const isSameTerm = config.positions.markerTerm(before, membership?.cluster ?? "") === term;
  const heard = isSameTerm ? config.positions.union(before, record) : record;
  return heard === before ? state : { ...state, durable: { ...durable, heard } };
}

/** The heard record, unless a forced failover has discarded it. */
export function heardInForce(config: PositionConfig, { heard, membership }: Durable): Position {
  return heard === undefined ? EMPTY_POSITION : inForce(config, { committed: heard, membership });
}

/** The field of a pre-vote reply, an inventory or a status. */
export function heardField(config: PositionConfig, durable: Durable): Pick<Durable, "heard"> {
  const heard = heardInForce(config, durable);
  return heard === EMPTY_POSITION ? {} : { heard };
}

/** What `position` lacks of these members' heard records. */
export function heardLacking(
  config: PositionConfig,
  { membership, members }: Pick<Recorded, "membership"> & {
    readonly members: readonly Pick<Durable, "heard">[];
  },
  position: Position,
): Position {
  return members.map(({ heard: committed = EMPTY_POSITION }) =>
    committedLacking(config, { committed, membership }, position)
  ).reduce(config.positions.union, EMPTY_POSITION);
}
