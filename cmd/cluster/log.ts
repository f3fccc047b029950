/** `xenon cluster log`: recent log lines of all agents, merged by timestamp. */
import { callPeer, type NodeResult } from "../../agent/transport/rpc/calls.ts";
import type { LogPage } from "../../agent/schemas/node.ts";
import { gather } from "../../procedures/gather.ts";
import { outputOption, parseTime } from "../arguments.ts";
import { openCluster, readDeadlineMs } from "../calls/connect.ts";
import { command } from "../command.ts";
import type { Output } from "../output/formats.ts";
import type { Cluster, Environment } from "../ports.ts";
import { resolveWhen } from "../when.ts";

export interface LogRequest {
  /** Unix time in milliseconds, both inclusive. */
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly deadlineMs: number;
}

/** A smaller clock offset is not worth reporting. */
const offsetMsMin = 100;

/** `clock` describes the offset of the node's clock. */
type NodeLog = NodeResult<{ readonly page: LogPage; readonly clock: string }>;

export const logCommand = command({
  name: "log",
  description: "Show recent log lines of all agents, merged by time",
  examples: [
    "xenon cluster log --start-datetime 10m",
    "xenon cluster log --start-datetime '2026/07/31 15:58:00' --stop-datetime 16:00",
    "xenon cluster log -o json",
  ],
  options: (line) =>
    line.option("--start-datetime <time>", "Show lines from this time on", parseTime)
      .option("--stop-datetime <time>", "Show lines up to this time", parseTime)
      .option("--logdir <dir>", "Ignored; accepted for compatibility with radondb/xenon")
      .addOption(outputOption()),
  async run(context, { startDatetime: since, stopDatetime: until }) {
    const now = context.env.date();
    return await clusterLog(await openCluster(context), {
      sinceMs: since === undefined ? -Infinity : resolveWhen(since, now),
      untilMs: until === undefined ? Infinity : resolveWhen(until, now),
      deadlineMs: readDeadlineMs(context),
    }, context.env);
  },
});

/** The lines in a time range, with notes on clock offsets and missing lines. */
export async function clusterLog(
  cluster: Cluster,
  request: LogRequest,
  env: Pick<Environment, "date">,
): Promise<Output> {
  const { nodes } = await gather(cluster, request.deadlineMs);
  const answers = await Promise.all(nodes.map(async (node): Promise<NodeLog> => {
    if ("failed" in node) return node;
    return await askForLog(cluster, node.id, { ...request, env });
  }));
  const lines = answers.flatMap((answer) =>
    "ok" in answer ? answer.ok.page.lines.map((line) => ({ id: answer.id, ...line })) : []
  );
  // The sort is stable: equal timestamps keep the order of members and of each node's lines.
  lines.sort((left, right) => {
    if (left.time === right.time) return 0;
    return left.time < right.time ? -1 : 1;
  });
  const width = Math.max(0, ...answers.map(({ id }) => id.length));
  return {
    text: lines.map(({ id, line }) => `${id.padEnd(width)} ${line}\n`).join(""),
    table: {
      header: ["ID", "Time", "Line"],
      rows: lines.map((entry) => [entry.id, entry.time, entry.line]),
    },
    value: { log: lines },
    notes: answers.flatMap(notesOf).concat(answers.length > 1 ? [clockCaveat] : []),
    complete: answers.every((answer) => "ok" in answer),
  };
}

const clockCaveat =
  "Timestamps come from each host's clock, so the order across hosts may be inexact";

async function askForLog(
  cluster: Cluster,
  id: string,
  { sinceMs, untilMs, deadlineMs, env }: LogRequest & { readonly env: Pick<Environment, "date"> },
): Promise<NodeLog> {
  const askedAt = env.date();
  const params = { since: instant(sinceMs), until: instant(untilMs) };
  const answer = await callPeer(cluster, id, { method: "node.log", params, deadlineMs });
  if ("failed" in answer) return { id, ...answer };
  const page = answer.ok;
  const answeredAt = env.date();
  return { id, ok: { page, clock: clockNote(Date.parse(page.now), askedAt, answeredAt) } };
}

/** Describes a node's clock offset if it exceeds the measurement error. Otherwise empty. */
function clockNote(nodeMs: number, askedAt: number, answeredAt: number): string {
  const offsetMs = nodeMs - (askedAt + answeredAt) / 2;
  const errorMs = Math.abs(answeredAt - askedAt) / 2;
  if (!(Math.abs(offsetMs) > errorMs + offsetMsMin)) return "";
  const seconds = (Math.abs(offsetMs) / 1000).toFixed(1);
  return `its clock is ${seconds} s ${offsetMs > 0 ? "ahead of" : "behind"} the clock of this host`;
}

function notesOf(answer: NodeLog): readonly string[] {
  const { id } = answer;
  if ("failed" in answer) return [`${id}: no lines: ${answer.failed.message}`];
  const { clock, page: { forgotBefore } } = answer.ok;
  const notes = clock === "" ? [] : [`${id}: ${clock}`];
  if (forgotBefore === null) return notes;
  return [
    ...notes,
    `${id}: lines before ${forgotBefore} are no longer in memory; see its log file or journal`,
  ];
}

/** Clamped to four-digit years. */
function instant(ms: number): string {
  const least = Date.UTC(1, 0);
  const most = Date.UTC(9999, 11, 31, 23, 59, 59, 999);
  return new Date(Math.min(most, Math.max(least, ms))).toISOString();
}
