/**
 * Detection of diverged replicas. A replica whose agent is down during a failover keeps replicating
 * from the former primary. After that server is rewound and follows the new primary, it relays the
 * new term marker and later writes to a replica that still has the rewound transactions. The
 * replica then looks like the best candidate, and electing it would bring those transactions back
 * after later writes.
 */
import type { Reason } from "../model/reason.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Leadership,
  type Position,
} from "../model/types.ts";
import { withErrant } from "./errant.ts";
import { dataRefusal } from "../election/term_marker.ts";

type PositionConfig = Pick<Config, "positions">;

/** A node's GTID set and the leaders it was checked against. */
export interface ReplicaData extends Pick<Durable, "checked"> {
  readonly position: Position;
  readonly errantSet?: Position;
}

/** Number of leaders remembered, in addition to the leader of the server's term marker. */
const checkedMax = 8;

/**
 * Adds a leader. Many leaders may be elected and never promoted, so the leader of the marker in
 * `position` is always kept.
 */
export function checkedBy(
  { positions }: PositionConfig,
  { checked, membership }: Durable,
  { leader, position }: { readonly leader: Leadership; readonly position: Position },
): readonly Leadership[] {
  const marker = positions.markerTerm(position, membership?.cluster ?? "");
  const all = [...checked.filter(({ term }) => term < leader.term), leader];
  return all.filter(({ term }, index) => term === marker || index >= all.length - checkedMax);
}

/**
 * Whether the server received its term marker without its agent hearing from that term's leader.
 */
export function isUnchecked(
  { positions }: PositionConfig,
  cluster: string,
  { position, checked }: ReplicaData,
): boolean {
  return (checked.at(-1)?.term ?? 0) < positions.markerTerm(position, cluster);
}

/**
 * Transactions of former leaders that `replica` has, but that the leader of its term marker lacked at
 * its election. `reference` is a node that followed that leader. Errant transactions and those from
 * external servers are ignored.
 */
export function divergedPart(
  config: PositionConfig,
  cluster: string,
  { replica, reference }: { readonly replica: ReplicaData; readonly reference: ReplicaData },
): Position {
  const { markerTerm, subtract, withoutOrigin } = config.positions;
  const leader = markerLeader(config, cluster, reference);
  if (
    leader?.term !== markerTerm(replica.position, cluster) || !isUnchecked(config, cluster, replica)
  ) {
    return EMPTY_POSITION;
  }
  const since = replica.checked.at(-1)?.term ?? 0;
  const former = [...replica.checked, ...reference.checked]
    .filter(({ term }) => term >= since && term < leader.term);
  const beyond = withoutOrigin(
    subtract(replica.position, reference.position),
    leader.origin,
    cluster,
  );
  const rest = former.reduce((left, { origin }) => withoutOrigin(left, origin, cluster), beyond);
  return subtract(beyond, rest);
}

/** Whether comparison with `reference` shows that `replica` has diverged. */
export function isDiverged(...asked: Parameters<typeof divergedPart>): boolean {
  return divergedPart(...asked) !== EMPTY_POSITION;
}

/**
 * The term marker rule, extended for diverged replicas. A diverged candidate gets no vote. A
 * diverged voter that never replicated directly from the leader of its marker acknowledged nothing
 * in that term, and every server with that marker has what the voter acknowledged earlier.
 */
export function divergedRefusal(
  config: PositionConfig,
  cluster: string,
  { candidate, voter }: {
    readonly candidate: ReplicaData;
    readonly voter: ReplicaData & Pick<Durable, "promised" | "lastLeader">;
  },
): Reason | null {
  const transactions = divergedPart(config, cluster, { replica: candidate, reference: voter });
  if (transactions !== EMPTY_POSITION) return { name: "candidate_stray", transactions };
  const { lastLeader, promised } = voter;
  const relayed = lastLeader !== null &&
    lastLeader.id !== markerLeader(config, cluster, candidate)?.id;
  if (relayed && isDiverged(config, cluster, { replica: voter, reference: candidate })) return null;
  const all = withErrant(config, candidate.position, candidate.errantSet);
  return dataRefusal(config, cluster, { candidate: all, promised });
}

/**
 * A node's data as a voter: its current GTID set plus promised transactions that it may have lost.
 */
export function asVoter<Known extends Pick<Durable, "promised">>(
  { positions }: PositionConfig,
  known: Known,
  position: Position,
): Known & { readonly position: Position } {
  return { ...known, position: positions.union(known.promised, position) };
}

export function markerLeader(
  { positions }: PositionConfig,
  cluster: string,
  { position, checked }: ReplicaData,
): Leadership | undefined {
  const marker = positions.markerTerm(position, cluster);
  return checked.find(({ term }) => term === marker);
}
