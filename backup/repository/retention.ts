/** Decides which backups and archived binary logs have expired. */
import { contains } from "../../mysql/gtid.ts";
import {
  type Backup,
  type Catalog,
  intactOf,
  lineageOf,
  type Segment,
  successorsIn,
  unionOf,
} from "./catalog.ts";
import { ownHistories } from "./ownership.ts";
import type { History } from "./records.ts";

/** A backup stays if either rule keeps it. 0 disables a rule, and with both disabled everything stays. */
export interface RetentionPolicy {
  readonly keepCount: number;
  /** Every point within this many days stays recoverable. */
  readonly keepDays: number;
}

const dayMs = 86_400_000;
/** A listing that began before a merge may lack its result, so the sources stay this long. */
const supersededMs = 5 * 60_000;

/** `history` is the one that this cluster writes. Backups come first in the result. */
export function expiredIn(
  catalog: Catalog,
  { history, policy, now }: {
    readonly history: History;
    readonly policy: RetentionPolicy;
    readonly now: number;
  },
): readonly (Backup | Segment)[] {
  if (policy.keepCount === 0 && policy.keepDays === 0) return [];
  const newest = lineageOf(catalog, history).backups.at(-1);
  if (newest === undefined) return [];
  const own = ownHistories(catalog, history, now);
  const isForeign = (backup: Backup) =>
    catalog.histories.find(({ number }) => number === backup.history)?.cluster !== history.cluster;
  const candidates = catalog.backups.filter((backup) => own.has(backup.history))
    .sort((a, b) => Number(isForeign(a)) - Number(isForeign(b)) || b.takenAt - a.takenAt);
  const intact = candidates.filter(({ damaged }) => !damaged);
  const kept = new Set([newest, ...intact.slice(0, policy.keepCount)]);
  const cutoff = now - policy.keepDays * dayMs;
  const lineages = catalog.histories.map((history) => lineageOf(catalog, history));
  for (const { history: line, backups } of lineages) {
    const next = catalog.histories.find((history) =>
      history.number > line.number && own.has(history.number)
    );
    // The oldest point to keep needs the last backup before it. Other clusters' histories keep the backups they need.
    const from = own.has(line.number) ? Math.max(cutoff, line.createdAt) : line.createdAt;
    const inWindow = policy.keepDays > 0 && (next?.createdAt ?? now) > cutoff;
    const needed = own.has(line.number)
      ? inWindow
      : !backups.some((backup) => backup.history === line.number);
    const base = backups.findLast(({ takenAt }) => takenAt <= from);
    if (needed && base !== undefined) kept.add(base);
  }
  for (const backup of policy.keepDays > 0 ? intact : []) {
    if (backup.takenAt > cutoff) kept.add(backup);
  }
  const needed = new Set<string>();
  for (const { backups, segments } of lineages) {
    const bases = backups.filter((backup) => kept.has(backup) || !own.has(backup.history));
    for (const { name, gtids } of segments) {
      if (bases.some((backup) => !contains(backup.gtids, gtids))) needed.add(name);
    }
  }
  // A damaged backup stays until a newer one exists, so that its remains can still be salvaged.
  const isReplaced = (backup: Backup) => !backup.damaged || backup.takenAt < newest.takenAt;
  // The last segment may still be growing.
  const open = lineageOf(catalog, history).segments.at(-1)?.name;
  return [
    ...candidates.filter((backup) => !kept.has(backup) && isReplaced(backup)),
    ...catalog.segments.filter(({ name, history }) =>
      own.has(history) && !needed.has(name) && name !== open
    ),
  ];
}

/** The sources of merged segments, and damaged segments whose transactions have all been archived again. */
export function replacedIn({ segments, superseded }: Catalog, now: number): readonly Segment[] {
  const successors = successorsIn([...segments, ...superseded]);
  const merged = superseded.filter(({ name }) =>
    now - (successors.get(name)?.merged?.at ?? now) > supersededMs
  );
  const repaired = segments.filter(({ damaged, history, gtids }) => {
    const others = damaged ? intactOf(segments).filter((other) => other.history === history) : [];
    return damaged &&
      contains(unionOf(others), gtids);
  });
  return [...merged, ...repaired];
}
