/** Implements Raft's opaque positions as GTID sets in canonical text form. */
import { EMPTY_POSITION, type Position, type Positions } from "../../raft/model/types.ts";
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
} from "../../mysql/gtid.ts";
import { purposeUuid } from "../../mysql/sql/empty_transaction.ts";

export const gtidPositions: Positions = {
  contains: (whole, part) => whole === part || cached(containsText, whole, part),
  union: (left, right) => left === right ? left : cached(unionText, left, right),
  subtract: (whole, part) => whole === part ? EMPTY_POSITION : cached(subtractText, whole, part),
  markerTerm: (position, cluster) => Number(lastOf(parse(position), cluster)),
  seeds: (position, cluster) => Number(lastOf(parse(position), purposeUuid(cluster))),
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

const canonicalText = (text: string) => positionOf(parse(text));
const containsText = (a: string, b: string) => contains(parse(a), parse(b));
const unionText = (a: string, b: string) => positionOf(union(parse(a), parse(b)));
const subtractText = (a: string, b: string) => positionOf(subtract(parse(a), parse(b)));

/** The most recently used is last. */
const recent: { operation: unknown; a: string; b: string; result: unknown }[] = [];
const recentMax = 40;
const recentCharactersMax = 16 * 1024 * 1024;
/** Shorter operands are cheap enough, and would displace the long ones. */
const cachedCharactersMin = 1_024;

/** Every heartbeat repeats the same few operations, which a long history makes expensive. */
function cached<Result>(operation: (a: string, b: string) => Result, a: string, b: string): Result {
  if (a.length + b.length < cachedCharactersMin) return operation(a, b);
  const at = recent.findLastIndex((cached) =>
    cached.operation === operation && cached.a === a && cached.b === b
  );
  const [entry = { operation, a, b, result: operation(a, b) }] = at < 0 ? [] : recent.splice(at, 1);
  recent.push(entry);
  const characters = () =>
    recent.reduce((sum, cached) => sum + cached.a.length + cached.b.length, 0);
  while (recent.length > recentMax || characters() > recentCharactersMax) recent.shift();
  return entry.result as Result;
}

/** The no-op commits with which a primary tests semi-sync count as its own writes. */
function sourcesOf(origin: string): readonly string[] {
  const own = origin.toLowerCase();
  return own === "" ? [] : [own, purposeUuid(own)];
}

/** Throws a SyntaxError if the text is not a GTID set. */
export function position(text: string): Position {
  return cached(canonicalText, text, "");
}

function positionOf(set: GtidSet): Position {
  return formatLine(set) as Position;
}
