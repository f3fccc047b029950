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
import type { BackupRecord, Drill, History, SegmentRecord } from "./records.ts";

/** A segment without its list of pieces, which is read only when needed. */
export interface Segment {
  readonly name: string;
  readonly history: number;
  readonly before: GtidSet;
  readonly gtids: GtidSet;
  readonly firstAt: number;
  readonly lastAt: number;
  readonly server?: SegmentRecord["server"];
  readonly pieces: number;
  readonly objects: number;
  readonly storedBytes: number;
  readonly damaged: boolean;
}

export interface Backup extends Omit<BackupRecord, "gtids" | "parts"> {
  readonly gtids: GtidSet;
  readonly objects: number;
  readonly storedBytes: number;
  readonly damaged: boolean;
}

export interface Catalog {
  readonly histories: readonly History[];
  readonly backups: readonly Backup[];
  readonly segments: readonly Segment[];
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

export const noDamage: Damage = { names: [], objects: [] };

export function segmentOf({ name, history, before, server, pieces }: SegmentRecord): Segment {
  const parts = pieces.flatMap((piece) => piece.parts);
  return {
    name,
    history,
    before: parse(before),
    gtids: parse(pieces.map((piece) => piece.gtids).join(",")),
    firstAt: Math.min(...pieces.map((piece) => piece.firstAt)),
    lastAt: Math.max(...pieces.map((piece) => piece.lastAt)),
    server,
    pieces: pieces.length,
    objects: parts.length,
    storedBytes: totalBytes(parts),
    damaged: false,
  };
}

export function backupOf({ parts, gtids, ...rest }: BackupRecord): Backup {
  const stored = { objects: parts.length, storedBytes: totalBytes(parts) };
  return { ...rest, ...stored, gtids: parse(gtids), damaged: false };
}

export function totalBytes(items: readonly { readonly bytes: number }[]): number {
  return items.reduce((sum, { bytes }) => sum + bytes, 0);
}

export function withDamage(catalog: Catalog, damage: Damage): Catalog {
  const names = new Set(damage.names);
  const mark = <Item extends Backup | Segment>(item: Item): Item =>
    names.has(item.name) ? { ...item, damaged: true } : item;
  return { ...catalog, backups: catalog.backups.map(mark), segments: catalog.segments.map(mark) };
}

/** The backups and segments that belong to one history, including what it shares with its ancestors. */
export interface Lineage {
  readonly history: History;
  /** Undamaged ones only, oldest first. */
  readonly backups: readonly Backup[];
  /** In the order of the binary log. `gtids` excludes the transactions that this history discarded. */
  readonly segments: readonly Segment[];
}

export function lineageOf(catalog: Catalog, history: History): Lineage {
  const backups: Backup[] = [];
  const segments: Segment[] = [];
  let shared: GtidSet | null = null;
  for (
    let line: History | undefined = history;
    line !== undefined;
    line = parentOf(catalog, line)
  ) {
    for (const backup of catalog.backups) {
      const fits = shared === null || contains(shared, backup.gtids);
      if (backup.history === line.number && fits && !backup.damaged) backups.push(backup);
    }
    for (const segment of catalog.segments) {
      if (segment.history !== line.number) continue;
      const gtids = shared === null ? segment.gtids : intersect(segment.gtids, shared);
      if (!isEmpty(gtids)) segments.push({ ...segment, gtids });
    }
    shared = intersect(parse(line.start), shared ?? parse(line.start));
  }
  return {
    history,
    backups: backups.sort((a, b) =>
      Number(count(a.gtids) - count(b.gtids)) || a.takenAt - b.takenAt
    ),
    segments: segments.sort((a, b) => Number(count(a.before) - count(b.before))),
  };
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
  return histories.find((one) => one.number === parent && one.number < number);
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

/** The transactions that need no archiving: they are archived, or older than every backup. */
export function coveredBy({ history, backups, segments }: Lineage): GtidSet {
  const floor = union(parse(history.start), backups[0]?.gtids ?? emptySet);
  return intactOf(segments).reduce((all, { gtids }) => union(all, gtids), floor);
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

export function rangesOf({ history, backups, segments }: Lineage): readonly Range[] {
  const ranges: Range[] = [];
  for (const backup of backups) {
    const inherited = backup.history !== history.number;
    const from = inherited ? beginningOf(history, segments) : backup.takenAt;
    const previous = ranges.at(-1);
    // A later backup does not extend a range: commits during its copy may not be archived.
    if (previous !== undefined && contains(previous.gtids, backup.gtids)) continue;
    const chain = chainFrom(backup.gtids, intactOf(segments));
    if (inherited && !contains(chain.gtids, parse(history.start))) continue;
    const own = chain.segments.filter((segment) => segment.history === history.number);
    const to = own.reduce((last, { lastAt }) => Math.max(last, lastAt), from);
    ranges.push({ history: history.number, from, to, gtids: chain.gtids });
  }
  return ranges;
}

/** The record of a history is written late if the repository was unreachable when the history began. */
export function beginningOf(history: History, segments: readonly Segment[]): number {
  return segments.filter((segment) => segment.history === history.number)
    .reduce((first, { firstAt }) => Math.min(first, firstAt), history.createdAt);
}

export function intactOf(segments: readonly Segment[]): readonly Segment[] {
  return segments.filter(({ damaged }) => !damaged);
}

/** True if another cluster still archives into `other`, which happens when a restored copy shares the repository. */
export function runsBeside(catalog: Catalog, other: History, history: History): boolean {
  if (other.cluster === history.cluster) return false;
  const first = catalog.histories.find(({ cluster }) => cluster === history.cluster) ?? history;
  return other.number > first.number ||
    catalog.segments.some((one) => one.history === other.number && one.lastAt > first.createdAt);
}
