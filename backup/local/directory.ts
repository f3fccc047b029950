/**
 * The local backup directory: backup names, validation and retention. xenon writes only to a
 * directory that contains nothing but backups, and removes only its own complete backups.
 */
import { isWithin, ownPrefix } from "../files/locations.ts";

const nameShape = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ$/;
const dayMs = 86_400_000;

/** A backup is named after its start time in UTC, so names sort chronologically. */
export function backupName(startedAt: Date): string {
  return `${startedAt.toISOString().slice(0, 19).replaceAll(":", "-")}Z`;
}

/** The temporary name of a backup until it is complete and verified. */
export function partName(name: string): string {
  return `${ownPrefix}${name}`;
}

/** Names of complete backups, oldest first. */
export function backupsIn(names: readonly string[]): readonly string[] {
  return names.filter((name) => nameShape.test(name)).sort();
}

/** Why a directory with these entries cannot hold backups, or null. */
export function backupDirectoryProblem(directory: string, names: readonly string[]): string | null {
  const isOurs = (name: string) => nameShape.test(name) || name.startsWith(ownPrefix);
  const foreign = names.filter((name) => !isOurs(name) && name !== "lost+found");
  if (foreign.length === 0) return null;
  const shown = foreign.slice(0, 3).map((name) => JSON.stringify(name)).join(", ");
  return `Cannot write a backup to "${directory}" because it contains other files (${shown}): use a ` +
    `directory that is new, empty, or contains only xenon backups`;
}

/** A message if the backup directory and the data directory contain one another. */
export function whyOverlaps(backups: string, data: string): string | null {
  if (!isWithin(backups, data) && !isWithin(data, backups)) return null;
  return `Cannot write a backup to "${backups}" because it overlaps the data directory "${data}": ` +
    "use another directory";
}

export interface Retention {
  /** 0 keeps any number. */
  readonly keepCount: number;
  /** 0 keeps backups of any age. */
  readonly keepDays: number;
}

/**
 * The backups to remove now that `made` exists. `made` is always kept, even if a wrong clock gave
 * others later names. `names` must list only backups that have a manifest.
 */
export function expiredBackups(
  { names, made }: { readonly names: readonly string[]; readonly made: string },
  { keepCount, keepDays }: Retention,
  nowMs: number,
): readonly string[] {
  const older = backupsIn(names).filter((name) => name !== made);
  const tooMany = keepCount === 0 ? 0 : Math.max(0, older.length - (keepCount - 1));
  const isOld = (name: string) => keepDays > 0 && nowMs - timeOfName(name) >= keepDays * dayMs;
  return older.filter((name, index) => index < tooMany || isOld(name));
}

export function timeOfName(name: string): number {
  const [date = "", time = ""] = name.split("T");
  return Date.parse(`${date}T${time.replaceAll("-", ":")}`);
}
