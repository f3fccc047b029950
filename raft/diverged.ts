/**
 * Detection of diverged replicas. A replica whose agent is down during a failover keeps replicating
 * from the former primary. After that server is rewound and follows the new primary, it relays the
 * new term marker and later writes to a replica that still has the rewound transactions. The
 * replica then looks like the best candidate, and electing it would bring those transactions back
 * after later writes.
 */
import type { Reason } from "./reason.ts";
import type { Config, Durable, Leadership, Position } from "./types.ts";
import { EMPTY_POSITION } from "./types.ts";
import { dataRefusal } from "./vote.ts";
import { withErrant } from "./errant.ts";

type PositionConfig = Pick<Config, "positions">;

/**
 * A node's GTID set and the leaders it was checked against. Older releases do not send `checked`.
 */
export interface ReplicaData extends Partial<Pick<Durable, "checked">> {
  readonly held: Position;
  readonly errantSet?: Position;
}

/** Number of leaders remembered, in addition to the leader of the server's term marker. */
const checkedMax = 8;

/**
 * Adds a leader. Many leaders may be elected and never promoted, so the leader of the marker in
 * `held` is always kept.
 */
export function checkedBy(
  { positions }: PositionConfig,
  { checked, membership }: Durable,
  { leader, held }: { readonly leader: Leadership; readonly held: Position },
): readonly Leadership[] {
  const marker = positions.markerTerm(held, membership?.cluster ?? "");
  const all = [...checked.filter(({ term }) => term < leader.term), leader];
  return all.filter(({ term }, index) => term === marker || index >= all.length - checkedMax);
}

/**
 * Whether the server received its term marker without its agent hearing from that term's leader.
 */
export function isUnchecked(
  { positions }: PositionConfig,
  cluster: string,
  { held, checked }: ReplicaData,
): boolean {
  return checked !== undefined && (checked.at(-1)?.term ?? 0) < positions.markerTerm(held, cluster);
}

/**
 * Transactions of former leaders that `copy` has, but that the leader of its term marker lacked at
 * its election. `sound` is a node that followed that leader. Errant transactions and those from
 * external servers are ignored.
 */
export function divergedPart(
  config: PositionConfig,
  cluster: string,
  { copy, sound }: { readonly copy: ReplicaData; readonly sound: ReplicaData },
): Position {
  const { markerTerm, subtract, withoutOrigin } = config.positions;
  const leader = markerLeader(config, cluster, sound);
  if (leader?.term !== markerTerm(copy.held, cluster) || !isUnchecked(config, cluster, copy)) {
    return EMPTY_POSITION;
  }
  const since = copy.checked?.at(-1)?.term ?? 0;
  const former = [...copy.checked ?? [], ...sound.checked ?? []]
    .filter(({ term }) => term >= since && term < leader.term);
  const beyond = withoutOrigin(subtract(copy.held, sound.held), leader.origin, cluster);
  const rest = former.reduce((left, { origin }) => withoutOrigin(left, origin, cluster), beyond);
  return subtract(beyond, rest);
}

/** Whether comparison with `sound` shows that `copy` has diverged. */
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
  const transactions = divergedPart(config, cluster, { copy: candidate, sound: voter });
  if (transactions !== EMPTY_POSITION) return { name: "candidate_stray", transactions };
  const { lastLeader, promised } = voter;
  const relayed = lastLeader !== null &&
    lastLeader.id !== markerLeader(config, cluster, candidate)?.id;
  if (relayed && isDiverged(config, cluster, { copy: voter, sound: candidate })) return null;
  const all = withErrant(config, candidate.held, candidate.errantSet);
  return dataRefusal(config, cluster, { candidate: all, promised });
}

/**
 * A node's data as a voter: its current GTID set plus promised transactions that it may have lost.
 */
export function asVoter<Known extends Pick<Durable, "promised">>(
  { positions }: PositionConfig,
  known: Known,
  held: Position,
): Known & { readonly held: Position } {
  return { ...known, held: positions.union(known.promised, held) };
}

function markerLeader(
  { positions }: PositionConfig,
  cluster: string,
  { held, checked }: ReplicaData,
): Leadership | undefined {
  const marker = positions.markerTerm(held, cluster);
  return checked?.find(({ term }) => term === marker);
}
