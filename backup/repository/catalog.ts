/** What a repository holds, and which points in time that makes recoverable. */
import {
  contains,
  count,
  emptySet,
  type GtidSet,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import type { BackupRecord, Claim, Drill, History, Lease } from "./records.ts";
import { type Encrypted, type Segment, splitByNames, totalBytes } from "./segments.ts";

export { type Encrypted, type Segment, totalBytes };

/** The archiver rewrites the record for each piece, and a versioned bucket keeps every copy. */
export const piecesPerSegment = 16;

/**
 * The backups and runs of segments that fit in memory. The archiver stops well before the readers do, so
 * restores and retention keep working.
 */
export const entriesMax = { written: 12_000, read: 16_000 } as const;

export interface Backup
  extends Encrypted, Omit<BackupRecord, "gtids" | "parts" | "hashes" | "recipients"> {
  readonly gtids: GtidSet;
  readonly objects: number;
  readonly storedBytes: number;
  /** The part of `storedBytes` that a restore downloads. */
  readonly dataBytes: number;
  /** Its own data is damaged, or that of its base. */
  readonly damaged: boolean;
}

export interface Catalog {
  readonly histories: readonly History[];
  readonly backups: readonly Backup[];
  readonly segments: readonly Segment[];
  /** Segments that an intact merged one replaces, and that are not deleted yet. */
  readonly superseded: readonly Segment[];
  readonly leases: readonly Lease[];
  readonly claim: Claim | null;
  readonly drills: readonly (Drill & { readonly name: string })[];
  /** The keys of records that cannot be decoded. */
  readonly unreadable: readonly string[];
}

/** Objects that the catalog lists and the storage lacks. */
export interface Damage {
  /** The names of the affected backups and segments. */
  readonly names: readonly string[];
  /** Some of the missing keys. */
  readonly objects: readonly string[];
}

/** The items with objects in a storage class that may need a retrieval. */
export interface ColdCandidates {
  readonly backups: readonly Backup[];
  /** By `lastAt`. Null if there is no such segment. */
  readonly logs: { readonly oldest: Segment; readonly newest: Segment } | null;
}

export const noDamage: Damage = { names: [], objects: [] };

/** All but the lists of parts. */
export function summarizeBackup({ parts, hashes = [], ...rest }: BackupRecord) {
  const dataBytes = totalBytes(parts);
  const reservations = isFull(rest) ? 0 : 1;
  const objects = parts.length + hashes.length + reservations;
  return { ...rest, objects, dataBytes, storedBytes: dataBytes + totalBytes(hashes) };
}

export type BackupSummary = ReturnType<typeof summarizeBackup>;

export function isFull({ base }: Pick<Backup, "base">): boolean {
  return base === undefined;
}

/** The full backup that a restore starts from, which may be this one. Undefined if it is missing. */
export function baseOf({ backups }: Pick<Catalog, "backups">, backup: Backup): Backup | undefined {
  return isFull(backup)
    ? backup
    : backups.find((other) => other.name === backup.base && isFull(other));
}

/** A drill that passes later from the same data shows that the cause was not in the repository. */
export function unresolvedDrills({ drills }: Catalog): readonly Drill[] {
  return drills.filter(({ ok, backup, unreadable, endedAt }) =>
    !ok &&
    !drills.some((later) =>
      later.ok && later.endedAt > endedAt &&
      (later.backup === backup || (unreadable && later.base === backup))
    )
  );
}

/** True if a drill found wrong content in the objects of this backup or of its base. */
export function isUnreadable(catalog: Catalog, { name, base = name }: Backup): boolean {
  return unresolvedDrills(catalog).some(({ backup, unreadable }) =>
    unreadable && (backup === name || backup === base)
  );
}

export function withDamage(catalog: Catalog, damage: Damage): Catalog {
  const names = new Set(damage.names);
  const mark = <Item extends Backup | Segment>(item: Item): Item =>
    names.has(item.name) ? { ...item, damaged: true } : item;
  const segments = splitByNames([...catalog.segments, ...catalog.superseded], names).map(mark);
  const backups = catalog.backups.map((backup) => {
    const base = baseOf(catalog, backup);
    return base === undefined || names.has(base.name) ? { ...backup, damaged: true } : mark(backup);
  });
  return { ...catalog, backups, ...splitSuperseded(segments) };
}

export function splitSuperseded(all: readonly Segment[]): Pick<Catalog, "segments" | "superseded"> {
  const successors = successorsIn(all);
  const { segments = [], superseded = [] } = Object.groupBy(all, ({ name, gtids }) => {
    const successor = successors.get(name);
    // A segment may have grown after it was merged.
    return successor && contains(successor.gtids, gtids) ? "superseded" : "segments";
  });
  return { segments, superseded };
}

/** The intact merged segments, by the names of their sources. */
export function successorsIn(segments: readonly Segment[]): ReadonlyMap<string, Segment> {
  const names = new Set(segments.map(({ name }) => name));
  return new Map(
    intactOf(segments).flatMap((segment) =>
      (segment.merged?.from ?? []).filter((name) => names.has(name)).map((name) =>
        [name, segment] as const
      )
    ),
  );
}

export function isReadable({ recipients }: Encrypted, available: readonly string[]): boolean {
  return recipients.length === 0 || recipients.some((recipient) => available.includes(recipient));
}

/** The keys that these items need in addition to `available`. An entry is one key, or a choice: "KEY or KEY". */
export function keysNeeded(
  items: readonly Encrypted[],
  available: readonly string[] = [],
): readonly string[] {
  const choices = new Map(
    items.filter((item) => !isReadable(item, available))
      .map(({ recipients }) => [recipients.toSorted().join(" or "), new Set(recipients)]),
  );
  return [...choices].filter(([, choice]) =>
    !choices.values().some((other) => other.size < choice.size && other.isSubsetOf(choice))
  ).map(([text]) => text);
}

/** The backups and segments that belong to one history, including what it shares with its ancestors. */
export interface Lineage {
  readonly history: History;
  /** Undamaged ones only, oldest first. */
  readonly backups: readonly Backup[];
  /** In the order of the binary log. `gtids` excludes the transactions that this history discarded. */
  readonly segments: readonly Segment[];
  /** The last one that the primary reported. */
  readonly position?: Lease["position"];
}

export function lineageOf(catalog: Catalog, history: History): Lineage {
  const backups: Backup[] = [];
  const segments: Segment[] = [];
  const backupsOf = Map.groupBy(catalog.backups, (backup) => backup.history);
  const segmentsOf = Map.groupBy(catalog.segments, (segment) => segment.history);
  // The record of a history stays when all its data has expired.
  const oldest = Math.min(...backupsOf.keys(), ...segmentsOf.keys());
  let shared: GtidSet | null = null;
  for (
    let line: History | undefined = history;
    line !== undefined && line.number >= oldest;
    line = parentOf(catalog, line)
  ) {
    for (const backup of backupsOf.get(line.number) ?? []) {
      const fits = shared === null || contains(shared, backup.gtids);
      if (fits && !backup.damaged) backups.push(backup);
    }
    for (const segment of segmentsOf.get(line.number) ?? []) {
      const isWhole = shared === null || contains(shared, segment.gtids);
      const gtids = isWhole ? segment.gtids : intersect(segment.gtids, shared!);
      if (!isEmpty(gtids)) {
        segments.push(isWhole ? segment : { ...segment, gtids, isPartial: true });
      }
    }
    shared = intersect(parse(line.start), shared ?? parse(line.start));
  }
  return {
    history,
    position: catalog.leases.find(({ position }) => position?.history === history.number)?.position,
    backups: backups.sort((a, b) => bySize(a.gtids, b.gtids) || a.takenAt - b.takenAt),
    segments: segments.sort((a, b) => bySize(a.before, b.before)),
  };
}

/** The archiver sorts the same sets in every round. */
const sizes = new WeakMap<GtidSet, bigint>();

function bySize(a: GtidSet, b: GtidSet): number {
  return Number(sizes.getOrInsertComputed(a, count) - sizes.getOrInsertComputed(b, count));
}

/**
 * The transactions from before archiving began. Every backup has them, so `before` sets leave them out, which keeps
 * the catalog small when an old cluster has accumulated hundreds of server UUIDs.
 */
export function originOf(catalog: Catalog, history: History): GtidSet {
  const parent = parentOf(catalog, history);
  const start = parse(history.start);
  return parent === undefined ? start : intersect(start, originOf(catalog, parent));
}

export function parentOf({ histories }: Catalog, { number, parent }: History): History | undefined {
  return histories.find((history) => history.number === parent && history.number < number);
}

/** The segments that continue `start` without a gap, in the order of replay, and the resulting set. */
export function chainFrom(
  start: GtidSet,
  segments: readonly Segment[],
): { readonly segments: readonly Segment[]; readonly gtids: GtidSet } {
  const chain: Segment[] = [];
  let gtids = start;
  const take = (segment: Segment): boolean => {
    if (contains(gtids, segment.gtids) || !contains(gtids, segment.before)) return false;
    chain.push(segment);
    gtids = union(gtids, segment.gtids);
    return true;
  };
  const intact = segments.filter(({ damaged }) => !damaged);
  const damaged = segments.filter(({ damaged }) => damaged);
  // A damaged segment is the last resort: its remaining pieces may be enough.
  while (intact.filter(take).length > 0 || damaged.some(take));
  return { segments: chain, gtids };
}

/** The transactions of these backups or segments, added to `start`. */
export function unionOf(items: readonly { readonly gtids: GtidSet }[], start = emptySet): GtidSet {
  return items.reduce((all, { gtids }) => union(all, gtids), start);
}

/** The transactions that need no archiving: they are archived, or older than every backup that has binary logs. */
export function coveredBy({ history, backups, segments }: Lineage): GtidSet {
  const oldest = backups.find(({ monthly }) => !monthly) ?? backups.at(-1);
  const floor = union(parse(history.start), oldest?.gtids ?? emptySet);
  return unionOf(intactOf(segments), floor);
}

/** The transactions that are absent although later ones are archived. */
export function gapsOf(lineage: Lineage): GtidSet {
  const known = lineage.segments.reduce((all, { before }) => union(all, before), emptySet);
  return subtract(known, coveredBy(lineage));
}

/** Every point from `from` to `to` can be restored. */
export interface Range {
  readonly history: number;
  readonly from: number;
  readonly to: number;
  /** The set at `to`. */
  readonly gtids: GtidSet;
}

export function rangesOf({ history, backups, segments, position }: Lineage): readonly Range[] {
  const ranges: Range[] = [];
  for (const backup of backups) {
    const inherited = backup.history !== history.number;
    const from = inherited ? beginningOf(history, segments) : backup.takenAt;
    const previous = ranges.at(-1);
    // A later backup does not extend a range: commits during its copy may not be archived.
    const isReached = previous !== undefined && contains(previous.gtids, backup.gtids);
    // Two monthly backups of an idle cluster have the same transactions.
    if (isReached && (!backup.monthly || from <= previous.to)) continue;
    const chain = chainFrom(backup.gtids, intactOf(segments));
    if (inherited && !contains(chain.gtids, parse(history.start))) continue;
    const own = chain.segments.filter((segment) => segment.history === history.number);
    // An idle cluster is recoverable beyond its last transaction.
    const idleAt = position && contains(chain.gtids, parse(position.gtids)) ? position.at : from;
    const to = own.reduce((last, { lastAt }) => Math.max(last, lastAt), Math.max(from, idleAt));
    ranges.push({ history: history.number, from, to, gtids: chain.gtids });
  }
  return ranges;
}

/** The record of a history is written late if the repository was unreachable when the history began. */
export function beginningOf(history: History, segments: readonly Segment[]): number {
  const own = segments.filter((segment) => segment.history === history.number)
    .sort((a, b) => Number(count(a.before) - count(b.before)));
  // Later segments count only if the clock was ahead at the beginning. Otherwise it was behind for them.
  const startedAt = Math.min(history.createdAt, own[0]?.firstAt ?? Infinity);
  const wasAhead = startedAt > (own.at(-1)?.lastAt ?? Infinity);
  return wasAhead ? own.reduce((at, { firstAt }) => Math.min(at, firstAt), startedAt) : startedAt;
}

export function intactOf(segments: readonly Segment[]): readonly Segment[] {
  return segments.filter(({ damaged }) => !damaged);
}
