/**
 * Term starts: the transactions with its own server_uuid that each leader had before its term marker.
 * All its later ones follow that marker in every binary log. A server that has a later one without the
 * marker therefore has it from before a revert, and the cluster gives that GTID to another transaction.
 * Unlike the heard record, this is never behind the commits, and outlasts later elections.
 */
import type { Heartbeat } from "../model/message.ts";
import type { Leader } from "../model/state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Position,
  type TermStart,
} from "../model/types.ts";

type PositionConfig = Pick<Config, "positions">;
type Starts = Pick<Durable, "starts">;

/** Every heartbeat carries them all. */
const startsMax = 16;

/** The list of a new leader. A term whose marker it lacks has added nothing to its history. */
export function startsOfLeader(
  { positions }: PositionConfig,
  { starts = [], membership, term }: Durable,
  { position, origin }: Leader["base"],
): readonly TermStart[] {
  const marker = positions.markerTerm(position, membership?.cluster ?? "");
  const own = { term, origin, own: positions.ofOrigin(position, origin) };
  return [...starts.filter((start) => start.term <= marker), own].slice(-startsMax);
}

/** Adds what a leader commits before its marker, as when it creates a missing account. */
export function withUnmarked(
  { positions }: PositionConfig,
  durable: Durable,
  position: Position = EMPTY_POSITION,
): Durable {
  const { starts = [], membership, term } = durable;
  const start = starts.at(-1);
  if (start?.term !== term) return durable;
  if (positions.markerTerm(position, membership?.cluster ?? "") >= term) return durable;
  const own = positions.union(start.own, positions.ofOrigin(position, start.origin));
  if (own === start.own) return durable;
  return { ...durable, starts: starts.with(-1, { ...start, own }) };
}

/** The field of a heartbeat or a state file. A leader without a list leaves the member's own. */
export function startsField({ starts }: Starts): Starts {
  return starts === undefined ? {} : { starts };
}

/** Whether the member has this heartbeat's list. Within a term, only the last entry changes. */
export function hasStarts(durable: Starts, { starts }: Starts): boolean {
  const mine = durable.starts?.at(-1);
  const theirs = starts?.at(-1);
  return theirs === undefined || mine?.term === theirs.term && mine.own === theirs.own;
}

/** The transactions in a replica's `position` that their server had lost when it began a later term. */
export function lostBeforeStart(
  { positions }: PositionConfig,
  { checked }: Durable,
  { position, heartbeat }: { readonly position: Position; readonly heartbeat: Heartbeat },
): Position {
  const last = checked.at(-1);
  if (last === undefined) return EMPTY_POSITION;
  const marker = positions.markerTerm(position, heartbeat.membership.cluster);
  // The check against its last leader has covered the transactions of other servers.
  const isChecked = (origin: string) => origin !== last.origin && last.term >= marker;
  return (heartbeat.starts ?? [])
    .filter(({ term, origin }) => term > Math.max(marker, last.term) && !isChecked(origin))
    .map(({ origin, own }) => positions.subtract(positions.ofOrigin(position, origin), own))
    .reduce(positions.union, EMPTY_POSITION);
}
