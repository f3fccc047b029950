/** Summarizes a catalog for the status, and decides whether the newest point can be restored from a backup. */
import type { RoundResult } from "../../../backup/archive/archiver.ts";
import { entriesMax } from "../../../backup/physical/inventory.ts";
import { failedDrills, listedRanges } from "../../../backup/restore/ranges.ts";
import {
  type Backup,
  baseOf,
  type Catalog,
  type Damage,
  isFull,
  isUnreadable,
  keysNeeded,
  lineageOf,
} from "../../../backup/repository/catalog.ts";
import { withPlausibleTimes } from "../../../backup/repository/clock_jumps.ts";
import { leaseOf, presentOf, rivalOf } from "../../../backup/repository/ownership.ts";
import { describeTable } from "../../../mysql/facts/engines.ts";
import { contains, emptySet, formatLine, isEmpty, subtract } from "../../../mysql/gtid.ts";
import type { Overview } from "../../schemas/backup.ts";

const listedMax = 50;

export function contentsOf(
  stored: Catalog,
  now = Infinity,
): Pick<Overview, "ranges" | "backups" | "lastDrill"> {
  const present = presentOf(stored, now);
  const catalog = withPlausibleTimes(stored, present);
  const drill = catalog.drills.filter(({ applier }) => !applier).toSorted((a, b) =>
    a.endedAt - b.endedAt
  ).at(-1);
  return {
    ranges: listedRanges(catalog, present),
    backups: catalog.backups.toSorted((a, b) => a.takenAt - b.takenAt).map((backup) =>
      summaryOf(catalog, backup)
    ),
    lastDrill: drill === undefined ? null : {
      endedAt: drill.endedAt,
      node: drill.node,
      ok: drill.ok,
      seconds: drill.seconds,
      message: drill.message,
    },
  };
}

function summaryOf(catalog: Catalog, backup: Backup): Overview["backups"][number] {
  const { name, history, takenAt, source, takenBy, bytes, storedBytes, serverVersion } = backup;
  const { base, fullReason, monthly } = backup;
  const isDamaged = (item: Backup | undefined) =>
    item === undefined || item.damaged || isUnreadable(catalog, item);
  return {
    name,
    history,
    takenAt,
    kind: isFull(backup) ? "full" : "differential",
    ...base !== undefined && { base, baseDamaged: isDamaged(baseOf(catalog, backup)) },
    ...fullReason !== undefined && { fullReason },
    ...monthly && { monthly },
    ...storedBytes > backup.dataBytes && { hasBlockHashes: true },
    source,
    ...takenBy !== undefined && { takenBy },
    bytes,
    storedBytes,
    damaged: isDamaged(backup),
    serverVersion,
    excluded: (backup.excluded ?? []).map(describeTable),
  };
}

export function overviewOf(
  id: string,
  { catalog, history, covered, unavailable, purged }: RoundResult,
  damage: Damage,
  now = Infinity,
): Overview {
  const { ranges, backups, lastDrill } = contentsOf(catalog, now);
  const lineage = lineageOf(catalog, history);
  const newest = lineage.backups.at(-1);
  const replayed = lineage.segments.filter(({ gtids }) => newest && !contains(newest.gtids, gtids));
  const available = leaseOf(catalog, history.cluster)?.recipients;
  const failed = newest === undefined ? [] : failedDrills(catalog, newest, covered);
  const rival = rivalOf(catalog, history);
  const { number, reason, createdAt } = history;
  const listed = new Set(backups.slice(-listedMax).flatMap(({ name, base }) => [name, base]));
  return {
    id,
    history: { number, reason, createdAt },
    ranges: ranges.slice(-listedMax),
    backups: backups.filter(({ name }) => listed.has(name)).map((backup) => ({
      ...backup,
      excluded: backup.excluded?.slice(0, entriesMax),
    })),
    lastDrill,
    gap: formatLine(subtract(unavailable, newest?.gtids ?? emptySet)),
    applierErrors: catalog.drills.filter(({ applier }) => applier).slice(-listedMax).map((
      record,
    ) => ({
      gtid: record.limit?.gtids ?? "",
      message: record.message,
      current: failed.includes(record),
    })),
    missingObjects: [...new Set([...catalog.unreadable, ...damage.objects])].slice(0, listedMax),
    missingKeys: available && keysNeeded([...lineage.backups, ...lineage.segments], available),
    keyReplaced: available && newest && keysNeeded([newest, ...replayed], available).length > 0,
    shared: rival && { own: history.cluster, other: rival.cluster },
    covered: formatLine(covered),
    wanted: formatLine(unavailable),
    purged: isEmpty(unavailable) ? "" : purged,
  };
}
