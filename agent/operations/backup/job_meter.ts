/** A job's smoothed transfer rate and estimated time to completion. Pure. */
import type { CopyProgress } from "../../../backup/physical/copy_method.ts";
import type { JobProgress } from "../../schemas/jobs.ts";

export interface Meter {
  readonly at: number;
  readonly bytesDone: number;
  readonly bytesTotal: number | null;
  readonly bytesPerSecond: number;
  /** When the first bytes arrived, or null. A tool may spend a long time preparing before that. */
  readonly movingSince: number | null;
  /** When the byte count last grew. */
  readonly movedAt?: number;
}

/** The rate follows a change within about this time. */
const smoothingMs = 10_000;
/** Reports closer together than this are combined. */
const stepMsMin = 500;
/**
 * No estimate is made before this much time and data, because the start of a transfer is not
 * typical.
 */
const settledMs = 5_000;
const settledBytes = 16 * 1_048_576;

/** Updates the meter. `before` is null at the start of a transfer. */
export function advance(before: Meter | null, progress: CopyProgress, at: number): Meter {
  const { bytesDone, bytesTotal } = progress;
  // A lower byte count means a new transfer.
  if (before === null || bytesDone < before.bytesDone) {
    return { at, bytesDone, bytesTotal, bytesPerSecond: 0, movingSince: null };
  }
  const passedMs = at - before.at;
  if (passedMs < stepMsMin) return { ...before, bytesTotal };
  if (before.movingSince === null) {
    // The first burst of bytes does not give a rate yet.
    const movingSince = bytesDone > 0 ? at : null;
    return { at, bytesDone, bytesTotal, bytesPerSecond: 0, movingSince };
  }
  const rate = (bytesDone - before.bytesDone) * 1_000 / passedMs;
  // A plain mean at first, then an exponential moving average.
  const weight = Math.max(
    passedMs / (at - before.movingSince),
    1 - Math.exp(-passedMs / smoothingMs),
  );
  const bytesPerSecond = before.bytesPerSecond + weight * (rate - before.bytesPerSecond);
  return { ...before, at, bytesDone, bytesTotal, bytesPerSecond, ...rate > 0 && { movedAt: at } };
}

/** The progress shown to operators. `bytesDone` is the latest report. */
export function shown(meter: Meter, bytesDone: number): JobProgress {
  const { at, bytesTotal, bytesPerSecond, movingSince, movedAt = at } = meter;
  const left = bytesTotal === null ? null : Math.max(0, bytesTotal - bytesDone);
  // A transfer that waits, as for a lock, has no useful rate.
  const settled = movingSince !== null && at - movingSince >= settledMs &&
    at - movedAt < settledMs &&
    bytesDone >= settledBytes;
  // A finished transfer needs no estimate.
  const known = left === 0 || (left !== null && bytesPerSecond > 0 && settled);
  return {
    bytesDone,
    bytesTotal,
    bytesPerSecond: Math.round(bytesPerSecond),
    etaSeconds: known ? Math.ceil(left / Math.max(1, bytesPerSecond)) : null,
  };
}
