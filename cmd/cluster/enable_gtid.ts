/** `xenon cluster add --enable-gtid`: asks for confirmation, and prints the progress and the result. */
import { GtidProcedure, type GtidRisks } from "../../procedures/enable_gtid.ts";
import type { Cluster } from "../../agent/transport/rpc/agents.ts";
import { joinLines, withoutControls } from "../../agent/diagnosis/cluster/text.ts";
import { plural } from "../../lib/text.ts";
import { changeDeadlineMs, workDeadlineMs } from "../calls/connect.ts";
import { reportLines } from "../calls/request.ts";
import { requireConfirmation } from "../confirm.ts";
import { failure, type Outcome, printLines } from "../exit.ts";
import type { CommandContext } from "../ports.ts";

const drift = "GTIDs cover only transactions from now on. To find earlier drift between the " +
  'servers, run "xenon cluster verify" after the adoption.';

const meaning = "MySQL then warns of every statement that GTIDs would reject, and still runs it.";

/** Null if all servers have GTIDs, also after a restart, and the adoption can follow. */
export async function enableGtids(cluster: Cluster, { nodes, dryRun = false, yes }: {
  readonly nodes: readonly string[];
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}, context: CommandContext): Promise<Outcome | null> {
  const { env } = context;
  const report = (lines: readonly string[]) =>
    lines.forEach((line) => env.report(withoutControls(line)));
  const request = {
    nodes,
    dryRun,
    deadlineMs: changeDeadlineMs(context),
    limitMs: workDeadlineMs(context),
  };
  const { kind, reports } = await new GtidProcedure(request, {
    cluster,
    clock: env,
    notify: (event) =>
      report(event.kind === "risks" ? riskLines(event.risks) : [`Waiting until ${event.until}`]),
    confirm: () => yes ? Promise.resolve() : confirmEnforcement(context),
  }).run();
  const lines = reportLines(reports);
  switch (kind) {
    case "warnings_planned":
      return printLines(["Dry run. The first run would:", ...lines, meaning]);
    case "warnings_enabled": {
      const why = "Step 1 of 2 is done, and the cluster is not formed yet; next: let the " +
        "application run through a full cycle, including nightly jobs, then repeat the command";
      return { ...failure(1, why), stdout: joinLines([...lines, meaning]) };
    }
    case "planned":
      return printLines(["Dry run. Before the adoption, GTIDs would be enabled:", ...lines]);
    case "not_persisted": {
      const why =
        "GTIDs are enabled, but would be off after a restart; the cluster is not formed " +
        "yet; next: change the option files as listed, then repeat the command";
      return { ...failure(1, why), stdout: joinLines([...lines, "", drift]) };
    }
    case "enabled":
      report([...lines, `GTIDs are enabled on all servers. ${drift}`]);
      return null;
    case "already_enabled":
      return null;
  }
}

function riskLines({ node, violations, readers }: GtidRisks): readonly string[] {
  const lines =
    violations?.map(({ kind, count, lastSeen }) =>
      `${plural(count, "violation")} of GTID consistency, the last at ${lastSeen}: ${kind}`
    ) ?? ['violations are unknown; search its error log for "violates GTID consistency"'];
  const found = lines.length === 0 ? ["no violation of GTID consistency was seen"] : lines;
  const affected = readers.map(({ user, host }) =>
    `the binary log reader ${user}@${host} will receive GTID events`
  );
  return [...found, ...affected].map((line) => `${node}: ${line}`);
}

async function confirmEnforcement(context: CommandContext): Promise<void> {
  const risk = "Statements that violate GTID consistency fail once GTIDs are enabled";
  await requireConfirmation(context, {
    question: `${risk}. Continue?`,
    withoutTerminal: "refuse",
    declined: risk,
    next: "fix those in the application, then repeat the command with --yes",
  });
}
