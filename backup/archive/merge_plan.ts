/** Chooses the segments to merge: new ones at once, and those that are still small again when their day has ended. */
import { compare, type GtidSet, union } from "../../mysql/gtid.ts";
import type { Catalog, Segment } from "../repository/catalog.ts";
import { dayOf, hasSmallPieces, recordsOf } from "../repository/segments.ts";

export type MergeGroup = readonly [Segment, ...Segment[]];

/** A search that matches the index of a segment reads all of it. */
const groupBytesMax = 256 * 2 ** 20;

/** Runs of consecutive segments, newest first. `history` is the one being written. */
export function* mergeGroups(
  { segments, backups }: Catalog,
  { history, now }: { readonly history: number; readonly now: number },
): Generator<MergeGroup> {
  const sorted = segments.toSorted((a, b) => a.name < b.name ? -1 : 1);
  const last = sorted.findLast((segment) => segment.history === history);
  const growing = last?.run?.lastName ?? last?.name;
  const isCandidate = (record: Segment) =>
    record.name !== growing && !record.damaged && hasSmallPieces(record) &&
    (record.merged === undefined || dayOf(record) < dayOf({ lastAt: now }));
  // The records of a long backlog fit in memory only day by day.
  for (const ofDay of [...Map.groupBy(sorted, dayOf).values()].reverse()) {
    const records = recordsOf(ofDay).filter(isCandidate);
    yield* groupsOf(records, backups)
      .filter((group) => group.length > 1 || group[0].merged === undefined).reverse();
  }
}

interface OpenGroup {
  readonly segments: [Segment, ...Segment[]];
  readonly kind: string;
  end: GtidSet;
  bytes: number;
}

function groupsOf(segments: Iterable<Segment>, backups: Catalog["backups"]): readonly MergeGroup[] {
  const groups: OpenGroup[] = [];
  for (const segment of segments) {
    // A group ends at a backup, so that a restore from that backup does not depend on much older logs.
    const backup = backups.filter(({ takenAt }) => takenAt <= segment.lastAt).length;
    const kind = JSON.stringify([segment.history, backup, segment.recipients, segment.server]);
    const end = union(segment.before, segment.gtids);
    const group = groups.findLast((group) =>
      group.kind === kind && compare(group.end, segment.before) === "equal"
    );
    if (group === undefined || group.bytes + segment.bytes > groupBytesMax) {
      groups.push({ segments: [segment], kind, end, bytes: segment.bytes });
      continue;
    }
    group.segments.push(segment);
    group.end = end;
    group.bytes += segment.bytes;
  }
  return groups.map((group) => group.segments);
}
