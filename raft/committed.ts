/**
 * The leader's record of what it committed. Voters that were reverted to a snapshot do not know that they
 * acknowledged more, and would elect a leader without those writes. The last leader's agent does know, also
 * while its server is down, so a candidate must contain its record.
 */
import type { PreVoteReply } from "./message.ts";
import type { Candidate, Leader, State } from "./state.ts";
import type { Config, Durable, Membership, NodeId, Position, ServerView } from "./types.ts";
import { EMPTY_POSITION } from "./types.ts";
import { otherVoters, quorum } from "./quorum.ts";
import { hasMarker } from "./stage.ts";

type Judge = Pick<Config, "positions">;

/** A record, and the member list under which it is judged. */
interface Recorded {
  readonly committed?: Position;
  readonly membership: Membership | null;
}

/** The leader's durable state with this view in its record. The agent writes it in the background. */
export function withCommitted(state: Leader, view: ServerView): Durable {
  const { durable } = state;
  const k = durable.membership === null ? 0 : quorum(durable.membership).k;
  // Without semi-sync, a commit may be on no other server, and a failover may lose it.
  const verified = k > 0 && (view.waitsFor ?? 0) >= k && hasMarker(state);
  if (!verified || view.held === durable.committed) return durable;
  return { ...durable, committed: view.held };
}

/** The record, unless a forced failover gave it up. */
function inForce({ positions }: Judge, { committed, membership }: Recorded): Position {
  if (committed === undefined || membership === null) return EMPTY_POSITION;
  const term = positions.markerTerm(committed, membership.cluster);
  return term > (membership.override?.term ?? 0) ? committed : EMPTY_POSITION;
}

/** What `held` lacks of a record. Data of a later term is judged by the record of that term. */
export function committedLacking(config: Judge, record: Recorded, held: Position): Position {
  const { markerTerm, subtract } = config.positions;
  const committed = inForce(config, record);
  if (committed === EMPTY_POSITION) return committed;
  const cluster = record.membership?.cluster ?? "";
  const later = markerTerm(held, cluster) > markerTerm(committed, cluster);
  return later ? EMPTY_POSITION : subtract(committed, held);
}

/** A candidate keeps a record that it lacks, so that it still counts when the sender stops answering. */
export function withRecordOf(config: Judge, durable: Durable, committed: Position): Durable {
  const covers = config.positions.contains(committed, inForce(config, durable));
  return covers && committed !== durable.committed ? { ...durable, committed } : durable;
}

/** What a voter adds to its answer to a pre-vote. */
export function committedField(state: State): Pick<PreVoteReply, "committed" | "restarted"> {
  const { committed } = state.durable;
  return {
    ...committed === undefined ? {} : { committed },
    ...hasRestarted(state) ? { restarted: true } : {},
  };
}

/** It has had a leader, but none since its agent started, so its state may be that of a snapshot. */
export function hasRestarted({ leaderHeardAt, durable }: State): boolean {
  return leaderHeardAt === null && (durable.lastLeader !== null || durable.checked.length > 0);
}

/**
 * The voters whose record a candidate still waits for. After a revert, its own idea of the last leader may be
 * outdated, so it waits for all of them.
 */
export function recordsAwaited(config: Config, state: Candidate): readonly NodeId[] {
  if (!state.afterRestart) return [];
  const others = otherVoters(state.durable.membership, config.id);
  return others.filter((id) => !state.answered.includes(id));
}

/** The part of `extra`, which the present leader lacks, that clients saw committed on this server. */
export function acknowledgedPart(config: Judge, durable: Durable, extra: Position): Position {
  if (durable.committed === undefined) return EMPTY_POSITION;
  const { subtract } = config.positions;
  return subtract(extra, subtract(extra, durable.committed));
}
