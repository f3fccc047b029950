/** The backup repository: what can be restored, the last restore drill, and the jobs of all members. */
import type { ClusterDocument } from "../agent/api/schemas.ts";
import type { Overview, RepositoryStatus } from "../agent/schemas/backup.ts";
import { ActionButton } from "./actions.tsx";
import { useResource } from "./api.ts";
import { capitalize, dateTime } from "./format.ts";
import { Jobs, runningKey, useJobs } from "./jobs.tsx";
import { jobsToShow } from "./recent.ts";
import { backup } from "./operations.ts";
import { Card, Fact, Loaded, Problem, State } from "./widgets.tsx";
import { memberName, sentence } from "./names.ts";
import { formatBytes, formatElapsed } from "../lib/units.ts";

const refreshMs = 5_000;

export function BackupsPage({ cluster }: { readonly cluster: ClusterDocument }) {
  const status = useResource<{ repository: RepositoryStatus | null }>(
    "/backups",
    refreshMs,
    runningKey(cluster),
  );
  const jobs = useJobs(cluster);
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
        {({ jobs }) => <Jobs title="Jobs" jobs={jobsToShow(cluster.jobs, jobs)} />}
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
  const ago = (time: number) => `${formatElapsed(Math.max(0, now - time))} ago`;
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
          label="Last backup"
          value={last === undefined ? <State tone="warn">{none}</State> : ago(last.takenAt)}
          note={last &&
            `${formatBytes(last.storedBytes)} stored, from ${memberName(last.source)}`}
        />
        <Fact
          label="Next backup"
          value={nextBackupAt === null
            ? "Not scheduled"
            : `In ${formatElapsed(Math.max(0, nextBackupAt - now))}`}
          note={nextBackupAt === null ? undefined : dateTime(nextBackupAt)}
        />
        <Fact
          label="Binary log archive lag"
          value={lagSeconds === null ? "Unknown" : formatElapsed(lagSeconds * 1_000)}
        />
        <Fact
          label="Last restore drill"
          value={drill
            ? <State tone={drill.ok ? "ok" : "bad"}>{drill.ok ? "Passed" : "Failed"}</State>
            : none}
          note={drill
            ? `${ago(drill.endedAt)}, took ${formatElapsed(drill.seconds * 1_000)}`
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
      {overview !== null && overview.backups.length > 0 && <StoredBackups overview={overview} />}
    </>
  );
}

function StoredBackups({ overview }: { readonly overview: Overview }) {
  return (
    <Card title="Stored backups">
      <div class="scroll" tabIndex={0}>
        <table>
          <thead>
            <tr>
              <th>Backup</th>
              <th>Kind</th>
              <th>Base</th>
              <th>Stored</th>
              <th>State</th>
            </tr>
          </thead>
          <tbody>
            {overview.backups.toReversed().map((stored) => (
              <tr key={stored.name}>
                <td class="long">{stored.name}</td>
                <td title={stored.fullReason}>
                  {stored.monthly ? "Monthly" : capitalize(stored.kind ?? "full")}
                </td>
                <td class="long">{stored.base}</td>
                <td>{formatBytes(stored.storedBytes)}</td>
                <td>
                  <BackupState stored={stored} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Card>
  );
}

function BackupState({ stored }: { readonly stored: Overview["backups"][number] }) {
  if (stored.baseDamaged) return <State tone="bad">Base damaged</State>;
  if (stored.damaged) return <State tone="bad">Damaged</State>;
  if (stored.excluded?.length) return <State tone="warn">Partial</State>;
  return <State tone="ok">OK</State>;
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
            title={`Backup ${backup.name}`}
            style={{ left: percent(backup.takenAt - start) }}
          />
        ))}
      </div>
      <p class="row spread note muted">
        <span>{formatElapsed(now - start)} ago</span>
        <span>Each mark is a backup</span>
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
