/** Runs `xenon jobs`, and follows the jobs that other commands submit. */
import { isUnreachable } from "../agent/transport/rpc/calls.ts";
import { encodeSubmitParams, type JobPage, type JobSummary } from "../agent/schemas/jobs.ts";
import { encodeKeys } from "../agent/schemas/released_keys.ts";
import { askJobs, callError, jobsAdvice } from "../procedures/calls.ts";
import type { MemberNames } from "../lib/member_names.ts";
import { type CommandLine, integerBetween, withOutput } from "./arguments.ts";
import { openCluster, queryDeadlineMs } from "./calls/connect.ts";
import { readMemberNames } from "./calls/host_names.ts";
import { callLocal } from "./calls/request.ts";
import { startWhenFree } from "./calls/start_job.ts";
import { command, group } from "./command.ts";
import { CommandError, explain, type Outcome, success, withIncomplete } from "./exit.ts";
import type { Table } from "./output/table.ts";
import type { Cluster, CommandContext } from "./ports.ts";
import { routineKinds } from "../agent/operations/routine_jobs.ts";
import { formatBytes, formatSeconds } from "../lib/units.ts";
import {
  failureOf,
  isProblem,
  isShortProblem,
  readJobToEnd,
} from "../agent/operations/job_pages.ts";
import { timeOf } from "../agent/diagnosis/cluster/text.ts";
import { jobNames } from "../agent/schemas/backup.ts";

/** The agent writes the job's journal before it responds. */
const submitMs = 10_000;
/** Long enough to ride out a restart of the agent. */
const outageMsMax = 30_000;

const numberMax = 1_000_000_000;

export const jobsCommand = group({
  name: "jobs",
  description: "List, follow and cancel rebuilds, backups and restarts",
  examples: ["xenon jobs", "xenon jobs follow", "xenon jobs cancel 3"],
  commands: [
    command({
      name: "list",
      isDefault: true,
      description: "List the local agent's jobs, newest first",
      examples: ["xenon jobs list", "xenon jobs list -o json"],
      options: withOutput,
      async run(context) {
        const deadlineMs = queryDeadlineMs(context);
        const { jobs } = await callLocal(context, {
          method: "jobs.list",
          params: {},
          deadlineMs,
          next: jobsAdvice,
        });
        return { table: jobsTable(jobs), value: encodeKeys({ jobs }) };
      },
    }),
    command({
      name: "follow",
      description: "Print a job's progress until it ends; Ctrl-C leaves it running",
      examples: ["xenon jobs follow", "xenon jobs follow 3"],
      options: withNumber,
      run: async (context, _options, [number = null]) =>
        await followJob(await openCluster(context), { number, context, showsDetails: true }),
    }),
    command({
      name: "cancel",
      description: "Cancel the running job and roll back its changes if possible",
      examples: ["xenon jobs cancel", "xenon jobs cancel 3"],
      options: withNumber,
      run: async (context, _options, [number = null]) =>
        await cancelJob(await openCluster(context), number, queryDeadlineMs(context)),
    }),
  ],
});

function withNumber(line: CommandLine) {
  return line.argument("[number]", "Job number", integerBetween(1, numberMax));
}

/** Requests cancellation of a job (null: the running one). The job ends asynchronously. */
export async function cancelJob(
  cluster: Cluster,
  number: number | null,
  deadlineMs: number,
): Promise<Outcome> {
  const { number: canceled } = await askJobs(cluster, {
    method: "jobs.cancel",
    params: { number },
    deadlineMs,
  });
  return success(`Canceling job ${canceled}. To watch it: xenon jobs follow ${canceled}\n`);
}

interface Submission extends Pick<FollowOptions, "quiet" | "names"> {
  readonly kind: string;
  readonly request: Readonly<Record<string, unknown>>;
}

/** Submits a job to the local agent and follows it until it ends. */
export async function submitJob(
  cluster: Cluster,
  { kind, request, ...options }: Submission,
  context: CommandContext,
): Promise<Outcome> {
  const number = await startJob(cluster, { kind, request }, context);
  return await followJob(cluster, { ...options, number, context });
}

/** Submits a job to the local agent, after a routine job of another kind has ended. Returns its number. */
export async function startJob(
  cluster: Cluster,
  { kind, request }: Submission,
  context: CommandContext,
): Promise<number> {
  const params = encodeSubmitParams(kind, request);
  const deadlineMs = Math.max(submitMs, context.timeoutMs ?? 0);
  const call = { method: "jobs.submit", params, deadlineMs, next: jobsAdvice } as const;
  const kinds = routineKinds.filter((routine) => routine !== kind);
  return (await startWhenFree(cluster, call, { kinds }, context)).number;
}

export interface FollowOptions {
  /** Prints nothing, for a command whose output is read by a program. */
  readonly quiet?: boolean;
  /** Also prints the lines that the job has marked as details. */
  readonly showsDetails?: boolean;
  /** The lines to leave out. */
  readonly hides?: RegExp;
  readonly hidesProgress?: boolean;
  /** Null means the latest job. */
  readonly number: number | null;
  readonly context: CommandContext;
  /** Of each call; by default that of a status call. */
  readonly deadlineMs?: number;
  /** By default, they are read from the agent. */
  readonly names?: MemberNames;
}

/** Streams a job's output and progress. The exit code reflects the job's result. */
export async function followJob(cluster: Cluster, following: FollowOptions): Promise<Outcome> {
  const { context, deadlineMs = queryDeadlineMs(context), quiet = false } = following;
  const { env, services } = context;
  using screen = await services.openScreen();
  const names = following.names ?? await readMemberNames(cluster);
  let { number } = following;
  const detached = new Error("Detached");
  const problems: string[] = [];
  try {
    const followed = { node: cluster.local, number, deadlineMs, outageMsMax };
    const result = await readJobToEnd(cluster, followed, {
      now: () => env.now(),
      async sleep(ms) {
        if (!screen.detached) await screen.wait(ms);
        if (screen.detached) throw detached;
      },
      onPage(page, dropped) {
        number = page.job.number;
        problems.push(...page.lines.filter(quiet ? isProblem : isShortProblem));
        if (quiet) return;
        if (dropped > 0) screen.line(`(${dropped} earlier lines are no longer available)`);
        for (const line of linesToShow(page, following)) screen.line(names.inText(line));
        if (page.job.state === "running" && !following.hidesProgress) {
          screen.progress(progressLine(page.job));
        }
      },
      onOutage() {
        const waiting = `waiting up to ${formatSeconds(outageMsMax / 1_000)} for it`;
        const agent = `The agent on ${names.of(cluster.local)}`;
        if (!quiet) screen.line(`${agent} does not respond; ${waiting}`);
      },
    });
    if ("ok" in result) return outcomeOf(result.ok, problems, names);
    const message = `no response for ${outageMsMax / 1_000} s`;
    const failed = isUnreachable(result.failed) ? { ...result.failed, message } : result.failed;
    const afterOutage = 'run "xenon jobs follow" there, because it resumes or rolls back the job';
    throw callError(cluster.local, failed, { next: jobsAdvice, afterOutage });
  } catch (error) {
    if (error !== detached) throw error;
    return detachedFrom(number);
  }
}

/** Drops the problems and the last line of a failed job, because the error has them. */
function linesToShow(
  { job, from, lines, details = [] }: JobPage,
  { showsDetails = false, hides }: FollowOptions,
): readonly string[] {
  const repeated = ["failed", "canceled"].includes(job.state) && lines.at(-1) === job.message;
  return (repeated ? lines.slice(0, -1) : lines)
    .filter((_line, index) => showsDetails || !details.includes(from + index))
    .filter((line) => !isShortProblem(line) && !hides?.test(line));
}

function outcomeOf(job: JobSummary, problems: readonly string[], names: MemberNames): Outcome {
  if (job.state === "done") {
    const reasons = job.incomplete ? ["see the warnings in its output"] : [];
    return withIncomplete(success(""), `The result of job ${job.number} (${job.kind})`, reasons);
  }
  const how = job.state === "canceled" ? "was canceled" : "failed";
  const { reason, details } = failureOf(job.message, problems);
  const message = `Job ${job.number} (${job.kind}) ${how}: ${names.inText(reason)}`;
  const shown = details.map((line) => names.inText(line));
  return explain(new CommandError(message, { next: nextStep(job), details: shown }));
}

function nextStep({ kind, state, step }: JobSummary): string {
  const first = state === "canceled" ? "if it is still needed," : "correct the cause, and";
  if (kind === jobNames.backup) return `${first} run xenon backup now`;
  if (kind === jobNames.drill) return `${first} run xenon backup drill`;
  if (kind === "verify" && step !== "") return `${first} run xenon cluster verify --resume`;
  return `check xenon status; ${first} repeat the command`;
}

function detachedFrom(number: number | null): Outcome {
  const which = number === null ? "" : ` ${number}`;
  return success(`Detached; the job is still running. To reattach: xenon jobs follow${which}\n`);
}

/** The table of `xenon jobs`. */
function jobsTable(jobs: readonly JobSummary[]): Table {
  return {
    header: ["Job", "Kind", "State", "Step", "Began", "Ended", "Sentence"],
    rows: jobs.map((job) => [
      String(job.number),
      job.kind,
      job.state === "done" && job.incomplete ? "incomplete" : job.state,
      job.dryRun ? "dry run" : job.step,
      timeOf(job.startedAt),
      timeOf(job.endedAt ?? ""),
      job.state === "running" ? progressLine(job) ?? job.message : job.message,
    ]),
  };
}

/** For example "1.2 GB of 2.3 GB (52%), 180 MB/s, 6 s left". Null if no data is being copied. */
export function progressLine({ progress }: Pick<JobSummary, "progress">): string | null {
  if (progress === null || progress.bytesDone === 0) return null;
  const { bytesDone, bytesTotal, bytesPerSecond, etaSeconds } = progress;
  const percentOf = (total: number) => Math.min(100, Math.floor(100 * bytesDone / total));
  const share = bytesTotal === null || bytesTotal === 0
    ? " processed"
    : ` of ${formatBytes(bytesTotal)} (${percentOf(bytesTotal)}%)`;
  const rate = bytesPerSecond > 0 ? `, ${formatBytes(bytesPerSecond)}/s` : "";
  const estimating = bytesTotal === null ? "" : ", estimating the time left";
  const left = etaSeconds === null ? estimating : `, ${formatSeconds(etaSeconds)} left`;
  return `${formatBytes(bytesDone)}${share}${rate}${left}`;
}
