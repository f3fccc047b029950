/** `xenon cluster pause` and `resume`. The procedure is in agent/operations/pause.ts. */
import { Option } from "@commander-js/extra-typings";
import {
  endPause,
  pauseLines,
  type PauseResult,
  startPause,
} from "../../agent/operations/pause.ts";
import { memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import { formatDuration } from "../../raft/model/reason_messages.ts";
import { outputOption, parseReason, parseSpan, parseTime, withOutput } from "../arguments.ts";
import { changeDeadlineMs, openCluster } from "../calls/connect.ts";
import { gatherForChange } from "../../procedures/gather.ts";
import { command } from "../command.ts";
import { CommandError, exitCodes } from "../exit.ts";
import type { Output } from "../output/formats.ts";
import { resolveAhead, type When } from "../when.ts";
import { toReleased } from "../../agent/schemas/released_keys.ts";
import { joinLines } from "../../agent/diagnosis/cluster/text.ts";
import { pauseMsMax } from "../../agent/schemas/cluster.ts";

/** A duration is parsed as "ago", and here means that long from now. */
const hour: When = { kind: "ago", ms: 3_600_000 };

export const pauseCommand = command({
  name: "pause",
  description: "Pause automatic failover for maintenance",
  examples: ["xenon cluster pause --for 2h --reason 'new switches'", "xenon cluster resume"],
  options: (line) =>
    line.addOption(
      new Option("--for <duration>", "How long to pause (default: 1h, at most 7d)").argParser(
        parseSpan,
      ),
    )
      .addOption(
        new Option("--until <time>", "Pause until this time").argParser(parseTime).conflicts("for"),
      )
      .option("--reason <text>", "Reason to show in the cluster status", parseReason)
      .addOption(outputOption()),
  async run(context, { for: span = hour, until = span, reason = "" }) {
    const cluster = await openCluster(context);
    const forMs = durationUntil(until, context.env.date());
    const gathered = await gatherForChange(cluster, changeDeadlineMs(context));
    const pause = {
      forMs,
      reason,
      date: context.env.date(),
      deadlineMs: changeDeadlineMs(context),
    };
    return outputOf(await startPause(cluster, gathered, pause), memberNamesOf(gathered));
  },
});

export const resumeCommand = command({
  name: "resume",
  description: "Resume automatic failover, ending a pause or cooldown",
  examples: ["xenon cluster resume"],
  options: withOutput,
  async run(context) {
    const cluster = await openCluster(context);
    const gathered = await gatherForChange(cluster, changeDeadlineMs(context));
    const options = { date: context.env.date(), deadlineMs: changeDeadlineMs(context) };
    return outputOf(await endPause(cluster, gathered, options), memberNamesOf(gathered));
  },
});

function durationUntil(until: When, now: number): number {
  const forMs = resolveAhead(until, now) - now;
  if (forMs > 0 && forMs <= pauseMsMax) return forMs;
  throw new CommandError(
    forMs > 0
      ? `Cannot pause failovers for ${formatDuration(forMs)}: the limit is 7 days`
      : "Cannot pause failovers until a time in the past",
    { code: exitCodes.usage, next: "use --for 2h, or --until with a future time" },
  );
}

function outputOf(value: PauseResult, names: MemberNames): Output {
  const { message, paused, until } = value;
  const hint = paused ? ['End it with "xenon cluster resume"'] : [];
  return {
    text: names.inText(joinLines([...pauseLines(value), ...hint])),
    table: {
      header: ["Paused", "Until", "Sentence"],
      rows: [[String(paused), until ?? "", message]],
    },
    value: toReleased(value),
  };
}
