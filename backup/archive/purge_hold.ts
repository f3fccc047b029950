/** Keeps binary logs on the server until they are archived, up to a limit in bytes. */
import { contains, parse } from "../../mysql/gtid.ts";
import type { BinaryLog } from "../../mysql/plans/plan_purge.ts";

export interface ArchiveHold {
  /** What needs no archiving any more; null if that is unknown. */
  readonly covered: string | null;
  readonly bytesMax: number;
}

/** Counts of files, from the oldest. */
export interface Releasable {
  readonly archived: number;
  /** Those, and as many more as it takes to stay within the limit. */
  readonly released: number;
}

/** Without a repository, `hold` is null and nothing is held. */
export function releasable(logs: readonly BinaryLog[], hold: ArchiveHold | null): Releasable {
  if (hold === null) return { archived: logs.length, released: logs.length };
  const covered = parse(hold.covered ?? "");
  let archived = 0;
  // The content of a file is known from the set of previous GTIDs in the next one.
  for (const { previous } of logs.slice(1)) {
    if (previous === null || hold.covered === null || !contains(covered, parse(previous))) break;
    archived++;
  }
  let released = archived;
  let held = logs.slice(archived).reduce((sum, { bytes }) => sum + bytes, 0);
  while (held > hold.bytesMax) held -= logs[released++]!.bytes;
  return { archived, released };
}
