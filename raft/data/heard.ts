/**
 * The heard record: what a member knows of the leader's commits from its heartbeats. The leader's own
 * record (committed.ts) is lost if its host returns to a snapshot, and a witness has no data to compare.
 */
import type { Absence, Heartbeat } from "../model/message.ts";
import type { Follower, Leader } from "../model/state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Millis,
  type Position,
} from "../model/types.ts";
import { hasAnswered } from "../roles/peer_status.ts";
import { committedLacking, inForce, type Recorded } from "./committed.ts";

type PositionConfig = Pick<Config, "positions">;

/**
 * The heartbeat's `record` field: the leader's own commits in this term. It includes the term markers,
 * because they tell whether a later promotion or a forced failover has replaced the record.
 */
export function recordField(
  { positions }: PositionConfig,
  { base, durable }: Leader,
  committed = durable.committed ?? EMPTY_POSITION,
): Pick<Heartbeat, "record"> {
  const { markerTerm, ofOrigin, subtract, union, withoutOrigin } = positions;
  const { membership, term } = durable;
  if (membership === null || markerTerm(committed, membership.cluster) !== term) return {};
  const since = subtract(committed, base.position);
  const own = subtract(since, withoutOrigin(since, base.origin, membership.cluster));
  const record = union(own, ofOrigin(base.position, membership.cluster));
  return markerTerm(record, membership.cluster) === term ? { record } : {};
}

/** Adds the members that have stopped answering, and drops those that have seen their absence. */
export function absencesOf(config: Config, state: Leader, at: Millis): readonly Absence[] {
  const { replies, absences, server, wallClockOffset, durable: { membership } } = state;
  return (membership?.members ?? []).flatMap(({ id, kind }) => {
    const known = absences.find((absence) => absence.id === id);
    const { sentAt = -Infinity, refused = null, position = EMPTY_POSITION } = replies[id] ?? {};
    const hasJudged = refused === null && position !== EMPTY_POSITION;
    if (known && (!hasJudged || sentAt + wallClockOffset <= known.since)) return known;
    if (id === config.id || kind === "witness" || hasAnswered(config, state, { id, at })) return [];
    // An absence takes the server's position. After a restart of the agent, the stored commit record
    // may be older than what the member has heard, and the member would take that for a revert.
    const { record } = recordField(config, state, server.position);
    return record === undefined ? [] : { id, since: at + wallClockOffset, record };
  });
}

/** This node's absence in the heartbeat, unless it has seen that or a later one. */
export function newAbsence(
  { id }: Config,
  { absentSince = 0 }: Durable,
  { absences = [] }: Heartbeat,
): Absence | undefined {
  return absences.find((absence) => absence.id === id && absence.since > absentSince);
}

/**
 * Adds a heartbeat's record, which no message waits for. A server that cannot follow this leader keeps
 * the earlier record, which tells whether clients saw its extra transactions committed.
 */
export function withHeard(config: Config, state: Follower, heartbeat: Heartbeat): Follower {
  const { record, term, membership: { cluster } } = heartbeat;
  const { durable, invalid, server } = state;
  // An absence can be judged only with the server's position.
  if (!config.witness && server.position === EMPTY_POSITION) return state;
  const { heard: before = EMPTY_POSITION } = durable;
  const isSameTerm = config.positions.markerTerm(before, cluster) === term;
  // A new term resets the time of the last absence, because it came from another leader's clock.
  const known = isSameTerm || !durable.absentSince ? durable : { ...durable, absentSince: 0 };
  const absence = newAbsence(config, known, heartbeat);
  const seen = absence === undefined ? known : { ...known, absentSince: absence.since };
  const follows = config.witness || invalid === null && durable.lastLeader?.term === term;
  if (record === undefined || !follows) return { ...state, durable: seen };
  const heard = isSameTerm ? config.positions.union(before, record) : record;
  return { ...state, durable: heard === before ? seen : { ...seen, heard } };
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
