/** Selects the next run of transactions to archive from a server's binary log. Only GTIDs decide, never file names. */
import { Buffer } from "node:buffer";
import { contains, type GtidSet, intersect, isEmpty, union } from "../../mysql/gtid.ts";
import { openLogFile } from "../../mysql/binary_log/files.ts";
import { GtidCollector, holds, LogFile } from "../../mysql/binary_log/log_file.ts";

/** Consecutive transactions of one file. */
export interface Cut {
  readonly path: string;
  readonly start: number;
  readonly end: number;
  /** Everything in the server's log before `start`. */
  readonly before: GtidSet;
  readonly gtids: GtidSet;
  readonly firstAt: number;
  readonly lastAt: number;
}

/** A single transaction may be larger. */
const cutBytesMax = 32 * 2 ** 20;

interface Cursor {
  readonly path: string;
  readonly header: Uint8Array;
  readonly offset: number;
  readonly before: GtidSet;
}

export class LogCutter {
  /** The end of the last cut, so that a round does not scan a whole file again. */
  #cursor: Cursor | null = null;

  /**
   * The first run of `wanted` transactions; null if the log has none of them.
   *
   * @param paths the files that the server's index lists, oldest first.
   * @param wanted only transactions that the server has executed, because those are complete in the file.
   * @param splitAt commit times that no cut spans.
   */
  next(paths: readonly string[], wanted: GtidSet, splitAt: readonly number[] = []): Cut | null {
    if (isEmpty(wanted)) return null;
    const first = paths.findLastIndex((path) => {
      using file = openLogFile(path);
      return isEmpty(intersect(file.previous, wanted));
    });
    for (const path of paths.slice(Math.max(0, first))) {
      using file = openLogFile(path);
      const cut = this.#cut(file, wanted, splitAt);
      if (cut === null) continue;
      const before = union(cut.before, cut.gtids);
      this.#cursor = { path, header: file.header, offset: cut.end, before };
      return cut;
    }
    return null;
  }

  #cut(file: LogFile, wanted: GtidSet, splitAt: readonly number[]): Cut | null {
    const from = this.#resumeIn(file, wanted) ??
      { offset: file.header.length, before: file.previous };
    const skipped = new GtidCollector();
    const taken = new GtidCollector();
    let start = -1;
    let end = -1;
    let firstAt = Infinity;
    let lastAt = 0;
    for (const transaction of file.transactions(from.offset)) {
      if (!holds(wanted, transaction)) {
        if (start >= 0) break;
        skipped.add(transaction);
        continue;
      }
      if (splitAt.some((at) => firstAt < at && at <= transaction.at)) break;
      if (start < 0) start = transaction.start;
      end = transaction.end;
      taken.add(transaction);
      firstAt = Math.min(firstAt, transaction.at);
      lastAt = Math.max(lastAt, transaction.at);
      if (end - start >= cutBytesMax) break;
    }
    if (start < 0) return null;
    const before = union(from.before, skipped.set);
    return { path: file.path, start, end, before, gtids: taken.set, firstAt, lastAt };
  }

  #resumeIn(file: LogFile, wanted: GtidSet): Cursor | null {
    const cursor = this.#cursor;
    const valid = cursor !== null && cursor.path === file.path && cursor.offset <= file.size &&
      Buffer.from(cursor.header).equals(file.header) &&
      contains(file.previous, intersect(cursor.before, wanted));
    return valid ? cursor : null;
  }
}

/** The bytes of a cut as a binary log of its own. */
export async function* contentOf({ path, start, end }: Cut): AsyncIterable<Uint8Array> {
  using file = openLogFile(path);
  yield file.header;
  yield* file.copy(start, end);
}
