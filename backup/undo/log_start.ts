/** Finds the transactions that precede a range, so that an undo need not read them. Pure. */
import { emptySet, type GtidSet, intersect, isEmpty, union } from "../../mysql/gtid.ts";
import { recordsOf, type Segment } from "../repository/segments.ts";
import type { Selection } from "./selection.ts";

export function mayOverlap(segment: Segment, range: Selection["range"]): boolean {
  if ("from" in range) return segment.lastAt >= range.from && segment.firstAt <= range.to;
  return !isEmpty(intersect(segment.gtids, range));
}

/** `before` returns all that precedes a segment, also from before archiving began. */
export function archivedBefore(
  segments: readonly Segment[],
  range: Selection["range"],
  before: (segment: Segment) => GtidSet,
): GtidSet {
  const parts = () =>
    segments.values().flatMap((one) => mayOverlap(one, range) ? recordsOf([one]) : [one]);
  const wanted = "from" in range
    ? parts().filter((one) => mayOverlap(one, range)).reduce(
      (all, one) => union(all, one.gtids),
      emptySet,
    )
    : range;
  // A gap before any other segment may lie in the time range.
  return parts().filter(({ firstAt }) => !("from" in range) || firstAt < range.from)
    .flatMap((one) => [before(one), union(before(one), one.gtids)])
    .filter((gtids) => isEmpty(intersect(gtids, wanted)))
    .reduce(union, emptySet);
}

/**
 * A binary search for the last file that begins before the range. `probe` returns the transactions before
 * such a file, and null for a later one. After `probesMax`, an earlier file has to suffice.
 */
export async function loggedBefore(
  files: readonly string[],
  probe: (file: string) => Promise<GtidSet | null>,
  probesMax: number,
): Promise<GtidSet> {
  let found = emptySet;
  let low = 0;
  let high = files.length;
  for (let left = probesMax; left > 0 && low < high; left--) {
    const middle = left === 1 && low === 0 ? 0 : (low + high) >> 1;
    const before = await probe(files[middle]!);
    if (before === null) high = middle;
    else low = middle + 1;
    found = before ?? found;
  }
  return found;
}
