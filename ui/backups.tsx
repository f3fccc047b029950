/** The backup repository: what can be restored, the last restore drill, and the jobs of all members. */
import type { ClusterDocument, Job } from "../agent/shared/api/schemas.ts";
import type { Overview, RepositoryStatus } from "../agent/base/schemas/backup.ts";
import { ActionButton } from "./actions.tsx";
import { useResource } from "./api.ts";
import { bytes, dateTime, duration } from "./format.ts";
import { Jobs } from "./jobs.tsx";
import { backup } from "./operations.ts";
import { Card, Fact, Loaded, Problem, State } from "./widgets.tsx";
import { memberName, sentence } from "./names.ts";

const refreshMs = 5_000;
const recentJobs = 10;

export function BackupsPage({ cluster }: { readonly cluster: ClusterDocument }) {
  const running = cluster.jobs.map(({ node, number }) => `${node} ${number}`).join();
  const status = useResource<{ repository: RepositoryStatus | null }>(
    "/backups",
    refreshMs,
    running,
  );
  const jobs = useResource<{ jobs: readonly Job[] }>("/jobs", refreshMs, running);
  return (
    <>
      <Loaded resource={status}>
        {({ repository }) =>
          repository === null
            ? (
              <Card title="Point-in-time recovery">
                <p>
                  No backup repository is configured. <code>docs/backup.md</code>{" "}
                  explains how to set one up in a directory or on S3.
                </p>
              </Card>
            )
            : <Repository repository={repository} now={Date.parse(cluster.at)} />}
      </Loaded>
      <Loaded resource={jobs}>
        {({ jobs }) => {
          const ended = jobs.filter(({ state }) => state !== "running")
            .toSorted((a, b) => Date.parse(b.startedAt) - Date.parse(a.startedAt));
          return <Jobs title="Jobs" jobs={[...cluster.jobs, ...ended.slice(0, recentJobs)]} />;
        }}
      </Loaded>
    </>
  );
}

function Repository(
  { repository, now }: { readonly repository: RepositoryStatus; readonly now: number },
) {
  const { overview, lagSeconds, nextBackupAt, error, lastBackupError, location } = repository;
  const last = overview?.backups.findLast(({ damaged }) => !damaged);
  const drill = overview?.lastDrill;
  const ago = (time: number) => `${duration(Math.max(0, now - time))} ago`;
  const none = overview ? "None" : "Unknown";
  const problems = [
    error && `Archiving fails: ${error}`,
    lastBackupError && `The last backup failed: ${lastBackupError}`,
    overview?.gap && `The archive lacks these transactions: ${overview.gap}`,
    ...overview?.missingObjects.map((name) => `Missing from the repository: ${name}`) ?? [],
    drill?.ok === false && `The last restore drill failed: ${drill.message}`,
  ].filter((problem) => !!problem).map(String);
  return (
    <>
      <dl class="facts">
        <Fact
          label="Last full backup"
          value={last === undefined ? <State tone="warn">{none}</State> : ago(last.takenAt)}
          note={last && `${bytes(last.storedBytes)} stored, from ${memberName(last.source)}`}
        />
        <Fact
          label="Next full backup"
          value={nextBackupAt === null
            ? "Not scheduled"
            : `In ${duration(Math.max(0, nextBackupAt - now))}`}
          note={nextBackupAt === null ? undefined : dateTime(nextBackupAt)}
        />
        <Fact
          label="Binary log archive lag"
          value={lagSeconds === null ? "Unknown" : duration(lagSeconds * 1_000)}
        />
        <Fact
          label="Last restore drill"
          value={drill
            ? <State tone={drill.ok ? "ok" : "bad"}>{drill.ok ? "Passed" : "Failed"}</State>
            : none}
          note={drill
            ? `${ago(drill.endedAt)}, took ${duration(drill.seconds * 1_000)}`
            : undefined}
        />
      </dl>
      <Card title="Recoverable range" aside={<ActionButton action={backup} />}>
        {problems.map((problem) => <Problem key={problem}>{sentence(problem)}</Problem>)}
        {overview?.ranges.length ? <RangeBar overview={overview} now={now} /> : (
          <State tone="warn">
            {overview
              ? "Nothing can be restored yet"
              : "Unknown until a primary has read the repository"}
          </State>
        )}
        <p class="note muted">
          Repository: <code>{location}</code>
        </p>
      </Card>
    </>
  );
}

function RangeBar(
  { overview: { ranges, backups }, now }: { readonly overview: Overview; readonly now: number },
) {
  const start = Math.min(...ranges.map(({ from }) => from));
  const percent = (ms: number) => `${100 * ms / Math.max(1, now - start)}%`;
  return (
    <div class="stack tight">
      <div class="track range" aria-hidden="true">
        {ranges.map(({ from, to }) => (
          <span key={from} style={{ left: percent(from - start), width: percent(to - from) }} />
        ))}
        {backups.filter(({ damaged, takenAt }) => !damaged && takenAt >= start).map((backup) => (
          <span
            key={backup.name}
            class="mark"
            title={`Full backup ${backup.name}`}
            style={{ left: percent(backup.takenAt - start) }}
          />
        ))}
      </div>
      <p class="row spread note muted">
        <span>{duration(now - start)} ago</span>
        <span>Each mark is a full backup</span>
        <span>Now</span>
      </p>
      <ul>
        {ranges.map(({ history, from, to }) => (
          <li key={`${history} ${from}`}>{dateTime(from)} to {dateTime(to)}</li>
        ))}
      </ul>
    </div>
  );
}
