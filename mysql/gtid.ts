/**
 * GTID sets as immutable values, with the set operations that elections need.
 *
 * A set maps a source (a server UUID, or `uuid:tag` since MySQL 8.3) to sorted intervals that neither
 * touch nor overlap. A long history has thousands of sources, of which only a few change. So recent
 * texts are cached, and sets share the interval lists of unchanged sources.
 * Manual: https://dev.mysql.com/doc/refman/9.7/en/replication-gtids-concepts.html
 */

/** Transaction numbers from `first` to `last`, both included. */
export interface Interval {
  /** The lowest transaction number, at least 1. */
  readonly first: bigint;
  /** The highest transaction number; equal to `first` for a single transaction. */
  readonly last: bigint;
}

/** A set of GTIDs. Two sets hold the same transactions exactly when `format` prints the same text. */
export interface GtidSet {
  /** Keys are lower case, `uuid` or `uuid:tag`, in sorted order; no value is an empty list. */
  readonly sources: ReadonlyMap<string, readonly Interval[]>;
}

/** GTID sets are only partially ordered, so a comparison has four results. */
export type GtidOrder = "behind" | "equal" | "ahead" | "diverged";

/** The set without transactions. */
export const emptySet: GtidSet = { sources: new Map() };

/** The greatest transaction number of MySQL, 2^63 - 2. */
export const numberMax = 2n ** 63n - 2n;

/** Such as 3e11fa47-71ca-11e1-9e33-c80aa9429562. */
const uuidPattern = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;
const tagPattern = /^[a-z_][a-z0-9_]{0,31}$/;

/**
 * Reads a set as MySQL prints or accepts it: `uuid:1-3:5:tag:1-4, uuid:7`. Spaces, line breaks, upper
 * case, overlapping intervals and empty parts between commas are accepted.
 *
 * @throws {SyntaxError} naming the position when the text is no GTID set.
 */
export function parse(text: string): GtidSet {
  const at = recentTexts.findLastIndex((recent) => recent.text === text);
  const [recent] = at < 0 ? [] : recentTexts.splice(at, 1);
  if (recent === undefined) return remember(text, parseNew(text));
  recentTexts.push(recent);
  return recent.set;
}

/** The most recently used is last. */
const recentTexts: { readonly text: string; readonly set: GtidSet }[] = [];
const recentTextsMax = 64;
const recentCharactersMax = 3 * 1024 * 1024;
let recentCharacters = 0;

function remember(text: string, set: GtidSet): GtidSet {
  recentTexts.push({ text, set });
  recentCharacters += text.length;
  while (recentTexts.length > recentTextsMax || recentCharacters > recentCharactersMax) {
    recentCharacters -= recentTexts.shift()?.text.length ?? 0;
  }
  return set;
}

type Source = readonly [key: string, intervals: readonly Interval[]];

/** The text between two commas. */
interface Part {
  readonly text: string;
  readonly sources: readonly Source[];
  /** The part that last followed this one. Usually it does again, which saves the lookup. */
  next: Part | undefined;
}

/** The last part that was parsed for each server UUID. */
const recentParts = new Map<string, Part>();
const recentPartsMax = 25_000;
const uuidLength = 36;

function parseNew(text: string): GtidSet {
  const sources = new Map<string, readonly Interval[]>();
  let sorted = true;
  let previousKey = "";
  let previous: Part | undefined;
  for (let start = 0, end; start < text.length; start = end + 1) {
    end = text.indexOf(",", start);
    if (end < 0) end = text.length;
    const trimmed = text.slice(start, end).trim();
    if (trimmed === "") continue;
    let part = previous?.next;
    if (part?.text !== trimmed) part = recentParts.get(trimmed.slice(0, uuidLength));
    if (part?.text !== trimmed) part = newPart(text.slice(start, end), start);
    if (previous !== undefined) previous.next = part;
    previous = part;
    for (const source of part.sources) {
      const key = source[0];
      sorted &&= previousKey < key;
      previousKey = key;
      const others = sorted ? undefined : sources.get(key);
      sources.set(key, others === undefined ? source[1] : merge([...others, ...source[1]]));
    }
  }
  return sorted ? { sources } : sortedSet(sources);
}

function newPart(substring: string, position: number): Part {
  // A substring would keep the text of the whole set in memory.
  const text: string = JSON.parse(JSON.stringify(substring));
  const found = new Map<string, Interval[]>();
  parsePart(text, position, found);
  const sources = [...found].map(([key, intervals]): Source => [key, merge(intervals)]);
  const part = { text: text.trim(), sources, next: undefined };
  if (recentParts.size >= recentPartsMax) recentParts.clear();
  recentParts.set(part.text.slice(0, uuidLength), part);
  return part;
}

function parsePart(part: string, start: number, found: Map<string, Interval[]>): void {
  const words = part.split(":");
  const uuid = (words[0] ?? "").trim().toLowerCase();
  if (!uuidPattern.test(uuid)) throw bad("a server UUID", words[0] ?? "", start);
  let key = uuid;
  let position = start + (words[0] ?? "").length + 1;
  let intervalWanted = true;
  for (const raw of words.slice(1)) {
    const word = raw.trim().toLowerCase();
    if (tagPattern.test(word) && (!intervalWanted || key === uuid)) {
      key = `${uuid}:${word}`;
      intervalWanted = true;
    } else {
      const list = found.get(key) ?? [];
      list.push(parseInterval(word, raw, position));
      found.set(key, list);
      intervalWanted = false;
    }
    position += raw.length + 1;
  }
  if (intervalWanted) throw bad("a transaction number", "", start + part.length);
}

function parseInterval(word: string, raw: string, position: number): Interval {
  const match = /^(\d{1,19})(?:\s*-\s*(\d{1,19}))?$/.exec(word);
  if (match === null) throw bad("a transaction number or interval", raw, position);
  const first = BigInt(match[1] ?? "0");
  const last = BigInt(match[2] ?? match[1] ?? "0");
  if (first < 1n || last < first || last > numberMax) {
    throw bad(`numbers that rise from 1 to at most ${numberMax}`, raw, position);
  }
  return { first, last };
}

const quotedMax = 60;

function bad(wanted: string, word: string, position: number): SyntaxError {
  const shown = word.trim().slice(0, quotedMax);
  return new SyntaxError(
    `Cannot read GTID set: at position ${position} expected ${wanted}, found "${shown}"`,
  );
}

/** Prints a set as MySQL does in `@@gtid_executed`: sorted, with one line for each server UUID. */
export function format(set: GtidSet): string {
  return formatParts(set).join(",\n");
}

/** Prints a set on one line, for messages between agents and for logs. */
export function formatLine(set: GtidSet): string {
  let line = lines.get(set);
  if (line === undefined) {
    line = formatParts(set).join(",");
    lines.set(set, line);
    remember(line, set);
  }
  return line;
}

const lines = new WeakMap<GtidSet, string>();
/** The key and the numbers of a source. Each list of intervals belongs to one key. */
const sourceTexts = new WeakMap<readonly Interval[], string>();

function formatParts(set: GtidSet): string[] {
  const parts: string[] = [];
  let keyBefore = "";
  set.sources.forEach((intervals, key) => {
    let text = sourceTexts.get(intervals);
    if (text === undefined) {
      text = [key, ...intervals.map(formatInterval)].join(":");
      sourceTexts.set(intervals, text);
    }
    const continues = key.length > uuidLength && keyBefore.startsWith(key.slice(0, uuidLength));
    parts.push(continues ? parts.pop() + text.slice(uuidLength) : text);
    keyBefore = key;
  });
  return parts;
}

function formatInterval(interval: Interval): string {
  if (interval.first === interval.last) return `${interval.first}`;
  return `${interval.first}-${interval.last}`;
}

/**
 * A set of one interval of one source, such as the term marker.
 *
 * @throws {SyntaxError} when the source is not `uuid` or `uuid:tag`, or the numbers do not rise from 1.
 */
export function fromInterval(source: string, interval: Interval): GtidSet {
  return parse(`${source}:${interval.first}-${interval.last}`);
}

/** Whether the set holds no transaction. */
export function isEmpty(set: GtidSet): boolean {
  return set.sources.size === 0;
}

/** How many transactions the set holds. */
export function count(set: GtidSet): bigint {
  let total = 0n;
  for (const intervals of set.sources.values()) {
    for (const { first, last } of intervals) total += last - first + 1n;
  }
  return total;
}

/** Like `count`, for a set in text form and as a number. */
export function countIn(text: string): number {
  return Number(count(parse(text)));
}

/** Everything in either set. */
export function union(a: GtidSet, b: GtidSet): GtidSet {
  if (contains(a, b)) return a;
  if (contains(b, a)) return b;
  const sources = new Map<string, readonly Interval[]>();
  a.sources.forEach((intervals, key) => sources.set(key, intervals));
  b.sources.forEach((intervals, key) => {
    const others = sources.get(key);
    if (others === intervals) return;
    sources.set(key, others === undefined ? intervals : merge([...others, ...intervals]));
  });
  return sources.size === a.sources.size ? { sources } : sortedSet(sources);
}

/** Everything in `a` that is not in `b`, like `GTID_SUBTRACT(a, b)`. */
export function subtract(a: GtidSet, b: GtidSet): GtidSet {
  if (isEmpty(b)) return a;
  const sources = new Map<string, readonly Interval[]>();
  a.sources.forEach((intervals, key) => {
    const holes = b.sources.get(key);
    if (holes === intervals) return;
    const rest = holes === undefined ? intervals : subtractIntervals(intervals, holes);
    if (rest.length > 0) sources.set(key, rest);
  });
  return { sources };
}

function subtractIntervals(from: readonly Interval[], holes: readonly Interval[]): Interval[] {
  const rest: Interval[] = [];
  let index = 0;
  for (const { first, last } of from) {
    let start = first;
    while (index < holes.length && holes[index]!.last < first) index++;
    for (let at = index; at < holes.length && holes[at]!.first <= last; at++) {
      const hole = holes[at]!;
      if (hole.first > start) rest.push({ first: start, last: hole.first - 1n });
      start = hole.last + 1n;
      index = at;
    }
    if (start <= last) rest.push({ first: start, last });
  }
  return rest;
}

/** Everything in both sets. */
export function intersect(a: GtidSet, b: GtidSet): GtidSet {
  return subtract(a, subtract(a, b));
}

/** Whether `a` includes all of `b`, like `GTID_SUBSET(b, a)`. */
export function contains(a: GtidSet, b: GtidSet): boolean {
  if (a === b) return true;
  if (a.sources.size < b.sources.size) return false;
  for (const [key, intervals] of b.sources) {
    const outer = a.sources.get(key);
    if (outer !== intervals && !containsIntervals(outer ?? [], intervals)) return false;
  }
  return true;
}

function containsIntervals(outer: readonly Interval[], inner: readonly Interval[]): boolean {
  let index = 0;
  for (const { first, last } of inner) {
    while (index < outer.length && outer[index]!.last < last) index++;
    const cover = outer[index];
    // Intervals never touch, so an interval is covered by a single one or not at all.
    if (cover === undefined || cover.first > first) return false;
  }
  return true;
}

/** Compares `a` with `b`: "behind" means that `b` includes all of `a` and more. */
export function compare(a: GtidSet, b: GtidSet): GtidOrder {
  const hasAll = contains(a, b);
  const isWithin = contains(b, a);
  if (hasAll && isWithin) return "equal";
  if (hasAll) return "ahead";
  return isWithin ? "behind" : "diverged";
}

/** The transactions of one server UUID, with all its tags. */
export function ofSource(set: GtidSet, uuid: string): GtidSet {
  const wanted = uuid.toLowerCase();
  const sources = new Map<string, readonly Interval[]>();
  if (wanted.length !== uuidLength) return { sources };
  set.sources.forEach((intervals, key) => {
    if (key.startsWith(wanted)) sources.set(key, intervals);
  });
  return { sources };
}

/** The highest transaction number of one source (`uuid` or `uuid:tag`), 0 when there is none. */
export function lastOf(set: GtidSet, source: string): bigint {
  return set.sources.get(source.toLowerCase())?.at(-1)?.last ?? 0n;
}

function sortedSet(found: ReadonlyMap<string, readonly Interval[]>): GtidSet {
  const sources = new Map<string, readonly Interval[]>();
  for (const key of [...found.keys()].sort()) sources.set(key, found.get(key) ?? []);
  return { sources };
}

/** Sorts intervals and joins those that touch or overlap. */
function merge(intervals: readonly Interval[]): readonly Interval[] {
  const sorted = intervals.toSorted(compareStarts);
  const merged: Interval[] = [];
  for (const next of sorted) {
    const before = merged.at(-1);
    if (before !== undefined && next.first <= before.last + 1n) {
      const last = next.last > before.last ? next.last : before.last;
      merged[merged.length - 1] = { first: before.first, last };
    } else {
      merged.push(next);
    }
  }
  return merged;
}

function compareStarts(a: Interval, b: Interval): number {
  if (a.first === b.first) return 0;
  return a.first < b.first ? -1 : 1;
}
