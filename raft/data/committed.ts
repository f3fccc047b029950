/**
 * The leader's record of its committed GTID set. Voters restored from a snapshot do not know that
 * they acknowledged later writes, and would elect a leader that lacks them. The last leader's agent
 * does know, even while its server is down, so a candidate must contain its record.
 */
import type { PreVoteReply } from "../model/message.ts";
import {
  type Candidate,
  gtidFault,
  hasMarker,
  isLeading,
  type Leader,
  type State,
} from "../model/state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  intersection,
  type Membership,
  type NodeId,
  type Position,
} from "../model/types.ts";
import { isLowered, otherVoters, waitCount } from "../model/quorum.ts";
import { replaces } from "../sites/seed.ts";
import type { ServerView } from "../model/server_view.ts";

type PositionConfig = Pick<Config, "positions">;

/** A commit record and the member list under which it is evaluated. */
export interface Recorded {
  readonly committed?: Position;
  readonly membership: Pick<Membership, "cluster" | "override"> | null;
}

/** Updates the leader's commit record from a poll. The agent persists it in the background. */
export function withCommitted(state: Leader, view: ServerView): Durable {
  const { durable } = state;
  // A channel of the operator may have received transactions that are not committed.
  if (!isLossless(durable, view) || !hasMarker(state) || view.unapplied > 0) return durable;
  const { asynchronousTerm, ...rest } = durable;
  const next = asynchronousTerm !== undefined && view.waitsFor ? rest : durable;
  return view.position === durable.committed ? next : { ...next, committed: view.position };
}

/** Whether every election sees what the server commits. With two voters, a failover may lose it. */
function isLossless(durable: Durable, { waitsFor = 0 }: ServerView): boolean {
  const k = waitCount(durable);
  return (k > 0 || isLowered(durable)) && waitsFor >= k;
}

/**
 * Records that the last primary can commit without acknowledgements, so that clients may have seen
 * any of its transactions committed. Unless an operator has allowed that, those commits must survive
 * the next election: they enter the commit record, which heartbeats then carry to the voters.
 */
export function withAsynchronous(config: Config, durable: Durable, view: ServerView): Durable {
  const { membership, lastLeader, asynchronousTerm } = durable;
  if (membership === null || lastLeader?.id !== config.id) return durable;
  // No replica could get what such a server has committed since its fault.
  if (gtidFault(durable) !== null) return durable;
  if (view.unacknowledged !== undefined && view.unapplied === 0) {
    return { ...durable, asynchronousTerm: lastLeader.term, committed: view.position };
  }
  const needed = Math.max(waitCount(durable), Number(isLowered(durable)));
  const isNew = view.writable && (view.waitsFor ?? Infinity) < needed &&
    asynchronousTerm !== lastLeader.term;
  return isNew ? { ...durable, asynchronousTerm: lastLeader.term } : durable;
}

/** Whether commits were not waiting when this node's leadership ended, and it has followed no one since. */
function wasAsynchronous({ asynchronousTerm, checked }: Durable): boolean {
  return asynchronousTerm !== undefined && asynchronousTerm === checked.at(-1)?.term;
}

/** What the primary has committed, and no failover rewinds. Null on any other node. */
export function committedPosition({ positions }: PositionConfig, state: State): Position | null {
  const { membership, term } = state.durable;
  if (!isLeading(state) || membership === null) return null;
  // The record does not advance without lossless semi-sync, as with two voters. Clients see those
  // commits anyway, although a failover may lose them.
  const recorded = isLossless(state.durable, state.server);
  const committed = recorded ? state.durable.committed ?? EMPTY_POSITION : state.server.position;
  // The record of an earlier term may include transactions that a forced failover discarded.
  return positions.markerTerm(committed, membership.cluster) < term ? null : committed;
}

/** The commit record, unless a forced failover has discarded it. */
export function inForce(
  { positions }: PositionConfig,
  { committed, membership }: Recorded,
): Position {
  if (committed === undefined || membership === null) return EMPTY_POSITION;
  const term = positions.markerTerm(committed, membership.cluster);
  return term > (membership.override?.term ?? 0) ? committed : EMPTY_POSITION;
}

/**
 * The recorded transactions that `position` lacks. Data from a later term is checked against that
 * term's record.
 */
export function committedLacking(
  config: PositionConfig,
  record: Recorded,
  position: Position,
): Position {
  const { markerTerm, subtract } = config.positions;
  const committed = inForce(config, record);
  if (committed === EMPTY_POSITION) return committed;
  const cluster = record.membership?.cluster ?? "";
  const later = markerTerm(position, cluster) > markerTerm(committed, cluster) ||
    replaces(config, cluster, { seeded: position, former: committed });
  return later ? EMPTY_POSITION : subtract(committed, position);
}

/** A node keeps a record that it does not satisfy, in case the sender becomes unreachable. */
export function withRecordOf(
  config: PositionConfig,
  durable: Durable,
  committed: Position,
): Durable {
  const covers = config.positions.contains(committed, inForce(config, durable));
  return covers && committed !== durable.committed ? { ...durable, committed } : durable;
}

/** The fields that a voter adds to its pre-vote reply. */
export function committedField(state: State): Pick<PreVoteReply, "committed" | "restarted"> {
  const { committed } = state.durable;
  return {
    ...committed === undefined ? {} : { committed },
    ...hasRestarted(state) ? { restarted: true } : {},
  };
}

/**
 * Whether the node knew a leader, but none since its agent started. Its state may then come from a
 * snapshot.
 */
export function hasRestarted({ leaderHeardAt, durable }: State): boolean {
  return leaderHeardAt === null && (durable.lastLeader !== null || durable.checked.length > 0);
}

/**
 * The voters whose commit record a candidate still waits for. After a snapshot restore its
 * knowledge of the last leader may be outdated, so it waits for all of them.
 */
export function recordsAwaited(config: Config, state: Candidate): readonly NodeId[] {
  if (!state.afterRestart) return [];
  const others = otherVoters(state.durable.membership, config.id);
  return others.filter((id) => !state.answered.includes(id) && !state.withoutState.includes(id));
}

/**
 * The part of `extra` (transactions that the leader lacks) that clients saw committed on this
 * server.
 */
export function acknowledgedPart(
  config: PositionConfig,
  durable: Durable,
  extra: Position,
): Position {
  if (wasAsynchronous(durable)) return extra;
  if (durable.committed === undefined) return EMPTY_POSITION;
  return intersection(config.positions, extra, durable.committed);
}
