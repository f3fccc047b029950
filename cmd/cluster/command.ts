/** Command definitions of `xenon cluster`. */
import { Option } from "@commander-js/extra-typings";
import type { ChangeCommand } from "./change.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import type { When } from "../when.ts";
import { addReaddress, type ReaddressRequest } from "./readdress_command.ts";
import { addChange } from "./change_command.ts";
import type { FailoverRequest } from "./failover.ts";
import type { PauseRequest, ResumeRequest } from "./pause.ts";
import { addRelease, type ReleaseCommand } from "./release_command.ts";
import type { SwitchoverRequest } from "./switchover.ts";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  parseExact,
  parseNode,
  parseReason,
  parseSpan,
  parseTime,
  type Tree,
  watchMsOf,
  watchOption,
} from "../arguments.ts";
import { addVerify, type VerifyCommand } from "./verify_command.ts";

export type ClusterCommand =
  & { readonly group: "cluster"; readonly common: CommonOptions }
  & (
    | ChangeCommand
    | {
      readonly kind: "status";
      readonly form: FactsForm;
      readonly wait: StatusWait | undefined;
      readonly watchMs: number | undefined;
    }
    | {
      readonly kind: "log";
      readonly since: When | undefined;
      readonly until: When | undefined;
      readonly form: FactsForm;
    }
    | {
      readonly kind: ShownKind;
      readonly form: FactsForm;
      readonly watchMs: number | undefined;
    }
    | SwitchoverRequest
    | FailoverRequest
    | PauseRequest
    | ResumeRequest
    | ReleaseCommand
    | VerifyCommand
    | ReaddressRequest
    | { readonly kind: "leave"; readonly yes: boolean; readonly force: boolean }
  );

const hour: When = { kind: "ago", ms: 3_600_000 };

/** What `cluster status` may wait for. */
export type StatusWait = "healthy" | "leader";

type ShownKind = "gtid" | "mysql" | "raft" | "xenon";

export function addCluster(tree: Tree, found: Found<ClusterCommand>): void {
  const group = tree.command("cluster").description(
    "Inspect the cluster, switch over, and manage members",
  )
    .addHelpText("after", examples("xenon cluster status", "xenon help cluster add"));
  const changed = (change: ChangeCommand) => found({ group: "cluster", ...change });
  addChange(group, changed, {
    kind: "add",
    description: "Bootstrap a cluster or add members, adopting existing replication",
  });
  addChange(group, changed, {
    kind: "addidle",
    description: "Add idle members: replicas that neither vote nor acknowledge commits",
  });
  addChange(group, changed, {
    kind: "remove",
    description: "Remove members, leaving their MySQL servers unchanged",
  });
  addChange(group, changed, {
    kind: "removeidle",
    description: "Remove idle members only",
  });
  addSwitchover(group, found);
  addFailover(group, found);
  addPause(group, found);
  addVerify(group, (verify) => found({ group: "cluster", ...verify }));
  addLeave(group, found);
  addRelease(group, (release) => found({ group: "cluster", ...release }));
  addReaddress(group, found);
  addStatus(group, found);
  addFacts(group, found, {
    kind: "gtid",
    description: "Show the GTID sets of every node, the primary last",
  });
  addFacts(group, found, {
    kind: "mysql",
    description: "Show replication position, threads, lag and last error of every node",
  });
  addFacts(group, found, {
    kind: "raft",
    description: "Show the election counters of every agent",
  });
  addFacts(group, found, {
    kind: "xenon",
    description: "Show the settings and uptime of every agent",
  });
  addLog(group, found);
}

function addSwitchover(group: Tree, found: Found<ClusterCommand>): void {
  group.command("switchover")
    .description("Make a replica the primary, without data loss")
    .option("--to <node>", "The new primary (default: the best candidate)", parseNode)
    .option("--dry-run", "Run the checks and show the plan; change nothing", false)
    .addOption(
      new Option("--at <time>", "Schedule the switchover for this time")
        .argParser(parseTime).conflicts(["dryRun", "cancel"]),
    )
    .addOption(
      new Option("--cancel", "Cancel a scheduled switchover").default(false)
        .conflicts(["to", "dryRun"]),
    )
    .option("--yes", "Do not ask for confirmation", false)
    .addOption(outputOption())
    .addHelpText(
      "after",
      examples(
        "xenon cluster switchover --dry-run",
        "xenon cluster switchover --to 10.0.0.2",
        "xenon cluster switchover --at 02:00",
      ),
    )
    .action(({ to, dryRun, at, cancel, yes, output }, self) =>
      found({
        group: "cluster",
        kind: "switchover",
        to,
        dryRun,
        at,
        cancel,
        yes,
        form: output ?? "usual",
        common: commonOf(self),
      })
    );
}

function addFailover(group: Tree, found: Found<ClusterCommand>): void {
  group.command("failover")
    .description("Promote a node when there is no primary, even without a quorum")
    .requiredOption("--to <node>", "The new primary", parseNode)
    .option(
      "--allow-data-loss",
      "Evict unreachable members to force a new quorum; first shows what may be lost",
      false,
    )
    .option("--cluster <id>", "Confirm with the cluster ID (at least its first 8 characters)")
    .option("--dry-run", "Show the plan; change nothing", false)
    .addOption(outputOption())
    .addHelpText(
      "after",
      examples(
        "xenon cluster failover --to 10.0.0.3",
        "xenon cluster failover --to 10.0.0.3 --allow-data-loss --dry-run",
      ),
    )
    .action(({ to, allowDataLoss, cluster, dryRun, output }, self) =>
      found({
        group: "cluster",
        kind: "failover",
        to,
        allowDataLoss,
        cluster,
        dryRun,
        form: output ?? "usual",
        common: commonOf(self),
      })
    );
}

function addPause(group: Tree, found: Found<ClusterCommand>): void {
  group.command("pause")
    .description("Pause automatic failover for maintenance")
    .addOption(
      new Option("--for <duration>", "How long to pause (default: 1h, at most 7d)").argParser(
        parseSpan,
      ),
    )
    .addOption(
      new Option("--until <time>", "Pause until this time").argParser(parseTime).conflicts("for"),
    )
    .option("--reason <text>", "Reason to show in the cluster status", parseReason)
    .addOption(outputOption())
    .addHelpText(
      "after",
      examples("xenon cluster pause --for 2h --reason 'new switches'", "xenon cluster resume"),
    )
    .action(({ for: span = hour, until = span, reason, output }, self) =>
      found({
        group: "cluster",
        kind: "pause",
        until,
        reason: reason ?? "",
        form: output ?? "usual",
        common: commonOf(self),
      })
    );
  group.command("resume")
    .description("Resume automatic failover, ending a pause or cooldown")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon cluster resume"))
    .action(({ output }, self) =>
      found({
        group: "cluster",
        kind: "resume",
        form: output ?? "usual",
        common: commonOf(self),
      })
    );
}

function addLeave(group: Tree, found: Found<ClusterCommand>): void {
  group.command("leave")
    .description("Reset this node's cluster membership; its data is unchanged")
    .option("--yes", "Do not ask for confirmation", false)
    .option(
      "--force",
      "Leave even if other members are unreachable; only if they are permanently lost",
      false,
    )
    .addHelpText("after", examples("xenon cluster leave", "xenon cluster leave --yes"))
    .action(({ yes, force }, self) =>
      found({ group: "cluster", kind: "leave", yes, force, common: commonOf(self) })
    );
}

const exactHelp = "Print JSON in the format of radondb/xenon";

interface Definition<Kind> {
  /** Also the name of the command. */
  readonly kind: Kind;
  readonly description: string;
}

function addStatus(group: Tree, found: Found<ClusterCommand>): void {
  group.command("status")
    .description("Show the role, MySQL state and replication state of every node")
    .argument("[json]", exactHelp, parseExact)
    .addOption(outputOption())
    .option(
      "--wait",
      "Wait until the cluster is healthy (up to --timeout, default 60 s)",
    )
    .option(
      "--wait-primary",
      "Wait until there is a writable primary (up to --timeout, default 60 s)",
    )
    .addOption(
      new Option("--wait-leader", "Former name of --wait-primary").hideHelp().implies({
        waitPrimary: true,
      }),
    )
    .addOption(watchOption().conflicts(["wait", "waitPrimary"]))
    .addHelpText(
      "after",
      examples(
        "xenon cluster status",
        "xenon cluster status json",
        "xenon cluster status -o wide",
        "xenon cluster status --wait --timeout 120",
        "xenon cluster status --watch 5",
      ),
    )
    .action((exact, { output, wait, waitPrimary, watch }, self) =>
      found({
        group: "cluster",
        kind: "status",
        form: output ?? (exact ? "exact" : "usual"),
        wait: wait ? "healthy" : waitPrimary ? "leader" : undefined,
        watchMs: watchMsOf(watch),
        common: commonOf(self),
      })
    );
}

function addFacts(
  group: Tree,
  found: Found<ClusterCommand>,
  { kind, description }: Definition<ShownKind>,
): void {
  const line = `xenon cluster ${kind}`;
  const command = group.command(kind).description(description).addOption(outputOption())
    .addOption(watchOption());
  if (kind === "gtid") {
    command.argument("[json]", exactHelp, parseExact)
      .addHelpText("after", examples(line, `${line} json`, `${line} -o wide`))
      .action((exact, { output, watch }, self) => {
        const form: FactsForm = output ?? (exact ? "exact" : "usual");
        found({ group: "cluster", kind, form, watchMs: watchMsOf(watch), common: commonOf(self) });
      });
    return;
  }
  command.addHelpText("after", examples(line, `${line} -o wide`))
    .action(({ output, watch }, self) =>
      found({
        group: "cluster",
        kind,
        form: output ?? "usual",
        watchMs: watchMsOf(watch),
        common: commonOf(self),
      })
    );
}

function addLog(group: Tree, found: Found<ClusterCommand>): void {
  group.command("log")
    .description("Show recent log lines of all agents, merged by time")
    .option("--start-datetime <time>", "Show lines from this time on", parseTime)
    .option("--stop-datetime <time>", "Show lines up to this time", parseTime)
    .option("--logdir <dir>", "Ignored; accepted for compatibility with radondb/xenon")
    .addOption(outputOption())
    .addHelpText(
      "after",
      examples(
        "xenon cluster log --start-datetime 10m",
        "xenon cluster log --start-datetime '2026/07/31 15:58:00' --stop-datetime 16:00",
        "xenon cluster log -o json",
      ),
    )
    .action((options, self) =>
      found({
        group: "cluster",
        kind: "log",
        since: options.startDatetime,
        until: options.stopDatetime,
        form: options.output ?? "usual",
        common: commonOf(self),
      })
    );
}
