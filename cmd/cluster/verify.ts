/** `xenon cluster verify`: starts the job on the primary's agent, follows it and prints its report. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { callEach } from "../../agent/transport/rpc/calls.ts";
import type { VerifyReport, VerifySummary } from "../../agent/schemas/verify.ts";
import { askJobs, valuesIn } from "../../procedures/calls.ts";
import { busyHostMs, gather, withLateLeader } from "../../procedures/gather.ts";
import { createCluster } from "../../agent/transport/rpc/agents.ts";
import { type Gathered, statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { requireSameVersion } from "../../agent/operations/versions.ts";
import { joinLines } from "../../agent/diagnosis/cluster/text.ts";
import { primaryOf } from "../../agent/operations/verify/members.ts";
import { onlyCopyAdvice } from "../../agent/operations/verify/only_copy.ts";
import {
  describeSummary,
  differenceLabels,
  summarizeReport,
} from "../../agent/operations/verify/report.ts";
import {
  type CommandLine,
  type OptionsOf,
  outputOption,
  parseNodes,
  parseSeconds,
} from "../arguments.ts";
import { openCluster, readDeadlineMs } from "../calls/connect.ts";
import { command } from "../command.ts";
import { CommandError, exitCodes, type Outcome, success } from "../exit.ts";
import { memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import { splitNames } from "../../mysql/sql/names.ts";
import { cancelJob, followJob, startJob } from "../jobs.ts";
import { isForPrograms, type Output } from "../output/formats.ts";
import { render } from "../output/output.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { verifyObjects, withFindings } from "./objects.ts";

const deadlineMs = 10_000;
const codes = { equal: exitCodes.ok, different: exitCodes.failed, incomplete: exitCodes.partial };

export const verifyCommand = command({
  name: "verify",
  description: "Compare table definitions and rows on all members, online",
  examples: [
    "xenon cluster verify",
    "xenon cluster verify --tables shop.orders,crm",
    "xenon cluster verify --last -o json",
  ],
  options: verifyOptions,
  defaultFormat: "table",
  run: verifyCluster,
});

function verifyOptions(line: CommandLine) {
  const selection = ["tables", "nodes", "upstream"];
  return line.option("--tables <list>", "Only these, as SCHEMA or SCHEMA.TABLE", parseTables)
    .option("--nodes <list>", "Compare only these replicas with the primary", parseNodes)
    .option(
      "--max-lag <seconds>",
      "Wait while a replica is further behind",
      (text) => parseSeconds(text, 600),
    )
    .option("--upstream", "Compare the members of a standby with its upstream")
    .addOption(new Option("--resume", "Continue a canceled or failed run").conflicts(selection))
    .addOption(new Option("--last", "Show the last run, or follow it")
      .conflicts([...selection, "maxLag", "resume"]))
    .addOption(new Option("--cancel", "Stop the current run")
      .conflicts([...selection, "maxLag", "resume", "last"]))
    .addOption(outputOption());
}

type VerifyOptions = OptionsOf<typeof verifyOptions>;

function parseTables(text: string): readonly string[] {
  const names = splitNames(text, ",");
  if (names.includes("")) {
    throw new InvalidArgumentError('Expected a list such as "crm,shop.orders".');
  }
  return names;
}

async function verifyCluster(
  context: CommandContext,
  options: VerifyOptions,
): Promise<Outcome> {
  const cluster = await openCluster(context);
  const first = await gather(cluster, readDeadlineMs(context));
  const gathered = await withLateLeader(cluster, first, busyHostMs);
  const { node, number } = await chooseJob(cluster, options, gathered, context);
  const agent = createCluster(cluster, node);
  const names = memberNamesOf(gathered);
  if (options.cancel) {
    await cancelJob(agent, number, deadlineMs);
    return success(
      `Canceling job ${number} on ${names.of(node)}. To continue: xenon cluster verify --resume\n`,
    );
  }
  const quiet = isForPrograms(context.format);
  const followed = await followJob(agent, { number, context, deadlineMs, quiet, names });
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
  const summary = summarizeReport(report, { node, job: number, endedAt: report.savedAt, finished });
  const withObjects = finished && !options.tables && !options.last && !report.upstream;
  const compared = report.members.filter(({ selected }) => selected && withObjects);
  const objects = await verifyObjects(
    cluster,
    compared.map(({ id }) => id),
    summary.result,
    (line) => context.env.report(line),
  );
  const { stdout } = render(withFindings(reportOutput(report, summary, names), objects), context);
  return finished ? success(stdout, codes[objects.result]) : { ...followed, stdout };
}

/** The job that the command refers to, which it submits if necessary. */
async function chooseJob(
  cluster: Cluster,
  options: VerifyOptions,
  gathered: Gathered,
  context: CommandContext,
) {
  const { tables = [], nodes = [], maxLag: maxLagMs = null, upstream } = options;
  const action = (["resume", "last", "cancel"] as const).find((flag) => options[flag]) ?? "start";
  const last = await lastJob(cluster, gathered);
  const submit = async (node: string, resume: number | null) => {
    requireSameVersion(statusesOf(gathered.nodes));
    const request = { tables, nodes, maxLagMs, resume, ...upstream && { upstream } };
    const agent = createCluster(cluster, node);
    return { node, number: await startJob(agent, { kind: "verify", request }, context) };
  };
  if (last?.state === "running" && !(last.background && action === "start")) {
    if (action !== "start") return last;
    throw new CommandError(`A verification is already running on ${last.node}`, {
      next: "follow it with xenon cluster verify --last, or stop it with --cancel",
    });
  }
  if (action === "start") {
    const primary = primaryOf(gathered);
    if (primary === null) {
      throw new CommandError("Cannot verify without a primary", { next: "run xenon why" });
    }
    return await submit(primary.id, null);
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
  const lists = valuesIn(await callEach(cluster, answering.map(({ id }) => id), call));
  const jobs = lists.flatMap(({ id, jobs }) => jobs.map((job) => ({ ...job, node: id })))
    .filter(({ kind }) => kind === "verify")
    .sort((one, other) => Date.parse(other.startedAt) - Date.parse(one.startedAt));
  return jobs.find(({ state }) => state === "running") ?? jobs.find(({ step }) => step !== "");
}

function reportOutput(report: VerifyReport, summary: VerifySummary, names: MemberNames): Output {
  const { primary, differences, members } = report;
  const source = report.upstream ? "upstream" : "primary";
  const lines = differences.flatMap(({ node, table, kind, ranges }) => [
    `${table} on ${names.of(node)}: ${differenceLabels[kind]}`,
    ...ranges.map(({ keyRange, primaryRows, replicaRows }) =>
      `  ${keyRange} (rows: ${replicaRows} there, ${primaryRows} on the ${source})`
    ),
  ]);
  const next = advice(report, summary).map((line) => names.inText(line));
  const text = lines.length === 0 ? [] : ["", ...lines, ...next];
  const rows = differences.flatMap(({ node, table, kind, ranges }) =>
    (ranges.length > 0 ? ranges : [{ keyRange: "" }]).map((
      range,
    ) => [node, table, kind, range.keyRange])
  );
  const skipped = members.filter((member) => member.selected && member.skipped !== null)
    .map(({ id, skipped }) => ({ node: id, reason: skipped }));
  return {
    table: { header: ["Node", "Table", "Kind", "KeyRange"], rows },
    text: joinLines(text),
    value: { ...summary, message: describeSummary(summary), primary, skipped, differences },
  };
}

function advice(
  report: VerifyReport,
  { differing, upstream }: VerifySummary,
): string[] {
  if (differing.length === 0) return [];
  if (upstream) {
    return [
      "",
      'Repeat your "xenon cluster follow" command with --replace, or repair the rows and verify again.',
    ];
  }
  const onlyCopies = onlyCopyAdvice(report);
  if (onlyCopies.length > 0) return ["", ...onlyCopies];
  const { primary, members } = report;
  const suspectsPrimary =
    members.some(({ id, suspectSince }) => id === primary && suspectSince !== null) ||
    differing.length === members.length - 1;
  return [
    "",
    ...suspectsPrimary
      ? [`The primary ${primary} may be the one that is wrong: compare the rows first.`]
      : [],
    'Run "xenon mysql rebuildme" on a member with wrong data, or repair it and verify again.',
  ];
}
