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
import { callOrThrow, type ErrorWording } from "../../procedures/calls.ts";
import { oneLine, withoutControls } from "../../agent/diagnosis/cluster/text.ts";
import { type Outcome, printLines } from "../exit.ts";
import type { CommandContext } from "../ports.ts";
import { changeDeadlineMs, openCluster } from "./connect.ts";

/** For a command that makes one call: connects, and calls the local agent with the deadline of a change. */
export async function callLocal<M extends MethodName>(
  context: CommandContext,
  call: MethodCall<M> & ErrorWording & Partial<CallDeadline>,
): Promise<Result<M>> {
  return await callOrThrow(await openCluster(context), {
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

/** The changes under each node, then what is left to the operator. */
export function reportLines(
  reports: readonly (ChangeReport & { readonly id: string })[],
): readonly string[] {
  const ids = [...new Set(reports.map(({ id }) => id))];
  const section = (part: keyof ChangeReport) =>
    ids.flatMap((id) => {
      const lines = new Set(
        reports.filter((report) => report.id === id).flatMap((report) => report[part]),
      );
      return lines.size === 0 ? [] : [id, ...[...lines].map((line) => `  ${line}`)];
    });
  const manual = section("manual");
  return [...section("changes"), ...manual.length === 0 ? [] : ["", "Left to do:", ...manual]]
    .map(withoutControls);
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
