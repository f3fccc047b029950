/**
 * A follower whose agent is away during a failover goes on reading from the former leader. Once that one has taken its
 * last commits back and follows again, it passes the new leader's marker and writes on, to a server that still holds
 * those commits. Such a stray looks like the best candidate, and would bring them back after later writes.
 */
import type { Reason } from "./reason.ts";
import type { Config, Durable, Leadership, Position } from "./types.ts";
import { EMPTY_POSITION } from "./types.ts";
import { dataRefusal } from "./vote.ts";
import { withErrant } from "./errant.ts";

type Judge = Pick<Config, "positions">;

/** What a node has, and what its agent knows of the way that this came. Earlier versions do not tell that. */
export interface ReplicaData extends Partial<Pick<Durable, "checked">> {
  readonly held: Position;
  readonly errantSet?: Position;
}

/** So many leaders are remembered, besides that of the own marker. */
const checkedMax = 8;

/** With one more leader. Many may be elected and never open: that of the marker in `held` stays. */
export function checkedBy(
  { positions }: Judge,
  { checked, membership }: Durable,
  { leader, held }: { readonly leader: Leadership; readonly held: Position },
): readonly Leadership[] {
  const marker = positions.markerTerm(held, membership?.cluster ?? "");
  const all = [...checked.filter(({ term }) => term < leader.term), leader];
  return all.filter(({ term }, index) => term === marker || index >= all.length - checkedMax);
}

/** Did its marker come without its agent hearing of that leader? */
export function isUnchecked(
  { positions }: Judge,
  cluster: string,
  { held, checked }: ReplicaData,
): boolean {
  return checked !== undefined && (checked.at(-1)?.term ?? 0) < positions.markerTerm(held, cluster);
}

/**
 * What `copy` has of former leaders that the leader of its marker began without, as `sound` shows, which followed
 * that one. Errant transactions, and those of servers outside, are no sign of it.
 */
export function divergedPart(
  config: Judge,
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

/** Is `copy` a stray, as `sound` shows? */
export function isDiverged(...asked: Parameters<typeof divergedPart>): boolean {
  return divergedPart(...asked) !== EMPTY_POSITION;
}

/**
 * The marker rule where one of the two may be a stray. Nobody votes for one. A stray that never read from the leader of
 * its marker acknowledged nothing in that term, and what it acknowledged before is in every copy with that marker.
 */
export function divergedRefusal(
  config: Judge,
  cluster: string,
  { candidate, voter }: {
    readonly candidate: ReplicaData;
    readonly voter: ReplicaData & Pick<Durable, "promised" | "lastLeader">;
  },
): Reason | null {
  const transactions = divergedPart(config, cluster, { copy: candidate, sound: voter });
  if (transactions !== EMPTY_POSITION) return { name: "candidate_stray", transactions };
  const { lastLeader, promised } = voter;
  const secondHand = lastLeader !== null &&
    lastLeader.id !== markerLeader(config, cluster, candidate)?.id;
  if (secondHand && isDiverged(config, cluster, { copy: voter, sound: candidate })) return null;
  const all = withErrant(config, candidate.held, candidate.errantSet);
  return dataRefusal(config, cluster, { candidate: all, promised });
}

/** A node as a voter: with what its server shows, and what it may have lost of its promise. */
export function asVoter<Known extends Pick<Durable, "promised">>(
  { positions }: Judge,
  known: Known,
  held: Position,
): Known & { readonly held: Position } {
  return { ...known, held: positions.union(known.promised, held) };
}

function markerLeader(
  { positions }: Judge,
  cluster: string,
  { held, checked }: ReplicaData,
): Leadership | undefined {
  const marker = positions.markerTerm(held, cluster);
  return checked?.find(({ term }) => term === marker);
}
