/** Implements Raft's opaque positions as GTID sets in canonical text form. */
import { EMPTY_POSITION, type Position, type Positions } from "../raft/types.ts";
import {
  contains,
  emptySet,
  formatLine,
  type GtidSet,
  lastOf,
  ofSource,
  parse,
  subtract,
  union,
} from "../mysql/gtid.ts";
import { purposeUuid } from "../mysql/sql/empty_transaction.ts";

export const gtidPositions: Positions = {
  contains: (whole, part) => whole === part || contains(parse(whole), parse(part)),
  union: (left, right) => left === right ? left : positionOf(union(parse(left), parse(right))),
  subtract: (whole, part) =>
    whole === part ? EMPTY_POSITION : positionOf(subtract(parse(whole), parse(part))),
  markerTerm: (position, cluster) => Number(lastOf(parse(position), cluster)),
  withoutOrigin: (position, origin, cluster) => {
    let kept = parse(position);
    for (const source of [...sourcesOf(origin), cluster.toLowerCase()]) {
      kept = subtract(kept, ofSource(kept, source));
    }
    return positionOf(kept);
  },
  ofOrigin: (position, origin) => {
    const all = parse(position);
    const own = sourcesOf(origin).map((source) => ofSource(all, source));
    return positionOf(own.reduce(union, emptySet));
  },
};

/** The no-op commits with which a primary tests semi-sync count as its own writes. */
function sourcesOf(origin: string): readonly string[] {
  const own = origin.toLowerCase();
  return own === "" ? [] : [own, purposeUuid(own)];
}

/** Throws a SyntaxError if the text is not a GTID set. */
export function position(text: string): Position {
  return positionOf(parse(text));
}

function positionOf(set: GtidSet): Position {
  return formatLine(set) as Position;
}
