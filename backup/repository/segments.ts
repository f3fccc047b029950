/**
 * The segments of a catalog. A busy cluster writes thousands a day, so one `Segment` may stand for a
 * run of consecutive ones. It has their transactions, times and sizes. Code that needs the name or the
 * objects of each calls `recordsOf`.
 */
import { compare, formatLine, type GtidSet, parse, union } from "../../mysql/gtid.ts";
import type { SegmentRecord } from "./records.ts";

const smallPieceBytes = 4 * 2 ** 20;
const runLengthMax = 256;
/** MySQL 5.7 logs the start of a statement instead of the commit time, so neighbors overlap. */
const overlapMsMax = 60_000;
const dayMs = 86_400_000;

export interface Encrypted {
  /** Any one of these keys decrypts it. Empty without encryption. */
  readonly recipients: readonly string[];
}

export interface Segment extends Encrypted, Pick<SegmentRecord, "merged" | "server"> {
  /** Of the first record of a run. */
  readonly name: string;
  readonly history: number;
  readonly before: GtidSet;
  readonly gtids: GtidSet;
  readonly firstAt: number;
  readonly lastAt: number;
  readonly pieces: number;
  /** Uncompressed. */
  readonly bytes: number;
  readonly objects: number;
  readonly storedBytes: number;
  readonly damaged: boolean;
  /** In a lineage: it also holds transactions that the history has discarded, which `gtids` leaves out. */
  readonly isPartial?: boolean;
  readonly run?: Run;
}

/** The segments at these positions of the catalog's table. */
export type SegmentSource = (start: number, end: number) => Iterable<Segment>;

interface Run {
  readonly source: SegmentSource;
  readonly start: number;
  readonly end: number;
  readonly lastName: string;
}

/** All but the pieces and the statement index of a record, as JSON. */
export function summarizeSegment(record: SegmentRecord) {
  const { name, history, before, server, recipients, merged, pieces } = record;
  const parts = pieces.flatMap((piece) => piece.parts);
  return {
    name,
    history,
    before,
    gtids: formatLine(parse(pieces.map((piece) => piece.gtids).join(","))),
    firstAt: Math.min(...pieces.map((piece) => piece.firstAt)),
    lastAt: Math.max(...pieces.map((piece) => piece.lastAt)),
    server,
    recipients,
    merged,
    pieces: pieces.length,
    bytes: totalBytes(pieces),
    objects: parts.length,
    storedBytes: totalBytes(parts),
  };
}

export type SegmentSummary = ReturnType<typeof summarizeSegment>;

export function segmentOf(summary: SegmentSummary): Segment {
  const { before, gtids, recipients = [] } = summary;
  return { ...summary, before: parse(before), gtids: parse(gtids), recipients, damaged: false };
}

export function totalBytes(items: Iterable<{ readonly bytes: number }>): number {
  return Iterator.from(items).reduce((sum, { bytes }) => sum + bytes, 0);
}

export function hasSmallPieces({ bytes, pieces }: Pick<Segment, "bytes" | "pieces">): boolean {
  return bytes < pieces * smallPieceBytes;
}

/** In UTC. All records of a run have the same one. */
export function dayOf({ lastAt }: Pick<Segment, "lastAt">): number {
  return Math.floor(lastAt / dayMs);
}

/** The items, with each run replaced by one segment for each of its records. */
export function* recordsOf<Item extends { readonly name: string }>(
  items: Iterable<Item>,
): Generator<Item | Segment, undefined> {
  for (const item of items) {
    const { run, damaged = false } = item as Partial<Segment>;
    if (run === undefined) yield item;
    else for (const segment of run.source(run.start, run.end)) yield { ...segment, damaged };
  }
}

/** Forms runs from segments that arrive in the order of their keys. */
export class RunBuilder {
  readonly segments: Segment[] = [];
  readonly #source: SegmentSource;
  #last: { readonly segment: Segment; readonly position: number } | null = null;

  constructor(source: SegmentSource) {
    this.#source = source;
  }

  add(segment: Segment, position: number): void {
    const last = this.#last;
    const joined = this.segments.at(-1);
    const start = joined?.run?.start ?? position - 1;
    this.#last = { segment, position };
    const joins = joined !== undefined && last?.position === position - 1 &&
      position - start < runLengthMax && continues(last.segment, segment);
    if (!joins) return void this.segments.push(segment);
    this.segments[this.segments.length - 1] = {
      ...joined,
      gtids: union(joined.gtids, segment.gtids),
      merged: undefined,
      firstAt: Math.min(joined.firstAt, segment.firstAt),
      lastAt: Math.max(joined.lastAt, segment.lastAt),
      pieces: joined.pieces + segment.pieces,
      bytes: joined.bytes + segment.bytes,
      objects: joined.objects + segment.objects,
      storedBytes: joined.storedBytes + segment.storedBytes,
      run: { source: this.#source, start, end: position + 1, lastName: segment.name },
    };
  }

  /** The next segment does not join the previous one. */
  endRun(): void {
    this.#last = null;
  }
}

/** A clock that goes back ends a run. */
function continues(earlier: Segment, later: Segment): boolean {
  return earlier.history === later.history && earlier.server === later.server &&
    earlier.lastAt - later.firstAt < overlapMsMax && dayOf(earlier) === dayOf(later) &&
    String(earlier.recipients) === String(later.recipients) &&
    earlier.damaged === later.damaged &&
    compare(union(earlier.before, earlier.gtids), later.before) === "equal";
}

/** Divides a run wherever the kind of its records changes. */
export function splitRun(
  segment: Segment,
  kindOf: (record: Segment) => string,
): readonly Segment[] {
  if (segment.run === undefined) return [segment];
  const builder = new RunBuilder(segment.run.source);
  let position = segment.run.start;
  let previous: string | undefined;
  for (const record of recordsOf([segment])) {
    const kind = kindOf(record);
    if (kind !== previous) builder.endRun();
    builder.add(record, position++);
    previous = kind;
  }
  return builder.segments;
}

/** With more names, as after the loss of many objects, neighbors stay in one run. */
const separateNamesMax = 2_000;

/** Divides the runs so that none has records both with and without one of these names. */
export function splitByNames(
  segments: readonly Segment[],
  names: ReadonlySet<string>,
  { keepsRuns = names.size > separateNamesMax } = {},
): readonly Segment[] {
  const kindOf = ({ name }: Segment) => {
    if (!names.has(name)) return "";
    return keepsRuns ? "named" : name;
  };
  return segments.flatMap((segment) => {
    const { name: first, run } = segment;
    const isAffected = run && names.values().some((name) => first <= name && name <= run.lastName);
    return isAffected ? splitRun(segment, kindOf) : segment;
  });
}
