/** What is wrong with point-in-time recovery. None of it affects commits or failovers. */
import { describeReason } from "../../../../backup/archive/choose_history.ts";
import { abbreviateNames } from "../../../../backup/physical/copy_losses.ts";
import { formatTime } from "../../../../backup/restore/target.ts";
import { plural } from "../../../../lib/text.ts";
import type { CheckName } from "../../../diagnosis/registry/checks.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { BackupStatus, Overview, RepositoryStatus } from "../../../schemas/backup.ts";

/** Lag beyond the interval that is not yet worth a warning. */
const lagToleranceMs = 25_000;
/** A backup that is due may take this long before it counts as overdue. */
const backupToleranceMs = 6 * 3_600_000;
/** A drill waits for a running backup, and takes hours itself. */
const drillToleranceMs = 24 * 3_600_000;
const newHistoryMs = 3_600_000;
const shownMax = 200;

/** The leader reports for the cluster. Other nodes report only their own access. */
export function backupWarnings(
  { repository, committed, accessError }: BackupStatus,
  { now, archiveIntervalMs }: { readonly now: number; readonly archiveIntervalMs: number },
): readonly Finding[] {
  if (repository === null) return [];
  if (committed === null) {
    const message = `this node cannot use the backup repository: ${accessError}`;
    return accessError === null ? [] : [{ name: "repository_unusable", message }];
  }
  const { error, lagSeconds, overview, location } = repository;
  const limitSeconds = Math.round((archiveIntervalMs + lagToleranceMs) / 1_000);
  const found: readonly (readonly [CheckName, string | false | null])[] = [
    [
      "repository_unusable",
      error === null
        ? accessError
        : `binary logs are not being archived: ${error}${remedyFor(error)}`,
    ],
    [
      "archive_lagging",
      (lagSeconds ?? 0) > limitSeconds &&
      `the binary log archive is more than ${limitSeconds} s behind: ` +
        (error === null
          ? `check the connection to ${location} and repository.bandwidth-mb`
          : "correct the error of the archiver"),
    ],
    ["backup_overdue", overdue(repository, now)],
    ["restore_drill_overdue", drillOverdue(repository, now)],
    ...ofStorage(repository),
    ...overview === null ? [] : ofContents(overview, now),
  ];
  return found.flatMap(([name, message]) => message ? [{ name, message }] : []);
}

/** The errors of a file system name no remedy. */
function remedyFor(error: string): string {
  if (error.includes("Read-only file system")) {
    return ". Mount the repository's file system read-write, and archiving continues";
  }
  if (error.includes("No space left")) return ". Free some space there, and archiving continues";
  return error.includes("Permission denied")
    ? ". Give the agent's user access to that path, and archiving continues"
    : "";
}

function ofStorage({ location, maintenance, overview }: RepositoryStatus) {
  const { shared, missingKeys = [] } = overview ?? {};
  return [
    [
      "repository_shared",
      shared !== undefined &&
      `the cluster ${shared.other} has also archived into ${location}, so a restore needs --history: ` +
        `give the copy its own location. If this cluster stays, run: xenon backup claim ${shared.own}`,
    ],
    [
      "repository_key_missing",
      missingKeys.length > 0 &&
      `repository.key-file lacks ${missingKeys.join(", and ")}, which earlier points need: ` +
        "keep old keys in the file while xenon backup list names them",
    ],
    [
      "repository_maintenance_failed",
      Boolean(maintenance?.error) &&
      `retention or merging failed, so ${location} keeps growing: ${maintenance?.error}`,
    ],
    [
      "repository_no_conditional_writes",
      maintenance?.conditionalWrites === false &&
      `${location} does not support If-None-Match, so two members that write a record at once ` +
        "can overwrite each other: use storage with conditional writes",
    ],
  ] as const;
}

function overdue({ lastBackupError, backupDueAt }: RepositoryStatus, now: number): string | null {
  if (lastBackupError !== null) {
    return `the last backup failed on ${lastBackupError}. Fix that and run: xenon backup now`;
  }
  if (backupDueAt === null || now - backupDueAt < backupToleranceMs) return null;
  const dueAt = formatTime(backupDueAt);
  return `the backup that was due at ${dueAt} is not finished: see xenon backup list`;
}

function drillOverdue({ drillDueAt = null }: RepositoryStatus, now: number): string | null {
  if (drillDueAt === null || now - drillDueAt < drillToleranceMs) return null;
  const dueAt = formatTime(drillDueAt);
  return `the restore drill that was due at ${dueAt} is not finished. ` +
    "Unless xenon backup list shows it as running, run: xenon backup drill";
}

function ofContents(
  { gap, missingObjects, history, lastDrill, backups, applierErrors }: Overview,
  now: number,
) {
  const stopped = applierErrors?.find(({ current }) => current);
  const { number, reason, createdAt } = history;
  const hasBackup = backups.some((backup) => backup.history === number);
  const excluded = backups.at(-1)?.excluded ?? [];
  const missing = missingObjects.slice(0, 3).join(", ");
  const orphans = backups.filter(({ baseDamaged }) => baseDamaged).length;
  const effect = orphans === 0
    ? ""
    : `, and ${plural(orphans, "differential backup")} cannot be restored without the base`;
  return [
    [
      "backup_partial",
      excluded.length > 0 &&
      `the newest backup lacks the rows of ${abbreviateNames(excluded)}: once each is converted ` +
        "(ALTER TABLE ... ENGINE=InnoDB), run: xenon backup now",
    ],
    [
      "archive_gap",
      gap !== "" &&
      `the archive lacks ${gap.slice(0, shownMax)}, so later points cannot be restored ` +
        "until the next backup. One starts automatically",
    ],
    [
      "archive_not_replayable",
      stopped !== undefined &&
      `${stopped.message}, so a restore of later points may fail too. ` +
        "A backup starts when a replica has passed it, or with: xenon backup now",
    ],
    [
      "repository_damaged",
      missingObjects.length > 0 &&
      `repository objects are missing or damaged (${missing})${effect}. ` +
        (backups.at(-1)?.damaged
          ? "The newest backup is affected, so a new one starts automatically. To check all data"
          : "To see whether a new backup is needed") +
        ", run: xenon backup verify",
    ],
    [
      "archive_new_history",
      reason !== "first" && (!hasBackup || Math.abs(now - createdAt) < newHistoryMs) &&
      `history ${number} of the archive started at ${formatTime(createdAt)} ` +
        `${describeReason(reason)}: see xenon backup list`,
    ],
    [
      "restore_drill_failed",
      lastDrill?.ok === false &&
      `the restore drill on ${lastDrill.node} failed: ${lastDrill.message}${effect}. Fix that and run: xenon backup drill`,
    ],
  ] as const;
}
