/** `xenon cluster restart`: shows the plan, then follows the job on the local agent. */
import { Option } from "@commander-js/extra-typings";
import { restartKinds } from "../../agent/schemas/restart.ts";
import { planRestart, type RestartPlan } from "../../agent/operations/restart_plan.ts";
import { outputOption, parseNodes } from "../arguments.ts";
import { openCluster } from "../calls/connect.ts";
import { readMemberNames } from "../calls/host_names.ts";
import { command } from "../command.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError, exitCodes } from "../exit.ts";
import { submitJob } from "../jobs.ts";
import { withRestartOptions } from "../mysql/server.ts";
import type { Output } from "../output/formats.ts";
import { joinLines } from "../../agent/diagnosis/cluster/text.ts";

export const restartCommand = command({
  name: "restart",
  description: "Restart or upgrade MySQL on one member at a time, with one switchover",
  examples: [
    "xenon cluster restart --dry-run",
    "xenon cluster restart --pending",
    "xenon cluster restart --upgrade",
  ],
  options: (line) =>
    withRestartOptions(line)
      .addOption(
        new Option("--pending", "Only members whose option files or mysqld have changed")
          .default(false).conflicts("upgrade"),
      )
      .option("--skip <nodes>", "Neither restart these members nor wait for them", parseNodes)
      .option("--no-warm", "Do not warm the new primary's buffer pool first")
      .option("--dry-run", "Run the checks and show the plan; change nothing", false)
      .option("--yes", "Do not ask for confirmation", false)
      .addOption(outputOption()),
  defaultFormat: "table",
  async run(context, { upgrade, force, pending, skip = [], warm, dryRun, yes }) {
    const cluster = await openCluster(context);
    const request = { upgrade, force, pending, skip, warm };
    const plan = await planRestart(cluster, request, { date: context.env.date() });
    const names = await readMemberNames(cluster);
    const text = names.inText(describePlan(plan, upgrade));
    if (dryRun) return planOutput(plan, `${text}Dry run: nothing was changed.\n`, false);
    if (plan.restart.length + plan.alreadyRestarted.length === 0) {
      return planOutput(plan, text, true);
    }
    for (const line of text.trimEnd().split("\n")) context.env.report(line);
    if (!yes && (await context.services.openSetup()).interactive) {
      const next = "repeat the command and answer yes";
      await requireConfirmation(context, {
        question: "Continue?",
        withoutTerminal: "continue",
        next,
      });
      // The job makes its own plan, and the answer may have taken long.
      const current = await planRestart(cluster, request, { date: context.env.date() });
      if (scopeOf(current) !== scopeOf(plan)) {
        const message = "Nothing was restarted: the primary or the members to restart have changed";
        throw new CommandError(message, { next: "repeat the command to see the new plan" });
      }
    }
    const quiet = context.format !== "table" && context.format !== "wide";
    const outcome = await submitJob(
      cluster,
      { kind: restartKinds.cluster, request, quiet, names },
      context,
    );
    // Only a command that detached from the job has output of its own.
    const done = outcome.stdout === "";
    return quiet && outcome.code === exitCodes.ok ? planOutput(plan, text, done) : outcome;
  },
});

function scopeOf({ primary, restart }: RestartPlan): string {
  return [primary, ...restart.toSorted()].join();
}

function describePlan(plan: RestartPlan, upgrade: boolean): string {
  const { primary, restart, alreadyRestarted, warnings } = plan;
  const continued = `Continuing an unfinished run. Already done: ${alreadyRestarted.join(", ")}.`;
  const title = `MySQL will be ${upgrade ? "upgraded" : "restarted"} in this order:`;
  return joinLines([
    ...alreadyRestarted.length > 0 ? [continued] : [],
    restart.length > 0 ? title : "No member needs a restart.",
    ...restart.map((id, at) => `  ${at + 1}. ${id}${id === primary ? " (the primary)" : ""}`),
    ...warnings.map((warning) => `${warning}.`),
  ]);
}

function planOutput(plan: RestartPlan, text: string, done: boolean): Output {
  const table = { header: ["Node"], rows: plan.restart.map((id) => [id]) };
  return { text, table, value: { ...plan, done } };
}
