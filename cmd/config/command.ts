/** The words of `xenon config ...`. */
import type { CommonOptions, FactsForm } from "../options.ts";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  parseNodes,
  type Tree,
} from "../arguments.ts";

export type ConfigCommand =
  & { readonly group: "config"; readonly common: CommonOptions }
  & (
    | {
      readonly kind: "check" | "show";
      /** Only with `show`: what all nodes use, where they differ. */
      readonly all: boolean;
      readonly form: FactsForm;
    }
    | {
      readonly kind: "reload";
      /** The agents that shall do it; undefined for the one of this host. */
      readonly nodes: readonly string[] | "all" | undefined;
      readonly form: FactsForm;
    }
    | {
      readonly kind: "set";
      /** `section.key` */
      readonly key: string;
      readonly value: string;
      /** On every node of the cluster, not only on this one. */
      readonly all: boolean;
      /** Nobody is asked. */
      readonly yes: boolean;
      readonly dryRun: boolean;
    }
    | {
      readonly kind: "convert";
      /** The original's file. */
      readonly from: string;
      /** Where to write the result; undefined for standard output. */
      readonly to: string | undefined;
      /** Overwrite what is there. */
      readonly force: boolean;
    }
  );

/** Adds `config` with all its commands. */
export function addConfig(tree: Tree, found: Found<ConfigCommand>): void {
  const group = tree.command("config").description("The configuration of the agent on this host")
    .addHelpText("after", examples("xenon config check", "xenon config convert xenon.json"));
  addFacts(group, found, {
    kind: "check",
    description:
      "Read the configuration as an agent would, with the files it names; xenon doctor " +
      "checks MySQL and this host too",
  });
  addFacts(group, found, {
    kind: "show",
    description: "Every setting as the agent uses it, and where its value comes from",
  });
  addReload(group, found);
  addSet(group, found);
  group.command("convert")
    .description("Turn the original's JSON, with or without remarks, into a configuration of ours")
    .argument("<file>", "The original's configuration, usually xenon.json")
    .option("--to <file>", "Write it there with mode 0600; without it, to standard output")
    .option("--force", "Overwrite the file", false)
    .addHelpText(
      "after",
      examples(
        "xenon config convert xenon.json",
        "xenon config convert xenon.json --to /etc/xenon/xenon.toml",
      ),
    )
    .action((from, { to, force }, self) =>
      found({ group: "config", kind: "convert", from, to, force, common: commonOf(self) })
    );
}

function addReload(group: Tree, found: Found<ConfigCommand>): void {
  group.command("reload")
    .description(
      "Let the agent read its configuration again: it takes what needs no restart, and names the rest",
    )
    .argument("[nodes]", "Agents as HOST or HOST:PORT, separated by commas", parseNodes)
    .option("--all", "On every node of the cluster", false)
    .addOption(outputOption())
    .addHelpText("after", examples("xenon config reload", "xenon config reload --all"))
    .action((nodes, { all, output }, self) =>
      found({
        group: "config",
        kind: "reload",
        nodes: all ? "all" : nodes,
        form: output ?? "usual",
        common: commonOf(self),
      })
    );
}

function addSet(group: Tree, found: Found<ConfigCommand>): void {
  group.command("set")
    .description(
      "Write a setting that all nodes share into the configuration, after a look and a question",
    )
    .argument("<key>", "The setting as config show names it, such as raft.election-timeout")
    .argument("<value>", "Without the quotes of the file")
    .option("--cluster", "On every node of the cluster, or on none if one refuses", false)
    .option("--dry-run", "Only show what would change", false)
    .option("--yes", "Do not ask", false)
    .addHelpText(
      "after",
      examples(
        "xenon config set log.level DEBUG",
        "xenon config set raft.election-timeout 1500 --cluster",
      ),
    )
    .action((...typed) => {
      const [key, value, { cluster: all, yes, dryRun }, self] = typed;
      found({ group: "config", kind: "set", key, value, all, yes, dryRun, common: commonOf(self) });
    });
}

function addFacts(
  group: Tree,
  found: Found<ConfigCommand>,
  { kind, description }: { readonly kind: "check" | "show"; readonly description: string },
): void {
  const lines = [`xenon config ${kind}`, `xenon config ${kind} xenon.toml`];
  const command = group.command(kind)
    .description(description)
    .argument("[file]", "The configuration; without it the one that all commands find")
    .addOption(outputOption());
  if (kind === "show") {
    command.option("--all", "What the agents of all nodes use, where they differ");
    lines.push("xenon config show --all");
  }
  command.addHelpText("after", examples(...lines))
    .action((file, { output }, self) => {
      const common = commonOf(self);
      found({
        group: "config",
        kind,
        all: self.getOptionValue("all") === true,
        form: output ?? "usual",
        common: { ...common, config: file ?? common.config },
      });
    });
}
