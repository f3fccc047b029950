/** The handlers of the API's routes that change something. */
import { pollUntil } from "../../../../lib/clock.ts";
import type { BackupStatus, RepositoryJobKind } from "../../../schemas/backup.ts";
import {
  type ClusterView,
  gatherCluster,
  refuseTooOld,
  roundDeadlineMs,
  statusesOf,
} from "../../../diagnosis/cluster/gather.ts";
import { isProblem } from "../../../operations/job_pages.ts";
import { endPause, pauseLines, startPause } from "../../../operations/pause.ts";
import { Refusal } from "../../../transport/rpc/agents.ts";
import {
  describeSwitchover,
  planSwitchover,
  runSwitchover,
} from "../../../operations/switchover.ts";
import { requireSameVersion } from "../../../operations/versions.ts";
import { assessCluster } from "../../../diagnosis/cluster/verdict.ts";
import { coldLines } from "../../../operations/warm.ts";
import { oneLine } from "../../../diagnosis/cluster/text.ts";
import { type ApiContext, type Handlers, requireMember, resultOf } from "./context.ts";
import type { ActionResult } from "../../../api/schemas.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import { encodeSubmitParams } from "../../../schemas/jobs.ts";

const deadlineMs = 30_000;
const pollMs = 200;

type Outcome = Pick<ActionResult, "messages"> & Partial<Pick<ActionResult, "ok" | "job" | "plan">>;

/** Decides by the current status, never a cached one. A dry run reports a refusal as its result. */
async function act(
  { cluster }: ApiContext,
  dryRun: boolean,
  run: (gathered: ClusterView) => Promise<Outcome>,
): Promise<ActionResult> {
  try {
    const gathered = await gatherCluster(cluster, roundDeadlineMs);
    refuseTooOld(gathered);
    return { ok: true, dryRun, job: null, ...await run(gathered) };
  } catch (error) {
    if (!dryRun || !(error instanceof Refusal)) throw error;
    return {
      ok: false,
      dryRun,
      job: null,
      messages: [error.message, ...error.details, `Next: ${error.next}`],
    };
  }
}

export const actions = {
  switchover: (context, { to, force, term, dryRun }) =>
    act(context, dryRun, async (gathered) => {
      const { cluster, clock } = context;
      requireTerm(gathered, term);
      if (to !== undefined) requireMember(gathered, to);
      const options = { target: to, force, asksAll: dryRun, timing: clock };
      const plan = await planSwitchover(cluster, gathered, options);
      const warnings = plan.warnings.map(({ message }) => `Warning for ${plan.to}: ${message}`);
      if (dryRun) {
        const { message, lines } = describeSwitchover(plan);
        return {
          messages: [
            message,
            ...lines.map((line) => `${line.node}: ${line.message}`),
            ...warnings,
            ...coldLines(gathered),
          ],
          plan: { term: plan.term, to: plan.to },
        };
      }
      const { message } = await runSwitchover(cluster, plan, { deadlineMs, timing: clock });
      return { messages: [message, ...warnings] };
    }),

  pause: (context, { seconds, reason, dryRun }) =>
    act(context, dryRun, async (gathered) => {
      const pause = {
        forMs: seconds * 1_000,
        reason: oneLine(reason),
        date: context.date(),
        deadlineMs,
        dryRun,
      };
      return { messages: pauseLines(await startPause(context.cluster, gathered, pause)) };
    }),

  resume: (context, { dryRun }) =>
    act(context, dryRun, async (gathered) => {
      const options = { date: context.date(), deadlineMs, dryRun };
      return { messages: pauseLines(await endPause(context.cluster, gathered, options)) };
    }),

  rebuild: (context, { node, from = null, force, term, dryRun }) =>
    act(context, dryRun, async (gathered) => {
      requireTerm(gathered, term);
      for (const id of [node, from ?? node]) requireMember(gathered, id);
      const params = encodeSubmitParams("rebuild", { from, force, dryRun });
      const answer = await callPeer(context.cluster, node, {
        method: "jobs.submit",
        params,
        deadlineMs,
      });
      const job = { node, number: resultOf(node, answer).number };
      const plan = { term: gathered.view?.term ?? 0 };
      if (dryRun) return { job, plan, ...await dryRunResult(context, job) };
      return { job, messages: [`The rebuild of ${node} has started as job ${job.number}`] };
    }),

  backup: (context, { kind, full, dryRun }) =>
    act(context, dryRun, async (gathered) => {
      const { cluster } = context;
      const { view, nodes } = gathered;
      const leader = view?.role === "LEADER" ? view.id : cluster.local;
      const what = kind === "drill" ? "restore drill" : "backup";
      const call = { params: {}, deadlineMs };
      if (dryRun) {
        // The other members keep the last primary's view of the repository.
        if (view?.role !== "LEADER") {
          const { message } = assessCluster(gathered);
          throw new Refusal(`Cannot start a ${what} without a primary. ${message}`, {
            next: "run xenon why",
          });
        }
        const status = await callPeer(cluster, leader, { ...call, method: "backup.status" });
        const location = usableRepository(resultOf(leader, status), kind);
        requireSameVersion(statusesOf(nodes));
        return { messages: [`Dry run: a ${what} would start, with the repository ${location}`] };
      }
      const started = await callPeer(cluster, leader, {
        ...call,
        method: "backup.start",
        params: { kind, ...full && { full } },
      });
      const { node, job: number } = resultOf(leader, started);
      return {
        job: { node, number },
        messages: [`The ${what} has started on ${node} as job ${number}`],
      };
    }),

  cancelJob: (context, { node, number }) =>
    act(context, false, async (gathered) => {
      requireMember(gathered, node);
      const call = { method: "jobs.cancel", params: { number }, deadlineMs } as const;
      resultOf(node, await callPeer(context.cluster, node, call));
      return { job: { node, number }, messages: [`Job ${number} on ${node} is being canceled`] };
    }),
} satisfies Partial<Handlers>;

/** What a dry run has shown holds only under the same primary. */
function requireTerm(gathered: ClusterView, term: number | undefined): void {
  if (term === undefined || term === (gathered.view?.term ?? 0)) return;
  const { message } = assessCluster(gathered);
  throw new Refusal("Nothing was changed, because there was an election after the dry run", {
    details: [message],
    next: "repeat the dry run",
  });
}

/** Returns the repository's location. */
function usableRepository({ repository }: BackupStatus, kind: RepositoryJobKind): string {
  if (repository === null) {
    throw new Refusal("No backup repository is configured", {
      next: "set url in [repository] on every member",
    });
  }
  const { location, overview, error, running } = repository;
  const next = "run xenon doctor";
  if (error !== null) throw new Refusal(error, { next });
  if (overview === null) throw new Refusal("No primary has opened the repository yet", { next });
  if (running !== null) {
    throw new Refusal(
      `A ${running.kind} is already running on ${running.node} as job ${running.job}`,
      { next: "wait for it" },
    );
  }
  if (kind === "drill" && overview.backups.length === 0) {
    throw new Refusal("The repository has no backup to restore", { next: "take a backup first" });
  }
  return location;
}

/** The dry run of a rebuild is a job that only runs the checks. */
async function dryRunResult(
  { cluster, clock }: ApiContext,
  { node, number }: NonNullable<ActionResult["job"]>,
): Promise<Outcome> {
  const call = { method: "jobs.read", params: { number, from: 0 }, deadlineMs } as const;
  let messages: readonly string[] = [];
  return await pollUntil(clock, { everyMs: pollMs, limitMs: deadlineMs }, async () => {
    const { job, lines } = resultOf(node, await callPeer(cluster, node, call));
    // The job's last line repeats its problems.
    messages = lines.some(isProblem) ? lines.filter((line) => line !== job.message) : lines;
    return job.state !== "running" && { ok: job.state === "done", messages };
  }) ?? { ok: false, messages: [...messages, `The checks are still running as job ${number}`] };
}
