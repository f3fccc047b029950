/** `xenon cluster verify`: starts the job on the primary's agent, follows it and prints its report. */
import type { Gathered } from "../../agent/features/cluster/gather.ts";
import { primaryOf } from "../../agent/features/cluster/verify_members.ts";
import {
  describeSummary,
  differenceLabels,
  summarize,
} from "../../agent/features/cluster/verify_report.ts";
import type { VerifyReport, VerifySummary } from "../../agent/base/schemas/verify.ts";
import { gather } from "../calls/gather.ts";
import { factsDeadlineMs } from "../calls/open.ts";
import { callTyped, valuesIn } from "../calls/typed_call.ts";
import { CommandError, exitCodes, type Outcome, success } from "../exit.ts";
import { askJobs, cancelJob, followJob } from "../jobs/run.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import type { VerifyCommand } from "./verify_command.ts";
import { createCluster } from "../../agent/features/cluster/agents.ts";

const deadlineMs = 10_000;
const codes = { equal: exitCodes.ok, different: exitCodes.failed, incomplete: exitCodes.partial };

export async function verifyCluster(
  cluster: Cluster,
  command: VerifyCommand,
  context: CommandContext,
): Promise<Outcome> {
  const { action, form, common } = command;
  const { node, number } = await chooseJob(
    cluster,
    command,
    await gather(cluster, factsDeadlineMs(common)),
  );
  const agent = createCluster(cluster, node);
  if (action === "cancel") {
    await cancelJob(agent, number, deadlineMs);
    return success(
      `Canceling job ${number} on ${node}. To continue: xenon cluster verify --resume\n`,
    );
  }
  const quiet = ["json", "yaml", "tsv"].includes(form);
  const followed = await followJob(agent, { number, around: context, deadlineMs, quiet });
  const { job } = await askJobs(agent, {
    method: "jobs.read",
    params: { number, from: 0 },
    deadlineMs,
  });
  if (job.state === "running") {
    return success(
      "Detached; the job is still running. To reattach: xenon cluster verify --last\n",
    );
  }
  if (job.step === "") return followed;
  const report = await askJobs(agent, {
    method: "verify.report",
    params: { job: number },
    deadlineMs,
  });
  const finished = job.state === "done";
  const summary = summarize(report, { node, job: number, endedAt: report.savedAt, finished });
  const { stdout } = printFacts(reportFacts(report, summary), { form, world: context.world });
  return finished ? success(stdout, codes[summary.result]) : { ...followed, stdout };
}

/** The job that the command refers to, which it submits if necessary. */
async function chooseJob(cluster: Cluster, command: VerifyCommand, seen: Gathered) {
  const { action, tables, nodes, maxLagMs } = command;
  const last = await lastJob(cluster, seen);
  const submit = async (node: string, resume: number | null) => {
    const params = { kind: "verify", wish: { tables, nodes, maxLagMs, resume } };
    return {
      node,
      ...await askJobs(createCluster(cluster, node), { method: "jobs.submit", params, deadlineMs }),
    };
  };
  if (last?.state === "running") {
    if (action !== "start") return last;
    throw new CommandError(`A verification is already running on ${last.node}`, {
      next: "follow it with xenon cluster verify --last, or stop it with --cancel",
    });
  }
  if (action === "start") {
    const primary = primaryOf(seen);
    if (primary !== null) return await submit(primary.id, null);
    throw new CommandError("Cannot verify without a primary", { next: "run xenon why" });
  }
  if (last !== undefined && action === "last") return last;
  if (last !== undefined && action === "resume" && last.state !== "done") {
    return await submit(last.node, last.number);
  }
  const which = { last: "a", resume: "an unfinished", cancel: "a running" }[action];
  throw new CommandError(`No reachable member has ${which} verification`, {
    next: "start one with xenon cluster verify",
  });
}

/** The running verification, or else the newest, on any member. */
async function lastJob(cluster: Cluster, { nodes }: Gathered) {
  const call = { method: "jobs.list", params: {}, deadlineMs } as const;
  const answering = nodes.filter((node) => "ok" in node);
  const lists = valuesIn(
    await Promise.all(answering.map(({ id }) => callTyped(cluster, id, call))),
  );
  const jobs = lists.flatMap(({ id, jobs }) => jobs.map((job) => ({ ...job, node: id })))
    .filter(({ kind }) => kind === "verify")
    .sort((one, other) => Date.parse(other.startedAt) - Date.parse(one.startedAt));
  return jobs.find(({ state }) => state === "running") ?? jobs.find(({ step }) => step !== "");
}

function reportFacts(report: VerifyReport, summary: VerifySummary): Facts {
  const { primary, differences, members } = report;
  const lines = differences.flatMap(({ node, table, kind, ranges }) => [
    `${table} on ${node}: ${differenceLabels[kind]}`,
    ...ranges.map(({ keyRange, primaryRows, replicaRows }) =>
      `  ${keyRange} (rows: ${replicaRows} there, ${primaryRows} on the primary)`
    ),
  ]);
  const text = lines.length === 0 ? [] : ["", ...lines, ...advice(report, summary)];
  const rows = differences.flatMap(({ node, table, kind, ranges }) =>
    (ranges.length > 0 ? ranges : [{ keyRange: "" }]).map((
      one,
    ) => [node, table, kind, one.keyRange])
  );
  const skipped = members.filter((one) => one.selected && one.skipped !== null)
    .map(({ id, skipped }) => ({ node: id, reason: skipped }));
  return {
    table: { header: ["Node", "Table", "Kind", "KeyRange"], rows },
    text: text.map((line) => `${line}\n`).join(""),
    value: { ...summary, message: describeSummary(summary), primary, skipped, differences },
  };
}

function advice({ primary, members }: VerifyReport, { differing }: VerifySummary): string[] {
  if (differing.length === 0) return [];
  const doubtful =
    members.some(({ id, suspectSince }) => id === primary && suspectSince !== null) ||
    differing.length === members.length - 1;
  return [
    "",
    ...doubtful
      ? [`The primary ${primary} may be the one that is wrong: compare the rows first.`]
      : [],
    'Run "xenon mysql rebuildme" on a member with wrong data, or repair it and verify again.',
  ];
}
