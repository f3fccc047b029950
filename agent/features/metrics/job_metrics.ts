/** Metrics of rebuilds, backups and restores, by kind. Pure. */
import type { JobSummary } from "../../base/schemas/jobs.ts";
import { gauge, type Metric, type Sample } from "../../transport/http/exposition.ts";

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
