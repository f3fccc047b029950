/** Runs `xenon jobs`, and follows the jobs that other commands submit. */
import type { JobPage, JobSummary } from "../../agent/base/schemas/jobs.ts";
import { CommandError, exitCodes, failure, type Outcome, success } from "../exit.ts";
import { printFacts } from "../output/facts.ts";
import { refusedBy, unreachableAgent } from "../calls/gather.ts";
import { jobsTable, progressLine } from "./lines.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import type { JobsCommand } from "./command.ts";
import {
  type AgentCall,
  type CallFailure,
  callPeer,
  isUnreachable,
} from "../../agent/base/schemas/calls.ts";
import type { MethodName, Result } from "../../agent/base/schemas/methods.ts";

/** The agent writes the job's journal before it responds. */
const submitMs = 10_000;
const pollMs = 250;
/** Long enough to ride out a restart of the agent. */
const unreachableMsMax = 30_000;

export async function runJobs(command: JobsCommand, around: CommandContext): Promise<Outcome> {
  const cluster = await openCluster(command.common, around);
  const deadlineMs = factsDeadlineMs(command.common);
  switch (command.kind) {
    case "list": {
      const { jobs } = await askJobs(cluster, { method: "jobs.list", params: {}, deadlineMs });
      const facts = { table: jobsTable(jobs), value: { jobs } };
      return printFacts(facts, { form: command.form, world: around.world });
    }
    case "follow":
      return await followJob(cluster, { number: command.number, around, deadlineMs });
    case "cancel":
      return await cancelJob(cluster, command.number, deadlineMs);
  }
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

/** Submits a job to the local agent and follows it until it ends. */
export async function submitJob(
  cluster: Cluster,
  job: { readonly kind: string; readonly wish: Readonly<Record<string, unknown>> },
  { around, deadlineMs }: { readonly around: CommandContext; readonly deadlineMs: number },
): Promise<Outcome> {
  const { number } = await askJobs(cluster, {
    method: "jobs.submit",
    params: job,
    deadlineMs: submitMs,
  });
  return await followJob(cluster, { number, around, deadlineMs });
}

export interface FollowOptions {
  /** Prints nothing, for a command whose output is read by a program. */
  readonly quiet?: boolean;
  /** Null means the latest job. */
  readonly number: number | null;
  readonly around: CommandContext;
  readonly deadlineMs: number;
}

/** Streams a job's output and progress. The exit code reflects the job's result. */
export async function followJob(cluster: Cluster, following: FollowOptions): Promise<Outcome> {
  const { around, deadlineMs, quiet = false } = following;
  const { world, programs } = around;
  using screen = await programs.openScreen();
  let { number } = following;
  let from = 0;
  let lastResponseAt = world.now();
  for (;;) {
    const page = await readPage(cluster, { number, from, deadlineMs });
    if (page !== null) {
      lastResponseAt = world.now();
      number = page.job.number;
      if (page.from > from && !quiet) {
        screen.line(`(${page.from - from} earlier lines are no longer available)`);
      }
      for (const line of quiet ? [] : linesToShow(page)) screen.line(line);
      from = page.from + page.lines.length;
      if (page.job.state !== "running") return outcomeOf(page.job);
      if (!quiet) screen.progress(progressLine(page.job));
    } else if (world.now() - lastResponseAt > unreachableMsMax) {
      const because = `no response for ${unreachableMsMax / 1_000} s`;
      throw unreachableAgent(cluster.local, { kind: "unreachable", because });
    }
    if (screen.detached) return detachedFrom(number);
    await screen.wait(pollMs);
    if (screen.detached) return detachedFrom(number);
  }
}

/** Drops the last line of a failed job, because the error message repeats it. */
function linesToShow({ job, lines }: JobPage): readonly string[] {
  const repeated = ["failed", "canceled"].includes(job.state) && lines.at(-1) === job.sentence;
  return repeated ? lines.slice(0, -1) : lines;
}

/** Null while the agent is unreachable. After a restart, the agent resumes the job. */
async function readPage(
  cluster: Cluster,
  at: { readonly number: number | null; readonly from: number; readonly deadlineMs: number },
): Promise<JobPage | null> {
  const { number, from, deadlineMs } = at;
  const answer = await callPeer(cluster, cluster.local, {
    method: "jobs.read",
    params: { number, from },
    deadlineMs,
  });
  if ("failed" in answer && !isUnreachable(answer.failed)) throw refused(cluster, answer.failed);
  return "failed" in answer ? null : answer.ok;
}

function outcomeOf(job: JobSummary): Outcome {
  if (job.state === "done") return success("");
  const how = job.state === "canceled" ? "was canceled" : "failed";
  return failure(exitCodes.failed, `Job ${job.number} (${job.kind}) ${how}: ${job.sentence}`);
}

function detachedFrom(number: number | null): Outcome {
  const which = number === null ? "" : ` ${number}`;
  return success(`Detached; the job is still running. To reattach: xenon jobs follow${which}\n`);
}

/** Calls a `jobs.*` method on the local agent. */
export async function askJobs<M extends MethodName>(
  cluster: Cluster,
  call: AgentCall<M>,
): Promise<Result<M>> {
  const answer = await callPeer(cluster, cluster.local, call);
  if ("ok" in answer) return answer.ok;
  if ("failed" in answer && isUnreachable(answer.failed)) {
    throw unreachableAgent(cluster.local, answer.failed);
  }
  throw refused(cluster, answer.failed);
}

/** An authentication failure needs a different remedy than a rejected job. */
function refused(
  cluster: Cluster,
  { because, kind }: CallFailure,
): CommandError {
  if (kind === "denied") return refusedBy(cluster.local, because);
  return new CommandError(because, { next: "list this node's jobs with xenon jobs" });
}
