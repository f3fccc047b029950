/**
 * Compares one kind of object between a replica and its primary, without a lock or a snapshot.
 *
 * The servers are read in turns, each after it has the transactions that the other one had. Every
 * reading of the replica therefore lies between two of the primary, and an object that a replicated
 * statement changes meanwhile does not keep its two checksums.
 */
import { isReplicated, type Kind } from "./kinds.ts";
import type { Entry, Reading, ReadRequest } from "./read.ts";
import { keySeparator } from "./source.ts";

/** "missing": only the primary has the object. "extra": only the replica has it. */
export const differenceStates = ["missing", "extra", "changed"] as const;

export interface Difference {
  readonly key: readonly string[];
  readonly state: typeof differenceStates[number];
  /** For a password: it was equal, and has since been set on the primary alone. */
  readonly setOnPrimary?: boolean;
  /** For a table: it differs only in indexes that are not unique. */
  readonly onlyIndexes?: boolean;
}

export interface KindResult {
  readonly differences: readonly Difference[];
  /** There may be more differences than are listed. */
  readonly partial: boolean;
}

export type Pair = Readonly<Record<Side, (request: ReadRequest) => Promise<Reading>>>;
type Side = "primary" | "replica";
type Entries = ReadonlyMap<string, Entry>;

/** Limits the size of a response. It is more than the number of time zones. */
const listedMax = 2_500;
/** An object that is created and dropped in a loop can look unchanged in a few readings. */
const confirmations = 8;

/** `known` are the differences of the previous comparison, which need only one confirmation. */
export async function compareKind(
  pair: Pair,
  kind: Kind,
  known: readonly Difference[] = [],
): Promise<KindResult> {
  let after = "";
  const read = async (side: Side, buckets: readonly number[] | null): Promise<Entries> => {
    const { entries, executed } = await pair[side]({ kind, buckets, after });
    // Buckets only select what to list, so equal servers are compared without waiting.
    if (isReplicated(kind) && buckets !== null) after = executed;
    return new Map(entries.map((entry) => [entry.id, entry]));
  };
  const sums = await Promise.all([read("primary", null), read("replica", null)]);
  let left = unequal(...sums).toSorted((one, other) => one.bucket - other.bucket);
  // Buckets also differ if their objects are equal apart from comments.
  while (left.length > 0) {
    const listed = firstToList(left);
    left = left.slice(listed.length);
    const differences = await confirm(read, bucketsOf(listed), { kind, known });
    if (differences.length > 0) return { differences, partial: left.length > 0 };
  }
  return { differences: [], partial: false };
}

/** Compares the tables, and marks those that differ only in their indexes. */
export async function compareTables(pair: Pair, known: readonly Difference[]): Promise<KindResult> {
  const result = await compareKind(pair, "table", known);
  if (!result.differences.some(({ state }) => state === "changed")) return result;
  const reader = (side: Side) => (request: ReadRequest) =>
    pair[side]({ ...request, withoutIndexes: true });
  const readers = { primary: reader("primary"), replica: reader("replica") };
  const rest = await compareKind(readers, "table", result.differences);
  const others = new Set(rest.differences.map(({ key }) => key.join(keySeparator)));
  const differences = result.differences.map((one) =>
    others.has(one.key.join(keySeparator)) ? one : { ...one, onlyIndexes: true }
  );
  return { ...result, differences };
}

/** The differences in these buckets that last. */
async function confirm(
  read: (side: Side, buckets: readonly number[]) => Promise<Entries>,
  buckets: readonly number[],
  { kind, known }: { readonly kind: Kind; readonly known: readonly Difference[] },
): Promise<readonly Difference[]> {
  const first = {
    primary: await read("primary", buckets),
    replica: await read("replica", buckets),
  };
  const stateOf = (id: string): Difference["state"] => {
    if (!first.replica.has(id)) return "missing";
    return first.primary.has(id) ? "changed" : "extra";
  };
  const knownStates = new Map(known.map(({ key, state }) => [key.join(keySeparator), state]));
  // A password that only one server has is a difference of its account.
  let candidates = unequal(first.primary, first.replica)
    .filter(({ id }) => kind !== "password" || stateOf(id) === "changed");
  for (let turn = 0; turn < 2 * confirmations && candidates.length > 0; turn++) {
    const side = turn % 2 === 0 ? "primary" : "replica";
    const again = await read(side, bucketsOf(candidates));
    candidates = candidates.filter(({ id }) => isEqual(id, again, first[side]));
    if (candidates.every(({ id }) => knownStates.get(id) === stateOf(id))) break;
  }
  return candidates.map(({ id }) => id).sort()
    .map((id) => ({ key: id.split(keySeparator), state: stateOf(id) }));
}

function isEqual(id: string, one: Entries, other: Entries): boolean {
  return one.get(id)?.checksum === other.get(id)?.checksum;
}

/** Each entry has the larger of its two counts. */
function unequal(one: Entries, other: Entries): readonly Entry[] {
  return [...new Map([...one, ...other]).values()]
    .filter(({ id }) => !isEqual(id, one, other))
    .map((entry) => ({ ...entry, count: Math.max(entry.count, one.get(entry.id)?.count ?? 0) }));
}

function firstToList(buckets: readonly Entry[]): readonly Entry[] {
  let objects = 0;
  return buckets.filter(({ count }, index) => (objects += count) <= listedMax || index === 0);
}

function bucketsOf(entries: readonly Entry[]): readonly number[] {
  return [...new Set(entries.map(({ bucket }) => bucket))];
}
