/**
 * Corrects the times that a wrong clock has left in the catalog. GTID sets give the true order of
 * the backups, and a record cannot come from the future.
 */
import { count } from "../../mysql/gtid.ts";
import type { Backup, Catalog } from "./catalog.ts";

/** Clocks that differ by less than this are not corrected. */
const skewMs = 5 * 60_000;

export function isFuture(at: number, now: number): boolean {
  return at > now + skewMs;
}

export function withPlausibleTimes(catalog: Catalog, now: number): Catalog {
  const times = new Map<Backup, number>();
  for (const [number, backups] of Map.groupBy(catalog.backups, ({ history }) => history)) {
    const next = catalog.histories.find(({ parent }) => parent === number);
    const endedAt = Math.min(now, next?.createdAt ?? now);
    for (const [backup, at] of misdatedIn(backups, { now, endedAt })) times.set(backup, at);
  }
  const backups = catalog.backups.map((backup) =>
    times.has(backup) ? { ...backup, takenAt: times.get(backup)! } : backup
  );
  const leases = catalog.leases.map((lease) =>
    isFuture(lease.position?.at ?? 0, now) ? { ...lease, position: undefined } : lease
  );
  return { ...catalog, backups, leases, drills: orderedDrills({ ...catalog, backups }, now) };
}

/**
 * The wrongly dated backups of one history, each with the latest time that it can have. An earlier
 * time would make retention delete the backups before it too soon.
 */
function* misdatedIn(
  backups: readonly Backup[],
  { now, endedAt }: { readonly now: number; readonly endedAt: number },
): Generator<readonly [Backup, number]> {
  const sorted = backups.map((backup) => ({ backup, size: count(backup.gtids) }))
    .sort((a, b) => Number(a.size - b.size) || a.backup.takenAt - b.backup.takenAt);
  const waiting: Backup[] = [];
  let last = { at: -Infinity, size: -1n };
  function* before(at: number) {
    for (let backup; (backup = waiting.pop()) !== undefined;) yield [backup, --at] as const;
  }
  for (const { backup, size } of sorted) {
    if (isFuture(backup.takenAt, now) || isFuture(last.at, backup.takenAt)) waiting.push(backup);
    else last = { at: backup.takenAt, size };
    // Backups with equal transactions restore the same moment.
    if (size === last.size) yield* before(last.at);
  }
  yield* before(Math.max(endedAt, last.at + waiting.length + 1));
}

/** A wrongly dated drill follows its backup. If it failed, no drill from that backup can hide it. */
function orderedDrills({ drills, backups }: Catalog, now: number): Catalog["drills"] {
  const takenAt = new Map(backups.map(({ name, takenAt }) => [name, takenAt]));
  const plausible = drills.filter(({ endedAt }) => !isFuture(endedAt, now));
  if (plausible.length === drills.length) return drills;
  return drills.map((drill) => {
    if (plausible.includes(drill)) return drill;
    const others = drill.ok ? [] : plausible.filter(({ backup }) => backup === drill.backup);
    const times = others.map(({ endedAt }) => endedAt);
    return { ...drill, endedAt: Math.max(takenAt.get(drill.backup ?? "") ?? 0, ...times) + 1 };
  }).sort((a, b) => a.endedAt - b.endedAt);
}
