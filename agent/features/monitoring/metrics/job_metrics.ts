/**
 * Metrics of jobs by kind, and of point-in-time recovery, for which every member exports the
 * leader's last report. Pure.
 */
import type { JobSummary } from "../../../schemas/jobs.ts";
import { gauge, type Metric, type Sample } from "../../../transport/http/exposition.ts";
import type { BackupStatus } from "../../../schemas/backup.ts";

/** `jobs` is ordered newest first and has no dry runs. */
export function jobMetrics(jobs: readonly JobSummary[]): readonly Metric[] {
  const kinds = [...new Set(jobs.map(({ kind }) => kind))].sort();
  const each = (value: (jobs: readonly JobSummary[]) => number | null): readonly Sample[] =>
    kinds.flatMap((kind) => {
      const found = value(jobs.filter((job) => job.kind === kind));
      return found === null ? [] : [{ value: found, labels: { kind } }];
    });
  return [
    gauge(
      "xenon_job_running",
      "1 while a job of this kind is running.",
      each((own) => Number(own.some(({ state }) => state === "running"))),
    ),
    gauge(
      "xenon_job_failed",
      "1 if the last finished job of this kind failed.",
      each((own) => Number(own.find(({ state }) => state !== "running")?.state === "failed")),
    ),
    gauge(
      "xenon_job_success_timestamp_seconds",
      "When a job of this kind last succeeded.",
      each((own) => {
        const endedAt = own.find(({ state }) => state === "done")?.endedAt ?? null;
        return endedAt === null ? null : Date.parse(endedAt) / 1_000;
      }),
    ),
  ];
}

export function backupMetrics({ repository, accessError }: BackupStatus): readonly Metric[] {
  const overview = repository?.overview ?? null;
  const drill = overview?.lastDrill ?? null;
  const backup = overview?.backups.findLast(({ damaged }) => !damaged);
  const base = overview?.backups.find(({ name }) => name === (backup?.base ?? backup?.name));
  const seconds = (at: number | null | undefined) =>
    typeof at === "number" ? Math.round(at / 1_000) : null;
  return [
    gauge(
      "xenon_repository_usable",
      "1 if archiving works and this node can use the backup repository.",
      repository === null ? null : repository.error === null && accessError === null,
    ),
    gauge(
      "xenon_repository_intact",
      "0 if the archive has a gap after the newest backup, or objects are missing.",
      overview === null ? null : overview.gap === "" && overview.missingObjects.length === 0,
    ),
    gauge(
      "xenon_repository_maintenance_success",
      "1 if the last run of retention and merging succeeded.",
      repository?.maintenance === undefined ? null : repository.maintenance.error === null,
    ),
    gauge(
      "xenon_archive_lag_seconds",
      "Age of the oldest committed transaction that is not archived.",
      repository?.lagSeconds ?? null,
    ),
    gauge(
      "xenon_archive_history",
      "Number of the current history.",
      overview?.history.number ?? null,
    ),
    gauge(
      "xenon_backup_timestamp_seconds",
      "When the newest backup was taken.",
      seconds(backup?.takenAt),
    ),
    gauge(
      "xenon_backup_differential",
      "1 if the newest backup is differential, 0 if it is full.",
      backup === undefined ? null : backup.base !== undefined,
    ),
    gauge(
      "xenon_backup_stored_bytes",
      "Stored size of the newest backup, without its base.",
      backup?.storedBytes ?? null,
    ),
    gauge(
      "xenon_backup_base_timestamp_seconds",
      "When the newest backup's base was taken. A full backup is its own base.",
      seconds(base?.takenAt),
    ),
    gauge(
      "xenon_backup_base_stored_bytes",
      "Stored size of the newest backup's base.",
      base?.storedBytes ?? null,
    ),
    gauge(
      "xenon_backup_due_timestamp_seconds",
      "When a backup that is still missing was due.",
      seconds(repository?.backupDueAt),
    ),
    gauge(
      "xenon_drill_due_timestamp_seconds",
      "When a restore drill that is still missing was due.",
      seconds(repository?.drillDueAt),
    ),
    gauge("xenon_drill_success", "1 if the last restore drill succeeded.", drill?.ok ?? null),
    gauge(
      "xenon_drill_timestamp_seconds",
      "When the last restore drill ended.",
      seconds(drill?.endedAt),
    ),
    gauge(
      "xenon_drill_duration_seconds",
      "Duration of the last restore drill.",
      drill?.seconds ?? null,
    ),
  ];
}
