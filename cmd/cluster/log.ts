/** `xenon cluster log`: recent log lines of all agents, merged by timestamp. */
import type { LogPage } from "../../agent/base/schemas/node.ts";
import type { Facts } from "../output/facts.ts";
import { gather } from "../calls/gather.ts";
import type { Cluster, World } from "../ports.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";

export interface LogRequest {
  /** Unix time in milliseconds, both inclusive. */
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly deadlineMs: number;
}

/** A smaller clock offset is not worth reporting. */
const offsetMsMin = 100;

type LogAnswer =
  | { readonly kind: "page"; readonly id: string; readonly page: LogPage; readonly clock: string }
  | { readonly kind: "none"; readonly id: string; readonly because: string };

/** The lines in a time range, with notes on clock offsets and missing lines. */
export async function clusterLog(
  cluster: Cluster,
  request: LogRequest,
  world: Pick<World, "date">,
): Promise<Facts> {
  const { nodes } = await gather(cluster, request.deadlineMs);
  const answers = await Promise.all(nodes.map(async (node): Promise<LogAnswer> => {
    if ("failed" in node) return { kind: "none", id: node.id, because: node.failed.because };
    return await askForLog(cluster, node.id, { ...request, world });
  }));
  const lines = answers.flatMap((answer) =>
    answer.kind === "page" ? answer.page.lines.map((line) => ({ id: answer.id, ...line })) : []
  );
  // The sort is stable: equal timestamps keep the order of members and of each node's lines.
  lines.sort((left, right) => left.time < right.time ? -1 : left.time > right.time ? 1 : 0);
  const width = Math.max(0, ...answers.map(({ id }) => id.length));
  return {
    text: lines.map(({ id, line }) => `${id.padEnd(width)} ${line}\n`).join(""),
    table: {
      header: ["ID", "Time", "Line"],
      rows: lines.map((one) => [one.id, one.time, one.line]),
    },
    value: { log: lines },
    notes: answers.flatMap(notesOf).concat(answers.length > 1 ? [clockCaveat] : []),
    complete: answers.every(({ kind }) => kind === "page"),
  };
}

const clockCaveat =
  "Timestamps come from each host's clock, so the order across hosts may be inexact";

async function askForLog(
  cluster: Cluster,
  id: string,
  { sinceMs, untilMs, deadlineMs, world }: LogRequest & { readonly world: Pick<World, "date"> },
): Promise<LogAnswer> {
  const askedAt = world.date();
  const params = { since: instant(sinceMs), until: instant(untilMs) };
  const answer = await callPeer(cluster, id, { method: "node.log", params, deadlineMs });
  if ("failed" in answer) return { kind: "none", id, because: answer.failed.because };
  const page = answer.ok;
  const answeredAt = world.date();
  return { kind: "page", id, page, clock: clockNote(Date.parse(page.now), askedAt, answeredAt) };
}

/** Describes a node's clock offset if it exceeds the measurement error. Otherwise empty. */
function clockNote(nodeMs: number, askedAt: number, answeredAt: number): string {
  const offsetMs = nodeMs - (askedAt + answeredAt) / 2;
  const errorMs = Math.abs(answeredAt - askedAt) / 2;
  if (!(Math.abs(offsetMs) > errorMs + offsetMsMin)) return "";
  const seconds = (Math.abs(offsetMs) / 1000).toFixed(1);
  return `its clock is ${seconds} s ${offsetMs > 0 ? "ahead of" : "behind"} the clock of this host`;
}

function notesOf(answer: LogAnswer): readonly string[] {
  const { id } = answer;
  if (answer.kind === "none") return [`${id}: no lines: ${answer.because}`];
  const { clock, page: { forgotBefore } } = answer;
  const notes = clock === "" ? [] : [`${id}: ${clock}`];
  if (forgotBefore === null) return notes;
  return [
    ...notes,
    `${id}: lines before ${forgotBefore} are no longer in memory; see its log file or journal`,
  ];
}

/** Clamped to four-digit years. */
function instant(ms: number): string {
  const [least, most] = [Date.UTC(1, 0), Date.UTC(9999, 11, 31, 23, 59, 59, 999)];
  return new Date(Math.min(most, Math.max(least, ms))).toISOString();
}
