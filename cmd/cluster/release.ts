/** `xenon cluster release`: dissolves the cluster and leaves plain replication. */
import { withoutControls } from "../../agent/diagnosis/cluster/text.ts";
import type { ReleasePlan } from "../../agent/schemas/release.ts";
import {
  type DependentBalancers,
  releaseCluster,
  type ReleaseResult,
} from "../../procedures/release.ts";
import type { CommandLine } from "../arguments.ts";
import { changeDeadlineMs, openCluster } from "../calls/connect.ts";
import { manualLines, reportLines } from "../calls/request.ts";
import { command } from "../command.ts";
import { requireConfirmation } from "../confirm.ts";
import { success } from "../exit.ts";
import type { CommandContext } from "../ports.ts";

export const releaseCommand = command({
  name: "release",
  description: "Dissolve the cluster and leave plain replication with the same primary",
  examples: ["xenon cluster release --dry-run", "xenon cluster release"],
  options: releaseOptions,
  async run(context, { dryRun, force, yes }) {
    const result = await releaseCluster({ dryRun, force, deadlineMs: changeDeadlineMs(context) }, {
      cluster: await openCluster(context),
      clock: context.env,
      confirm: (plan, stopsBackups) =>
        yes ? Promise.resolve() : confirmRelease(context, plan, stopsBackups),
    });
    const advice = result.kind === "no_cluster" ? [] : [
      ..."stopsBackups" in result && result.stopsBackups ? backupLines : [],
      ...balancerLines(result.balancers),
    ];
    return success(`${[linesOf(result).join("\n").trimEnd(), ...advice].join("\n")}\n`);
  },
});

function releaseOptions(line: CommandLine) {
  return line.option("--dry-run", "Show the planned changes; change nothing", false)
    .option("--yes", "Do not ask for confirmation", false)
    .option("--force", "Finish an interrupted release without unreachable members", false);
}

async function confirmRelease(
  context: CommandContext,
  { cluster, primary }: ReleasePlan,
  stopsBackups: boolean,
): Promise<void> {
  await requireConfirmation(context, {
    question:
      `Dissolve cluster ${cluster}? ${primary} stays the primary, without automatic failover` +
      (stopsBackups ? ", and backups stop" : ""),
    withoutTerminal: "continue",
    next: "see the changes with --dry-run",
  });
}

function linesOf(result: ReleaseResult): readonly string[] {
  switch (result.kind) {
    case "no_cluster":
      return [`${result.node} is not in a cluster: nothing to release`];
    case "already_released":
      return [`Cluster ${result.cluster} is already released: nothing was changed`];
    case "planned": {
      const left = resultOf(result.plan);
      const head = `Dry run, nothing was changed. The release would leave ${left}.`;
      return [head, "", ...reportLines(result.reports)];
    }
    case "released": {
      const { plan, reports, skipped } = result;
      const left = result.isPrimaryLost
        ? "its primary is lost and no server was changed; choose a new one with xenon cluster add"
        : resultOf(plan);
      const head = `Released cluster ${plan.cluster}: ${left}. The agents only observe.`;
      const lost = skipped.map((failure) => `Not released, keep its agent stopped: ${failure}`);
      const logged = "Each agent's log has the statements that it ran.";
      return [head, logged, ...lost, ...manualLines(reports)];
    }
  }
}

const backupLines = [
  "",
  "Scheduled backups and the archiving of binary logs stop with the release: set up other backups.",
  'The repository keeps its content, which "xenon restore" can still read.',
];

function balancerLines({ addresses, primary }: DependentBalancers): readonly string[] {
  if (addresses.length === 0) return [];
  const target = primary ?? "NEW-PRIMARY:PORT";
  return [
    "",
    `Before you stop or uninstall the agents, change the load balancer on ${addresses.join(", ")}.`,
    "It checks the agents, and refuses all clients without them.",
    `Send its connections to ${target}, without an HTTP check. In the file from "xenon config haproxy":`,
    '  1. Delete the sections whose names start with "xenon-".',
    `  2. In each "listen" section, keep only the "bind" line, and add "server primary ${target}".`,
    "  3. Reload HAProxy.",
  ].map(withoutControls);
}

function resultOf({ primary, semiSync, user }: ReleasePlan): string {
  return `${semiSync ? "semi-sync" : "asynchronous"} replication from the primary ${primary}, ` +
    `with the account ${user} and the configured replication password`;
}
