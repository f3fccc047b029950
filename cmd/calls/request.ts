/** Calls the local agent for a command, and formats the reports of agents. */
import type { CallDeadline } from "../../agent/transport/rpc/calls.ts";
import type {
  Input,
  MethodCall,
  MethodName,
  Report,
  ReportingMethod,
  Result,
} from "../../agent/schemas/methods.ts";
import type { ChangeReport } from "../../agent/schemas/release.ts";
import { callOrRefuse, type ErrorWording } from "../../procedures/calls.ts";
import { oneLine, withoutControls } from "../../agent/diagnosis/cluster/text.ts";
import { type Outcome, printLines } from "../exit.ts";
import type { CommandContext } from "../ports.ts";
import { changeDeadlineMs, openCluster } from "./connect.ts";

/** For a command that makes one call: connects, and calls the local agent with the deadline of a change. */
export async function callLocal<M extends MethodName>(
  context: CommandContext,
  call: MethodCall<M> & ErrorWording & Partial<CallDeadline>,
): Promise<Result<M>> {
  return await callOrRefuse(await openCluster(context), {
    deadlineMs: changeDeadlineMs(context),
    ...call,
  });
}

/** Requests a change from the local agent, and prints what it did. */
export async function requestChange<M extends ReportingMethod>(
  context: CommandContext,
  call: MethodCall<M> & ErrorWording,
): Promise<Outcome> {
  return printReport(await callLocal(context, call));
}

/** A report has one line for each node, and a few more. */
const linesMax = 100;
const lineCharactersMax = 1000;

/** Prints an agent's report, one line for each entry. */
export function printReport({ messages }: Report): Outcome {
  const lines = messages.slice(0, linesMax);
  return printLines(lines.map((line) => oneLine(line).slice(0, lineCharactersMax)));
}

type NodeReports = readonly (ChangeReport & { readonly id: string })[];

/** The changes under each node, then what is left to the operator. */
export function reportLines(reports: NodeReports): readonly string[] {
  const changes = [...Map.groupBy(reports, ({ id }) => id)].flatMap(([id, own]) =>
    section(id, own.flatMap((report) => report.changes))
  );
  return [...changes, ...manualLines(reports)];
}

/** What is left to the operator. A task that several nodes share appears once, under all of them. */
export function manualLines(reports: NodeReports): readonly string[] {
  const nodesOf = (
    task: string,
  ) => [...new Set(reports.filter(({ manual }) => manual.includes(task)).map(({ id }) => id))];
  const tasks = Map.groupBy(
    reports.flatMap(({ manual }) => manual),
    (task) => nodesOf(task).join(", "),
  );
  const lines = [...tasks].flatMap(([nodes, shared]) => section(nodes, shared));
  return lines.length === 0 ? [] : ["", "Left to do:", ...lines];
}

function section(title: string, lines: readonly string[]): readonly string[] {
  if (lines.length === 0) return [];
  return [title, ...[...new Set(lines)].map((line) => `  ${line}`)].map(withoutControls);
}

/** Turns one of the local agent's background tasks on or off. */
export function setSwitch(context: CommandContext, params: Input<"node.switch">): Promise<Outcome> {
  const next = "run it on the host of that MySQL server";
  return requestChange(context, {
    method: "node.switch",
    params,
    action: "change this setting",
    next,
  });
}
