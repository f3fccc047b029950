/** Rebuilds, backups and restores, with the progress of those that run. */
import type { ClusterDocument, Job } from "../agent/api/schemas.ts";
import { type Resource, useResource } from "./api.ts";
import { capitalize, dateTime, withRebuildChoices } from "./format.ts";
import { Card, State } from "./widgets.tsx";
import { memberName, withNames } from "./names.ts";
import { formatBytes, formatElapsed } from "../lib/units.ts";

const tones = { running: "neutral", done: "ok", failed: "bad", canceled: "warn" } as const;
const labels = {
  running: "Running",
  done: "Done",
  failed: "Failed",
  canceled: "Canceled",
} as const;
const refreshMs = 5_000;

/** Changes when a job starts or ends. */
export function runningKey({ jobs }: ClusterDocument): string {
  return jobs.map(({ node, number }) => `${node} ${number}`).join();
}

export function useJobs(cluster: ClusterDocument): Resource<{ jobs: readonly Job[] }> {
  return useResource("/jobs", refreshMs, runningKey(cluster));
}

export function Jobs({ title, jobs }: { readonly title: string; readonly jobs: readonly Job[] }) {
  return (
    <Card title={title}>
      {jobs.length === 0 && <p class="muted">None.</p>}
      <ul class="divided">
        {jobs.map((job) => (
          <li key={`${job.node} ${job.number}`}>
            <JobState job={job} />
          </li>
        ))}
      </ul>
    </Card>
  );
}

export function JobState({ job }: { readonly job: Job }) {
  return (
    <div class="stack tight">
      <p class="row">
        <strong>{capitalize(`${job.kind.replaceAll("-", " ")} on ${memberName(job.node)}`)}</strong>
        <State tone={tones[job.state]}>{labels[job.state]}</State>
        <span class="note muted">Job {job.number}, started {dateTime(job.startedAt)}</span>
      </p>
      <p>{withNames(job.kind === "rebuild" ? withRebuildChoices(job.sentence) : job.sentence)}</p>
      {job.state === "running" && <Progress job={job} />}
    </div>
  );
}

function Progress({ job: { progress, kind } }: { readonly job: Job }) {
  const label = `Progress of the ${kind}`;
  if (!progress?.bytesTotal) return <progress aria-label={label} />;
  const { bytesDone, bytesTotal, bytesPerSecond, etaSeconds } = progress;
  return (
    <>
      <progress aria-label={label} value={bytesDone} max={bytesTotal} />
      <p class="note muted">
        {formatBytes(bytesDone)} of {formatBytes(bytesTotal)} at {formatBytes(bytesPerSecond)}/s
        {etaSeconds !== null && `, about ${formatElapsed(etaSeconds * 1_000)} left`}
      </p>
    </>
  );
}
