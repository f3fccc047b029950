/** The words of `xenon cluster ...`. */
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
    | ReaddressRequest
    | { readonly kind: "leave"; readonly yes: boolean; readonly force: boolean }
  );

const hour: When = { kind: "ago", ms: 3_600_000 };

/** What `cluster status` may wait for. */
export type StatusWait = "healthy" | "leader";

type ShownKind = "gtid" | "mysql" | "raft" | "xenon";

/** Adds `cluster` with all its commands. */
export function addCluster(tree: Tree, found: Found<ClusterCommand>): void {
  const group = tree.command("cluster").description("The whole cluster, asked at every node")
    .addHelpText("after", examples("xenon cluster status", "xenon help cluster add"));
  const changed = (change: ChangeCommand) => found({ group: "cluster", ...change });
  addChange(group, changed, {
    kind: "add",
    description: "Form a cluster with these nodes, adopting their replication, or join them to it",
  });
  addChange(group, changed, {
    kind: "addidle",
    description: "Let these nodes replicate without a vote and without acknowledging",
  });
  addChange(group, changed, {
    kind: "remove",
    description: "Take these nodes out of the cluster; their servers stay as they are",
  });
  addChange(group, changed, {
    kind: "removeidle",
    description: "Take these idle nodes out; a node with a vote is refused",
  });
  addSwitchover(group, found);
  addFailover(group, found);
  addPause(group, found);
  addLeave(group, found);
  addRelease(group, (release) => found({ group: "cluster", ...release }));
  addReaddress(group, found);
  addStatus(group, found);
  addFacts(group, found, {
    kind: "gtid",
    description: "Every node with its GTID sets, the leader last",
  });
  addFacts(group, found, {
    kind: "mysql",
    description: "Every server with its replication: position, threads, lag, last error",
  });
  addFacts(group, found, {
    kind: "raft",
    description: "Every agent with what it counted since its start",
  });
  addFacts(group, found, {
    kind: "xenon",
    description: "Every agent with the settings it runs by",
  });
  addLog(group, found);
}

function addSwitchover(group: Tree, found: Found<ClusterCommand>): void {
  group.command("switchover")
    .description("Hand the leadership over, after looking at what could be in the way")
    .option("--to <node>", "The next leader; else the best one", parseNode)
    .option("--dry-run", "Only say what would happen", false)
    .addOption(
      new Option("--at <time>", "Not now: the leader's agent does it at that time")
        .argParser(parseTime).conflicts(["dryRun", "cancel"]),
    )
    .addOption(
      new Option("--cancel", "Take back what was ordered with --at").default(false)
        .conflicts(["to", "dryRun"]),
    )
    .option("--yes", "Without a question", false)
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
    .description("Let a node lead where nobody does, also where a majority is lost for good")
    .requiredOption("--to <node>", "The next leader", parseNode)
    .option(
      "--allow-data-loss",
      "Go on without those that do not answer; it says first what may be lost",
      false,
    )
    .option("--cluster <id>", "The cluster's id, or 8 characters of it, instead of typing it")
    .option("--dry-run", "Only say what would happen", false)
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
    .description(
      "Pause failovers while you work on agents and hosts",
    )
    .addOption(new Option("--for <span>", "So long; 1h unless you say more").argParser(parseSpan))
    .addOption(new Option("--until <time>", "Until then").argParser(parseTime).conflicts("for"))
    .option("--reason <text>", "What for, as others read it in the status", parseReason)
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
    .description("End a pause or a cooldown; where nobody leads, somebody is elected")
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
    .description("Take this node out of a cluster that was a mistake; its data stays as it is")
    .option("--yes", "Without a question", false)
    .option("--force", "Also where other members do not answer, as they are gone for good", false)
    .addHelpText("after", examples("xenon cluster leave", "xenon cluster leave --yes"))
    .action(({ yes, force }, self) =>
      found({ group: "cluster", kind: "leave", yes, force, common: commonOf(self) })
    );
}

const exactHelp = "The original's JSON, with exactly its keys";

interface Words<Kind> {
  /** Also the word that is typed. */
  readonly kind: Kind;
  readonly description: string;
}

function addStatus(group: Tree, found: Found<ClusterCommand>): void {
  group.command("status")
    .description("Every node with its role, its server and its replication")
    .argument("[json]", exactHelp, parseExact)
    .addOption(outputOption())
    .option(
      "--wait",
      "Until all is well: a leader is open, all others follow; up to --timeout, else 60 s",
    )
    .option("--wait-leader", "Until a leader is open for writes; up to --timeout, else 60 s")
    .addOption(watchOption().conflicts(["wait", "waitLeader"]))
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
    .action((exact, { output, wait, waitLeader, watch }, self) =>
      found({
        group: "cluster",
        kind: "status",
        form: output ?? (exact ? "exact" : "usual"),
        wait: wait ? "healthy" : waitLeader ? "leader" : undefined,
        watchMs: watchMsOf(watch),
        common: commonOf(self),
      })
    );
}

function addFacts(
  group: Tree,
  found: Found<ClusterCommand>,
  { kind, description }: Words<ShownKind>,
): void {
  const words = `xenon cluster ${kind}`;
  const command = group.command(kind).description(description).addOption(outputOption())
    .addOption(watchOption());
  if (kind === "gtid") {
    command.argument("[json]", exactHelp, parseExact)
      .addHelpText("after", examples(words, `${words} json`, `${words} -o wide`))
      .action((exact, { output, watch }, self) => {
        const form: FactsForm = output ?? (exact ? "exact" : "usual");
        found({ group: "cluster", kind, form, watchMs: watchMsOf(watch), common: commonOf(self) });
      });
    return;
  }
  command.addHelpText("after", examples(words, `${words} -o wide`))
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
    .description("The newest log lines of all nodes, merged by time")
    .option("--start-datetime <time>", "Only lines from then on", parseTime)
    .option("--stop-datetime <time>", "Only lines until then", parseTime)
    .option("--logdir <folder>", "Has no effect: agents send the lines they keep themselves")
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
