/**
 * A follower whose agent is away during a failover goes on reading from the former leader. Once that one has taken its
 * last commits back and follows again, it passes the new leader's marker and writes on, to a server that still holds
 * those commits. Such a stray looks like the best candidate, and would bring them back after later writes.
 */
import type { Reason } from "./reason.ts";
import type { Config, Durable, Position } from "./types.ts";
import { EMPTY_POSITION } from "./types.ts";
import { dataRefusal } from "./vote.ts";

type Judge = Pick<Config, "positions">;

/** What a node has, and what its agent knows of the way that this came. */
export interface Copy extends Pick<Durable, "checked"> {
  readonly held: Position;
}

/** What `copy` has that the leader of its marker neither began with nor wrote, as `sound` shows, which knew that one. */
export function strayPart(
  { positions }: Judge,
  cluster: string,
  { copy, sound }: { readonly copy: Copy; readonly sound: Copy },
): Position {
  const [earlier, later] = [copy.checked, sound.checked];
  if (earlier === undefined || later === undefined) return EMPTY_POSITION;
  if (earlier.term >= later.term) return EMPTY_POSITION;
  const marked = ({ held }: Copy) => positions.markerTerm(held, cluster) === later.term;
  if (!marked(copy) || !marked(sound)) return EMPTY_POSITION;
  return positions.withoutOrigin(positions.subtract(copy.held, sound.held), later.origin, cluster);
}

/** Is `copy` a stray, as `sound` shows? */
export function isStray(...asked: Parameters<typeof strayPart>): boolean {
  return strayPart(...asked) !== EMPTY_POSITION;
}

/**
 * The marker rule where one of the two may be a stray. Nobody votes for one. A stray that never read from the leader of
 * its marker acknowledged nothing in that term, and what it acknowledged before is in every copy with that marker.
 */
export function copyRefusal(
  config: Judge,
  cluster: string,
  { candidate, voter }: {
    readonly candidate: Copy;
    readonly voter: Copy & Pick<Durable, "promised" | "lastLeader">;
  },
): Reason | null {
  const transactions = strayPart(config, cluster, { copy: candidate, sound: voter });
  if (transactions !== EMPTY_POSITION) return { name: "candidate_stray", transactions };
  const { lastLeader, promised } = voter;
  const secondHand = lastLeader !== null && lastLeader.id !== candidate.checked?.id;
  if (secondHand && isStray(config, cluster, { copy: voter, sound: candidate })) return null;
  return dataRefusal(config, cluster, { candidate: candidate.held, promised });
}

/** A node as a voter: with what its server shows, and what it may have lost of its promise. */
export function asVoter<Known extends Pick<Durable, "promised">>(
  { positions }: Judge,
  known: Known,
  held: Position,
): Known & { readonly held: Position } {
  return { ...known, held: positions.union(known.promised, held) };
}

/** For a message; earlier versions do not say it. */
export function checkedWord({ checked }: Durable): Pick<Durable, "checked"> {
  return checked === undefined ? {} : { checked };
}
