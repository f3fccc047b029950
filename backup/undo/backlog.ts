/** Limits how much of the binary log a batch reads while it has locked rows. Pure. */
import type { LogPosition } from "../archive/server_log.ts";

export const lockedBytesMax = 8 * 2 ** 20;
const caughtUpBytes = lockedBytesMax / 2;
/** One large transaction also makes a read longer than the previous one. */
const longerReadsMax = 3;
const attemptsMax = 20;

export class LargeBacklog extends Error {
  constructor() {
    super("the primary writes its binary log faster than the undo can read it");
  }
}

/** `ends` has the end of each file in order, and may be empty if both positions are in one file. */
export function bytesBetween(
  from: LogPosition,
  to: LogPosition,
  ends: readonly LogPosition[],
): number {
  const indexOf = ({ file }: LogPosition) => ends.findIndex((end) => end.file === file);
  if (from.file !== to.file && indexOf(from) < 0) return Infinity;
  return ends.slice(indexOf(from), indexOf(to)).reduce(
    (sum, { offset }) => sum + offset,
    to.offset - from.offset,
  );
}

/** Runs `work` when little is left to `read`, and again if it has rolled back with a LargeBacklog. */
export async function whenCaughtUp(
  read: () => Promise<number>,
  work: () => Promise<void>,
): Promise<void> {
  for (let attempt = 1;; attempt++) {
    await catchUp(read);
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof LargeBacklog) || attempt === attemptsMax) throw error;
    }
  }
}

async function catchUp(read: () => Promise<number>): Promise<void> {
  let longerReads = 0;
  for (let bytes = Infinity; bytes > caughtUpBytes;) {
    const earlier = bytes;
    bytes = await read();
    if (bytes >= earlier && ++longerReads === longerReadsMax) throw new LargeBacklog();
  }
}
