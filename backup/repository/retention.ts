/** Decides which backups and archived binary logs have expired. */
import { contains, count } from "../../mysql/gtid.ts";
import {
  type Backup,
  type Catalog,
  intactOf,
  isFull,
  isUnreadable,
  type Lineage,
  lineageOf,
  type Segment,
  successorsIn,
  unionOf,
} from "./catalog.ts";
import { withPlausibleTimes } from "./clock_jumps.ts";
import { ownHistories } from "./ownership.ts";
import type { History } from "./records.ts";

/** A backup stays if any rule keeps it. 0 disables a rule, and with the first two disabled everything stays. */
export interface RetentionPolicy {
  /** Counts full backups. Their differential backups stay with them. */
  readonly keepCount: number;
  /** Every point within this many days stays recoverable. */
  readonly keepDays: number;
  /** The first full backup of a month, in UTC, stays for this many further months. */
  readonly keepMonths?: number;
}

const dayMs = 86_400_000;
/** A listing that began before a merge may lack its result, so the sources stay this long. */
const supersededMs = 5 * 60_000;

interface RetentionOptions {
  /** The one that this cluster writes. */
  readonly history: History;
  readonly policy: RetentionPolicy;
  readonly now: number;
  /** The names of the backups that uploads and restores are using. */
  readonly reserved?: readonly string[];
}

export interface Expiry {
  /** In the order of removal: differential backups, full backups, and binary logs. */
  readonly expired: readonly (Backup | Segment)[];
  /** The backups that stay without the binary logs after them. */
  readonly monthly: readonly Backup[];
}

export const noExpiry: Expiry = { expired: [], monthly: [] };

export function expiryOf(stored: Catalog, options: RetentionOptions): Expiry {
  const { history, policy, now, reserved = [] } = options;
  if (policy.keepCount === 0 && policy.keepDays === 0) return noExpiry;
  const catalog = withPlausibleTimes(stored, now);
  const current = lineageOf(catalog, history);
  const newest = current.backups.at(-1);
  if (newest === undefined) return noExpiry;
  const own = ownHistories(catalog, history, now);
  const isForeign = (backup: Backup) =>
    catalog.histories.find(({ number }) => number === backup.history)?.cluster !== history.cluster;
  const candidates = catalog.backups.filter((backup) => own.has(backup.history))
    .sort((a, b) =>
      Number(isForeign(a)) - Number(isForeign(b)) || b.history - a.history || b.takenAt - a.takenAt
    );
  const intact = candidates.filter(({ damaged }) => !damaged);
  const full = intact.filter(isFull);
  const lineages = catalog.histories.map((history) => lineageOf(catalog, history));
  // A backup that a drill could not read stays for --allow-damaged, but replaces no other backup.
  const isSound = (backup: Backup) => !isUnreadable(catalog, backup);
  const soundFull = full.filter(isSound);
  const soundLineages = lineages.map((line) => ({
    ...line,
    backups: line.backups.filter(isSound),
  }));
  const counted = new Set(
    [full, soundFull].flatMap((list) => list.slice(0, policy.keepCount)).map(({ name }) => name),
  );
  const cutoff = policy.keepDays > 0 ? now - policy.keepDays * dayMs : Infinity;
  const wanted = [
    newest,
    // The next differential backup may be about to reserve it.
    ...full.filter((backup) => backup.history === history.number).slice(0, 1),
    ...intact.filter(({ name, base, takenAt }) => counted.has(base ?? name) || takenAt > cutoff),
    ...oldestNeeded(lineages, own, cutoff),
    ...oldestNeeded(soundLineages, own, cutoff),
    // A damaged backup stays until a newer one exists, so that its remains can still be salvaged.
    ...candidates.filter(({ damaged, takenAt }) => damaged && takenAt >= newest.takenAt),
    ...intact.filter(({ name }) => reserved.includes(name)),
    ...catalog.backups.filter(({ history }) => !own.has(history)),
  ];
  const kept = new Set(wanted.flatMap(({ name, base }) => [name, base ?? name]));
  const monthly = firstOfEachMonth(monthlyCandidates(soundFull, stored), options)
    .filter(({ name }) => !kept.has(name));
  const backups = candidates
    .filter(({ name }) => !kept.has(name) && !monthly.some((one) => one.name === name))
    .sort((a, b) => Number(isFull(a)) - Number(isFull(b)));
  const needed = segmentsAfter(lineages, kept);
  // The last segment may still be growing.
  const open = current.segments.at(-1)?.name;
  const segments = catalog.segments.filter(({ name, history }) =>
    own.has(history) && !needed.has(name) && name !== open
  );
  return { expired: [...backups, ...segments], monthly };
}

/** The oldest point to keep needs the last backup before it. Other clusters' histories keep the backups they need. */
function oldestNeeded(
  lineages: readonly Lineage[],
  own: ReadonlySet<number>,
  cutoff: number,
): readonly Backup[] {
  return lineages.flatMap(({ history: { number, createdAt }, backups }) => {
    const lastBefore = (time: number) => backups.findLast(({ takenAt }) => takenAt <= time) ?? [];
    const first = backups.find(({ history }) => history === number);
    if (!own.has(number)) return first ? [] : lastBefore(createdAt);
    // The clock may have been ahead when the history was created.
    const beganAt = Math.min(createdAt, first?.takenAt ?? Infinity);
    const next = lineages.find(({ history }) => history.number > number && own.has(history.number));
    const endedAt = next?.history.createdAt ?? Infinity;
    return endedAt > cutoff ? lastBefore(Math.max(cutoff, beganAt)) : [];
  });
}

/**
 * The backups with their stored times, because the correction is wrong if the clock is behind now.
 * A single misdated backup between two others must not stand for the month of its date.
 */
function monthlyCandidates(corrected: readonly Backup[], stored: Catalog): readonly Backup[] {
  const byName = new Map(stored.backups.map((backup) => [backup.name, backup]));
  const isRight = corrected.map(({ name, takenAt }) => byName.get(name)?.takenAt === takenAt);
  return corrected.filter(({ monthly }, index) =>
    monthly || isRight[index] || !isRight[index - 1] || !isRight[index + 1]
  ).map(({ name }) => byName.get(name)!);
}

/**
 * Prefers a backup that has all tables. If a wrong clock makes the first by date differ from the first
 * by its transactions, both stay.
 */
function firstOfEachMonth(
  backups: readonly Backup[],
  { policy: { keepMonths = 0 }, now }: RetentionOptions,
): readonly Backup[] {
  if (keepMonths === 0) return [];
  const isPartial = ({ excluded = [] }: Backup) => excluded.length > 0;
  const byTables = (a: Backup, b: Backup) => Number(isPartial(a)) - Number(isPartial(b));
  const byLog = (a: Backup, b: Backup) =>
    byTables(a, b) || a.history - b.history || Number(count(a.gtids) - count(b.gtids));
  const preferred = backups.filter(({ takenAt }) => monthOf(now) - monthOf(takenAt) <= keepMonths)
    .sort((a, b) => byTables(a, b) || a.takenAt - b.takenAt);
  const months = Map.groupBy(preferred, ({ takenAt }) => monthOf(takenAt));
  return [...new Set(months.values().flatMap((month) => [month[0]!, month.toSorted(byLog)[0]!]))];
}

function monthOf(time: number): number {
  const date = new Date(time);
  return 12 * date.getUTCFullYear() + date.getUTCMonth();
}

/** The names of the segments that a restore from one of the named backups may replay. */
function segmentsAfter(
  lineages: readonly Lineage[],
  names: ReadonlySet<string>,
): ReadonlySet<string> {
  return new Set(lineages.flatMap(({ backups, segments }) => {
    const starts = backups.filter(({ name }) => names.has(name));
    return segments.filter(({ gtids }) => starts.some((backup) => !contains(backup.gtids, gtids)))
      .map(({ name }) => name);
  }));
}

/** The sources of merged segments, and damaged segments whose transactions have all been archived again. */
export function replacedIn({ segments, superseded }: Catalog, now: number): readonly Segment[] {
  const successors = successorsIn([...segments, ...superseded]);
  const merged = superseded.filter(({ name }) =>
    Math.abs(now - (successors.get(name)?.merged?.at ?? now)) > supersededMs
  );
  const repaired = segments.filter(({ damaged, history, gtids }) => {
    const others = damaged ? intactOf(segments).filter((other) => other.history === history) : [];
    return damaged &&
      contains(unionOf(others), gtids);
  });
  return [...merged, ...repaired];
}
