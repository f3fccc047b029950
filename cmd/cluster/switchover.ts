/** `xenon cluster switchover`: confirmation and output. The procedure is in agent/features/cluster/switchover.ts. */
import {
  askCandidates,
  describePlan,
  planSwitchover,
  runSwitchover,
  type SwitchoverPlan,
} from "../../agent/features/cluster/switchover.ts";
import { gatherWithLeader } from "../calls/gather.ts";
import { changeDeadlineMs } from "../calls/open.ts";
import { CommandError, type Outcome } from "../exit.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import type { When } from "../when.ts";
import { renderSections } from "../why/sections.ts";
import { cancelSwitchover, scheduleSwitchover } from "./scheduled_switchover.ts";

export interface SwitchoverRequest {
  readonly kind: "switchover";
  /** Undefined leaves the choice to the leader. */
  readonly to: string | undefined;
  readonly dryRun: boolean;
  /** Undefined means now. */
  readonly at: When | undefined;
  /** Cancels a scheduled switchover. */
  readonly cancel: boolean;
  readonly yes: boolean;
  readonly form: FactsForm;
}

export async function switchOver(
  cluster: Cluster,
  request: SwitchoverRequest & { readonly common: CommonOptions },
  { world, programs }: CommandContext,
): Promise<Outcome> {
  const { at, form } = request;
  const seen = await gatherWithLeader(cluster, changeDeadlineMs(request.common));
  if (request.cancel) {
    const { leader } = await askCandidates(cluster, seen);
    return await cancelSwitchover(cluster, leader, { ...request, world });
  }
  if (at !== undefined) {
    const candidates = await askCandidates(cluster, seen);
    const to = request.to ?? null;
    return await scheduleSwitchover(cluster, { ...request, ...candidates, to, at, world });
  }
  const plan = await planSwitchover(cluster, seen, request.to);
  if (request.dryRun) return printFacts(dryRunFacts(plan, world.columns), { form, world });
  if (!request.yes) await confirm(programs, plan);
  const deadlineMs = changeDeadlineMs(request.common);
  const { sentence, downtimeMs } = await runSwitchover(cluster, plan, {
    deadlineMs,
    timing: world,
  });
  const { leader, to, successors, doubts } = plan;
  return printFacts({
    text: `${sentence}\n`,
    table: { header: ["Leader", "Before", "Sentence"], rows: [[to, leader, sentence]] },
    value: { leader, to, done: true, writesAwayMs: downtimeMs, successors, doubts },
  }, { form, world });
}

/** Asks only at a terminal. */
async function confirm(
  programs: CommandContext["programs"],
  { leader, to, doubts }: SwitchoverPlan,
): Promise<void> {
  const { interactive, ask } = await programs.openSetup();
  const warnings = doubts.map(({ sentence }) => `${to}: ${sentence}\n`).join("");
  const question =
    `${warnings}${leader} becomes read-only and ${to} becomes the primary. Continue? (yes/no)`;
  if (!interactive || /^y(es)?$/i.test(await ask(question))) return;
  const next = "preview it with --dry-run";
  throw new CommandError(`Nothing was changed: ${leader} remains the primary`, { next });
}

function dryRunFacts(plan: SwitchoverPlan, columns: number | null): Facts {
  const { leader, to, successors, doubts } = plan;
  const { sentence, lines } = describePlan(plan);
  return {
    text: renderSections(sentence, [
      { title: "Candidates", lines },
      { title: "Warnings", lines: doubts.map(({ sentence }) => ({ node: to, sentence })) },
    ], columns),
    table: {
      header: ["Node", "Could_Lead", "Sentence"],
      rows: lines.map((
        line,
        at,
      ) => [line.node, successors[at]?.refused === null ? "yes" : "no", line.sentence]),
    },
    value: { leader, to, done: false, writesAwayMs: null, successors, doubts },
  };
}
