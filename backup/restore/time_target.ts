/** Turns the time of `restore --time` into a GTID set. Only pieces with commits on both sides of it are read. */
import { GtidCollector, holds } from "../../mysql/binary_log/log_file.ts";
import { contains, emptySet, type GtidSet, subtract, union } from "../../mysql/gtid.ts";
import { has } from "../../mysql/capabilities.ts";
import { parseVersion } from "../../mysql/version.ts";
import { openPieces, piecesOf, recordsWith, type StoredPiece } from "../archive/pieces.ts";
import { type Lineage, rangesOf, type Segment } from "../repository/catalog.ts";
import type { Repository } from "../repository/repository.ts";
import { formatTime } from "./target.ts";
import { TimeCut } from "./time_cut.ts";

interface TimeRequest {
  readonly at: number;
  readonly now: number;
  /** What the primary had committed at some moment after `at`. */
  readonly committed?: GtidSet | undefined;
}

export interface Resolved {
  readonly gtids: GtidSet;
  /** Must confirm the transactions beside the target. */
  readonly cut?: TimeCut;
}

/** The set at the target, or the reason why it is unknown. */
export async function resolveTime(
  repository: Repository,
  lineage: Lineage,
  request: TimeRequest,
): Promise<Resolved | string> {
  const { at, now } = request;
  const notCovered = `${formatTime(at)} is not covered; --latest restores the newest point`;
  const range = rangeAt(lineage, request, Infinity);
  if (range === undefined) return notCovered;
  if (at >= range.to) return { gtids: range.gtids };
  const hasCommitTimes = lineage.backups.every(({ serverVersion }) => {
    const read = parseVersion(serverVersion);
    return !read.ok || has(read.version, "commit times in the binary log");
  });
  const cut = new TimeCut({ at, now, from: range.from, hasCommitTimes });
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
  // Two members may have archived the same transactions.
  let seen = emptySet;
  for (const run of segments) {
    if (contains(seen, run.gtids)) continue;
    const unseen = subtract(run.gtids, seen);
    for (const segment of cut.divides(run) ? recordsWith([run], unseen) : [run]) {
      if (!cut.divides(segment)) {
        cut.add(segment, () => segment.before);
        continue;
      }
      for await (const piece of piecesOf(repository, [segment], unseen)) {
        if (cut.divides(piece)) await scanPiece(repository, piece, cut);
        else cut.add(piece, () => piece.before);
      }
    }
    seen = union(seen, run.gtids);
  }
}

async function scanPiece(repository: Repository, piece: StoredPiece, cut: TimeCut): Promise<void> {
  const passed = new GtidCollector();
  const before = () => union(piece.before, passed.set);
  for await (const { file } of openPieces(repository, [piece])) {
    for (const transaction of file.transactions()) {
      const { at } = transaction;
      if (holds(piece.gtids, transaction)) cut.add({ firstAt: at, lastAt: at }, before);
      passed.add(transaction);
    }
  }
}
