/** Turns the time of `restore --time` into a GTID set. Only the pieces that decide it are read. */
import { eventType, readQuery } from "../../mysql/binary_log/events.ts";
import {
  GtidCollector,
  gtidOf,
  holds,
  type LogFile,
  type Transaction,
} from "../../mysql/binary_log/log_file.ts";
import { contains, emptySet, type GtidSet, subtract, union } from "../../mysql/gtid.ts";
import { has } from "../../mysql/capabilities.ts";
import { parseVersion } from "../../mysql/version.ts";
import { openPieces, piecesOf, recordsWith, type StoredPiece } from "../archive/pieces.ts";
import {
  isReadable,
  type Lineage,
  rangesOf,
  type Segment,
  unionOf,
} from "../repository/catalog.ts";
import { DamagedObject } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { ColdObject } from "../repository/store.ts";
import { formatTime } from "./target.ts";
import { type Edges, type Span, TimeCut } from "./time_cut.ts";

/** An empty transaction has about 240 bytes. */
const emptyBytesMax = 512;

interface TimeRequest {
  readonly at: number;
  readonly now: number;
  readonly hostNow: number;
  /** What the primary had committed at some moment after `at`. */
  readonly committed?: GtidSet | undefined;
}

export interface Resolved {
  readonly gtids: GtidSet;
  /** Must confirm the transactions beside the target. */
  readonly cut?: TimeCut;
  readonly warnings?: readonly string[];
}

/** The set at the target, or the reason why it is unknown. */
export async function resolveTime(
  repository: Repository,
  lineage: Lineage,
  request: TimeRequest,
): Promise<Resolved | string> {
  const { at, now, hostNow } = request;
  const notCovered = `${formatTime(at)} is not covered; --latest restores the newest point`;
  const range = rangeAt(lineage, request, Infinity);
  if (range === undefined) return notCovered;
  if (at >= range.to) return { gtids: range.gtids };
  const hasCommitTimes = lineage.backups.every(({ serverVersion }) => {
    const read = parseVersion(serverVersion);
    return !read.ok || has(read.version, "commit times in the binary log");
  });
  const cut = new TimeCut({ at, now, hostNow, from: range.from, hasCommitTimes });
  await scan(repository, lineage.segments, cut);
  if (cut.gtids !== null) return { gtids: cut.gtids, cut };
  // Times in the future have made the range look longer than it is.
  const real = rangeAt(lineage, request, cut.keptUntil);
  return real === undefined ? notCovered : { gtids: real.gtids, cut };
}

/** Damaged segments count here, because the pieces before the damage may be all that is needed. */
function rangeAt(lineage: Lineage, { at, committed }: TimeRequest, lastAtMax: number) {
  const segments = lineage.segments.map((segment) =>
    segment.damaged || segment.lastAt > lastAtMax
      ? { ...segment, damaged: false, lastAt: Math.min(segment.lastAt, lastAtMax) }
      : segment
  );
  return rangesOf({ ...lineage, segments }).find(({ from, to, gtids }) =>
    from <= at && (at <= to || (committed !== undefined && contains(gtids, committed)))
  );
}

async function scan(
  repository: Repository,
  segments: readonly Segment[],
  cut: TimeCut,
): Promise<void> {
  // The stored times of a partial record include those of its discarded transactions.
  const isNeeded = (span: Span & Pick<Segment, "isPartial">) =>
    span.isPartial || cut.dependsOn(span);
  // Two members may have archived the same transactions.
  let seen = emptySet;
  for (const run of segments) {
    if (contains(seen, run.gtids)) continue;
    const unseen = subtract(run.gtids, seen);
    for (const segment of isNeeded(run) ? recordsWith([run], unseen) : [run]) {
      const pieces = isNeeded(segment)
        ? await Array.fromAsync(piecesOf(repository, [segment], unseen))
          .catch((error) =>
            cut.divides(segment) ? Promise.reject(error) : ifUnreadable(error, null)
          )
        : null;
      if (pieces === null) cut.add(segment, () => segment.before);
      for (const piece of pieces ?? []) {
        const isScanned = isNeeded({ ...piece, isPartial: !!segment.isPartial && !piece.whole }) &&
          await scanPiece(repository, piece, cut);
        if (!isScanned) cut.add(piece, () => piece.before);
      }
    }
    seen = union(seen, run.gtids);
  }
}

/** False if the piece is unreadable, and its stored times are enough. */
async function scanPiece(
  repository: Repository,
  piece: StoredPiece,
  cut: TimeCut,
): Promise<boolean> {
  const passed = new GtidCollector();
  const before = () => union(piece.before, passed.set);
  const visit = (transaction: Transaction, file: LogFile) => {
    const { at } = transaction;
    if (holds(piece.gtids, transaction)) {
      const isEmpty = isEmptyTransaction(file, transaction);
      cut.add({ firstAt: at, lastAt: at, gtid: gtidOf(transaction), isEmpty }, before);
    }
    passed.add(transaction);
  };
  return await visitPiece(repository, piece, visit, { isRequired: cut.divides(piece) });
}

/** Why the cut may be wrong, with the remedy; otherwise null. */
export async function ambiguityOf(
  repository: Repository,
  { segments }: Lineage,
  cut: TimeCut,
  edges: Edges,
): Promise<string | null> {
  const after = cut.behindIfAfter(edges);
  // The stored times of a piece include those of its empty transactions.
  if (after !== null && !await mayKeepChangeAfter(repository, segments, cut, after)) {
    cut.keptUntil = after;
  }
  return cut.problem(edges);
}

async function mayKeepChangeAfter(
  repository: Repository,
  segments: readonly Segment[],
  { gtids, keptUntil }: TimeCut,
  after: number,
): Promise<boolean> {
  const kept = gtids ?? unionOf(segments);
  const overlaps = ({ firstAt, lastAt }: Span) => lastAt > after && firstAt <= keptUntil;
  for (const record of recordsWith(segments.filter(overlaps), kept).filter(overlaps)) {
    for await (const piece of piecesOf(repository, [record], kept)) {
      if (!overlaps(piece)) continue;
      let isFound = false;
      const isRead = await visitPiece(repository, piece, (transaction, file) => {
        isFound ||= overlaps({ firstAt: transaction.at, lastAt: transaction.at }) &&
          holds(piece.gtids, transaction) && !isEmptyTransaction(file, transaction);
      });
      if (isFound || !isRead) return true;
    }
  }
  return false;
}

/** False if the piece is unreadable. The restore may not need it. */
async function visitPiece(
  repository: Repository,
  piece: StoredPiece,
  visit: (transaction: Transaction, file: LogFile) => void,
  { isRequired = false } = {},
): Promise<boolean> {
  if (!isRequired && !isReadable(piece, repository.recipients)) return false;
  try {
    for await (const { file } of openPieces(repository, [piece])) {
      for (const transaction of file.transactions()) visit(transaction, file);
    }
    return true;
  } catch (error) {
    if (isRequired) throw error;
    return ifUnreadable(error, false);
  }
}

function ifUnreadable<Result>(error: unknown, result: Result): Result {
  if (error instanceof DamagedObject || error instanceof ColdObject) return result;
  throw error;
}

function isEmptyTransaction(file: LogFile, { start, end }: Transaction): boolean {
  if (end - start > emptyBytesMax) return false;
  const [, ...events] = file.events(start, end);
  return events.length === 2 && events.every(({ type }) => type === eventType.query) &&
    events.every((event) => /^(BEGIN|COMMIT)/.test(readQuery(file.body(event)).text));
}
