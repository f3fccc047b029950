import assert from "node:assert/strict";
import type { JobSummary } from "../../../schemas/jobs.ts";
import { expose } from "../../../transport/http/exposition.ts";
import { jobMetrics } from "./job_metrics.ts";

function job(kind: string, state: JobSummary["state"], endedAt: string | null): JobSummary {
  return {
    number: 1,
    kind,
    state,
    step: "",
    word: "NONE",
    startedAt: "2026-07-31 01:00:00",
    endedAt,
    message: "",
    progress: null,
  };
}

Deno.test("the metrics use the latest job and the latest success of each kind", () => {
  const text = expose(jobMetrics([
    job("backup", "running", null),
    job("rebuild", "canceled", "2026-07-31 05:00:00"),
    job("backup", "failed", "2026-07-31 04:00:00"),
    job("rebuild", "failed", "2026-07-31 03:00:00"),
    job("backup", "done", "2026-07-31 02:00:00"),
  ]));
  const succeededAt = new Date(2026, 6, 31, 2).getTime() / 1_000;
  assert.deepEqual(text.split("\n").filter((line) => line !== "" && !line.startsWith("#")), [
    'xenon_job_running{kind="backup"} 1',
    'xenon_job_running{kind="rebuild"} 0',
    'xenon_job_failed{kind="backup"} 1',
    'xenon_job_failed{kind="rebuild"} 0',
    `xenon_job_success_timestamp_seconds{kind="backup"} ${succeededAt}`,
  ]);
  assert.equal(expose(jobMetrics([])), "");
});
