/** The ranges that are listed as recoverable: those of the catalog, less what a drill or a replica has failed to apply. */
import { contains, type GtidSet, intersect, isEmpty, parse } from "../../mysql/gtid.ts";
import {
  type Backup,
  type Catalog,
  isUnreadable,
  keysNeeded,
  type Lineage,
  lineageOf,
  type Range,
  rangesOf,
  unresolvedDrills,
} from "../repository/catalog.ts";
import { isFuture } from "../repository/clock_jumps.ts";
import type { Drill } from "../repository/records.ts";

export interface ListedRange extends Omit<Range, "gtids"> {
  /** The MySQL series that restores it, such as "8.4". */
  readonly series: string;
  /** From `keysNeeded`. */
  readonly keys: readonly string[];
}

export function seriesOf(version: string): string {
  return version.split(".", 2).join(".");
}

export function listedRanges(catalog: Catalog, now = Infinity): readonly ListedRange[] {
  return catalog.histories.flatMap((history) =>
    rangesIn(untilNow(lineageOf(catalog, history), now), catalog)
  );
}

/** Commit times in the future come from a wrong clock, and extend no range. */
export function untilNow(lineage: Lineage, now: number): Lineage {
  const segments = lineage.segments.map((segment) =>
    isFuture(segment.lastAt, now)
      ? { ...segment, lastAt: isFuture(segment.firstAt, now) ? 0 : segment.firstAt }
      : segment
  );
  return { ...lineage, segments };
}

function rangesIn(lineage: Lineage, catalog: Catalog): readonly ListedRange[] {
  // Consecutive backups of one series and key that the same drills affect share their ranges.
  const groups: { key: string; backups: [Backup, ...Backup[]] }[] = [];
  for (const backup of lineage.backups.filter((candidate) => !isUnreadable(catalog, candidate))) {
    const failures = failedDrills(catalog, backup).length;
    const key = `${seriesOf(backup.serverVersion)} ${failures} ${backup.recipients}`;
    if (groups.at(-1)?.key === key) groups.at(-1)?.backups.push(backup);
    else groups.push({ key, backups: [backup] });
  }
  const ranges = groups.flatMap(({ backups }) =>
    rangesOf({ ...lineage, backups }).flatMap(({ gtids, ...range }) => {
      const limits = failedDrills(catalog, backups[0], gtids).map(({ limit }) => limit?.at ?? 0);
      const to = Math.min(range.to, ...limits);
      return to < range.from
        ? []
        : [{ ...range, to, gtids, backups, series: seriesOf(backups[0].serverVersion) }];
    })
  );
  return ranges.map(({ gtids, backups, ...range }, index) => {
    const next = ranges[index + 1];
    const replaced = next !== undefined && next.from >= range.from && next.to >= range.to;
    const to = replaced ? Math.min(range.to, next.from) : range.to;
    const base = backups.findLast(({ takenAt }) => takenAt <= range.from) ?? backups[0];
    const replayed = lineage.segments.filter((segment) =>
      segment.firstAt <= to && contains(gtids, segment.gtids) &&
      !contains(base.gtids, segment.gtids)
    );
    return { ...range, to, keys: keysNeeded([base, ...replayed]) };
  });
}

/** The drills that failed at transactions which a replay from `backup` to `target` also applies. */
export function failedDrills(catalog: Catalog, backup: Backup, target?: GtidSet): readonly Drill[] {
  return unresolvedDrills(catalog).filter(({ limit, backup: name }) => {
    const failed = parse(limit?.gtids ?? "");
    // The drill replayed nothing, so it found the backup's own rows to differ.
    if (isEmpty(failed)) return limit !== undefined && name === backup.name;
    return !contains(backup.gtids, failed) && !isEmpty(intersect(failed, target ?? failed));
  });
}

/** The applier errors that a replay from one of the backups would meet. */
export function applierErrorsOf(catalog: Catalog): readonly string[] {
  const records = catalog.backups.flatMap((backup) =>
    backup.monthly ? [] : failedDrills(catalog, backup)
  );
  return [...new Set(records.filter(({ applier }) => applier).map(({ message }) => message))];
}
