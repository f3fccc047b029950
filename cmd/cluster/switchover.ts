/** `xenon cluster switchover`: confirmation and output. The procedure is in agent/operations/switchover.ts. */
import { Option } from "@commander-js/extra-typings";
import { encodeKeys, toReleased } from "../../agent/schemas/released_keys.ts";
import { callOrRefuse } from "../../procedures/calls.ts";
import { gatherWithLeader } from "../../procedures/gather.ts";
import { timeScaleOf } from "../../agent/schemas/rpc.ts";
import { withTimeScale } from "../../agent/transport/rpc/calls.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import type { ClusterView } from "../../agent/diagnosis/cluster/gather.ts";
import { memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";
import { zoneWarnings } from "../../agent/diagnosis/cluster/redundancy.ts";
import {
  askCandidates,
  assessTargets,
  describeSwitchover,
  planSwitchover,
  runSwitchover,
  type SwitchoverPlan,
} from "../../agent/operations/switchover.ts";
import type { Targets } from "../../agent/operations/switchover_targets.ts";
import { joinLines, oneLine, timeOf } from "../../agent/diagnosis/cluster/text.ts";
import { measureTarget, warmTarget } from "../../agent/operations/warm.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import { formatDuration } from "../../raft/model/reason_messages.ts";
import {
  type CommandLine,
  type OptionsOf,
  outputOption,
  parseNode,
  parseTime,
} from "../arguments.ts";
import { changeDeadlineMs, openCluster } from "../calls/connect.ts";
import { command } from "../command.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError, exitCodes, explain } from "../exit.ts";
import { renderSections, withNames } from "../output/blocks.ts";
import type { Output } from "../output/formats.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { resolveAhead, type When } from "../when.ts";

export const switchoverCommand = command({
  name: "switchover",
  description: "Make a replica the primary, without data loss",
  examples: [
    "xenon switchover --dry-run",
    "xenon switchover --to 10.0.0.2",
    "xenon switchover --at 02:00",
  ],
  options: switchoverOptions,
  async run(context, options) {
    const cluster = await openCluster(context);
    const gathered = await gatherWithLeader(cluster, changeDeadlineMs(context));
    try {
      return await switchOver(context, { cluster, gathered }, options);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      const outcome = explain(error);
      return { ...outcome, stderr: memberNamesOf(gathered).inText(outcome.stderr) };
    }
  },
});

function switchoverOptions(line: CommandLine) {
  return line.option("--to <node>", "The new primary (default: the best candidate)", parseNode)
    .option("--dry-run", "Run the checks and show the plan; change nothing", false)
    .addOption(
      new Option("--at <time>", "Schedule the switchover for this time")
        .argParser(parseTime).conflicts(["dryRun", "cancel"]),
    )
    .addOption(
      new Option("--cancel", "Cancel a scheduled switchover").default(false)
        .conflicts(["to", "dryRun"]),
    )
    .option("--force", "Accept a replica whose accounts or definitions differ", false)
    .option("--no-warm", "Do not warm the new primary's buffer pool first")
    .option("--yes", "Do not ask for confirmation", false)
    .addOption(outputOption());
}

async function switchOver(
  context: CommandContext,
  { cluster, gathered }: { readonly cluster: Cluster; readonly gathered: ClusterView },
  { at, ...options }: OptionsOf<typeof switchoverOptions>,
): Promise<Output> {
  const { env } = context;
  const names = memberNamesOf(gathered);
  const deadlineMs = changeDeadlineMs(context);
  const scaled = { ...cluster, ...withTimeScale(cluster, timeScaleOf(deadlineMs)) };
  if (options.cancel) {
    const { leader } = await askCandidates(scaled, gathered);
    return await cancelSwitchover(cluster, leader, context);
  }
  const choice = { target: options.to, force: options.force, timing: env };
  if (at !== undefined) {
    const candidates = await assessTargets(scaled, gathered, { ...choice, asksAll: true });
    return await scheduleSwitchover(
      cluster,
      { ...candidates, gathered, ...options, to: options.to ?? null, at },
      context,
    );
  }
  let plan = await planSwitchover(scaled, gathered, { ...choice, asksAll: options.dryRun });
  if (options.dryRun) {
    const cold = options.warm ? await measureTarget(scaled, plan.to) : [];
    return dryRunOutput({ ...plan, warnings: [...plan.warnings, ...cold] }, names, env.columns);
  }
  const wasAsked = await confirmPlan(context, plan, names, options.yes);
  const report = (line: string) => env.report(names.inText(line));
  const planAgain = async ({ leader, to }: SwitchoverPlan) => {
    const now = await gatherWithLeader(cluster, deadlineMs);
    if (now.view?.leader !== leader) {
      const message = `Cannot switch over: ${leader} is no longer the primary`;
      throw new CommandError(message, { next: "run xenon status" });
    }
    return await planSwitchover(scaled, now, { ...choice, target: to });
  };
  if (wasAsked) plan = await planAgain(plan);
  if (options.warm && await warmTarget(scaled, plan.to, { report })) plan = await planAgain(plan);
  const { message, downtimeMs } = await runSwitchover(cluster, plan, {
    deadlineMs,
    timing: env,
    report,
  });
  const { leader, to, successors, warnings } = plan;
  return {
    text: `${names.inText(message)}\n`,
    table: { header: ["Leader", "Before", "Sentence"], rows: [[to, leader, message]] },
    value: {
      leader,
      to,
      done: true,
      writesAwayMs: downtimeMs,
      successors: encodeKeys(successors),
      doubts: toReleased(warnings),
    },
  };
}

/** Asks only at a terminal, but always shows the warnings. Returns whether it has asked. */
async function confirmPlan(
  context: CommandContext,
  { leader, to, warnings }: SwitchoverPlan,
  names: MemberNames,
  yes: boolean,
): Promise<boolean> {
  const lines = warnings.map(({ message }) => names.inText(`${to}: ${message}`));
  if (yes || !(await context.services.openSetup()).interactive) {
    for (const line of lines) context.env.report(`Warning: ${line}`);
    return false;
  }
  const change = `${names.of(leader)} becomes read-only and ${names.of(to)} becomes the primary`;
  await requireConfirmation(context, {
    question: [...lines, `${change}. Continue?`].join("\n"),
    withoutTerminal: "continue",
    declined: `${names.of(leader)} remains the primary`,
    next: "preview it with --dry-run",
  });
  return true;
}

function dryRunOutput(plan: SwitchoverPlan, names: MemberNames, columns: number | null): Output {
  const { leader, to, successors, warnings } = plan;
  const { message, lines } = describeSwitchover(plan);
  const sections = [
    { title: "Candidates", lines },
    { title: "Warnings", lines: warnings.map(({ message }) => ({ node: to, message })) },
  ];
  return {
    text: renderSections(names.inText(message), withNames(sections, names), columns),
    table: {
      header: ["Node", "Could_Lead", "Sentence"],
      rows: lines.map((
        line,
        at,
      ) => [line.node, successors[at]?.refused === null ? "yes" : "no", line.message]),
    },
    value: {
      leader,
      to,
      done: false,
      writesAwayMs: null,
      successors: encodeKeys(successors),
      doubts: toReleased(warnings),
    },
  };
}

interface Schedule extends Targets {
  readonly gathered: ClusterView;
  readonly leader: string;
  /** If null, the leader chooses at the scheduled time. */
  readonly to: string | null;
  readonly at: When;
  readonly warm: boolean;
  readonly force: boolean;
}

/** A smaller clock difference is not worth reporting. */
const clockToleranceMs = 5_000;

async function scheduleSwitchover(
  cluster: Cluster,
  schedule: Schedule,
  context: CommandContext,
): Promise<Output> {
  const { leader, to, at, force } = schedule;
  const { env } = context;
  const now = env.date();
  const atMs = resolveAhead(at, now);
  const time = timeOf(new Date(atMs).toISOString());
  if (atMs <= now) {
    throw new CommandError(`Cannot schedule a switchover for ${time}: that time is in the past`, {
      code: exitCodes.usage,
      next: `specify a future time; it is now ${timeOf(new Date(now).toISOString())}`,
    });
  }
  const { date } = await callOrRefuse(cluster, {
    ...scheduleCall(leader, context),
    method: "raft.orderSwitchover",
    params: { at: atMs, to, ...!schedule.warm && { warm: false }, ...force && { force } },
  });
  const target = to === null ? "the best candidate" : to;
  const aheadMs = date - env.date();
  const direction = aheadMs > 0 ? "ahead of" : "behind";
  const differs = Math.abs(aheadMs) > clockToleranceMs
    ? `, which is ${formatDuration(Math.abs(aheadMs))} ${direction} this one`
    : "";
  const delay = formatDuration(atMs - date);
  const message = `Switchover from ${leader} to ${target} scheduled for ${time}, in ${delay}`;
  const lines = [
    message,
    `The schedule uses the clock of ${leader}${differs}`,
    ...scheduleWarnings(schedule).map((warning) => `Warning: ${warning}`),
    "To cancel: xenon cluster switchover --cancel. An earlier change of primary also cancels it",
  ];
  return {
    text: joinLines(lines),
    table: {
      header: ["Leader", "To", "At", "Sentence"],
      rows: [[leader, to ?? "", time, message]],
    },
    value: { leader, to, at: new Date(atMs).toISOString(), done: false },
  };
}

/** A target that is refused now is scheduled anyway, because there is time to fix it. */
function scheduleWarnings({ gathered, to, successors, warnings }: Schedule): readonly string[] {
  return successors.filter(({ id }) => id === (to ?? id)).flatMap(({ id, refused }) => [
    ...refused === null ? [] : [`${id} is not eligible now: ${oneLine(refused.message)}`],
    ...[...refused === null && warnings.get(id) || [], ...zoneWarnings(gathered, id)]
      .map(({ message }) => `${id}: ${message}`),
  ]);
}

/** Succeeds even if no switchover is scheduled. */
export async function cancelSwitchover(
  cluster: Cluster,
  leader: string,
  context: CommandContext,
): Promise<Output> {
  const { cancelled } = await callOrRefuse(cluster, {
    ...scheduleCall(leader, context),
    method: "raft.cancelSwitchover",
    params: {},
  });
  const time = cancelled === null ? null : timeOf(cancelled.at);
  const message = time === null
    ? "No switchover is scheduled"
    : `Canceled the switchover scheduled for ${time}; ${leader} remains the primary`;
  return {
    text: `${message}\n`,
    table: { header: ["Leader", "Sentence"], rows: [[leader, message]] },
    value: { leader, cancelled },
  };
}

/** The leader's agent keeps the schedule. */
function scheduleCall(leader: string, context: CommandContext) {
  return {
    node: leader,
    deadlineMs: changeDeadlineMs(context),
    action: `change the switchover schedule on ${leader}`,
    next: "fix the reported problem",
  };
}
