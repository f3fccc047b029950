/** Defines the arguments of `xenon config ...`. */
import { InvalidArgumentError } from "commander";
import { parseEndpoint } from "../../agent/base/config/endpoint.ts";
import type { HaproxyOptions } from "./haproxy.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import {
  commonOf,
  examples,
  type Found,
  integerBetween,
  outputOption,
  parseNodes,
  type Tree,
} from "../arguments.ts";

export type ConfigCommand =
  & { readonly group: "config"; readonly common: CommonOptions }
  & (
    | {
      readonly kind: "check" | "show";
      /** For `show`: compare all nodes. */
      readonly all: boolean;
      readonly form: FactsForm;
    }
    | {
      readonly kind: "reload";
      /** Undefined for the local agent. */
      readonly nodes: readonly string[] | "all" | undefined;
      readonly form: FactsForm;
    }
    | {
      readonly kind: "set";
      /** `section.key` */
      readonly key: string;
      readonly value: string;
      /** On every node of the cluster. */
      readonly all: boolean;
      /** Do not ask for confirmation. */
      readonly yes: boolean;
      readonly dryRun: boolean;
    }
    | { readonly kind: "haproxy"; readonly options: HaproxyOptions }
    | {
      readonly kind: "convert";
      /** The radondb/xenon file. */
      readonly from: string;
      /** Where to write the result; undefined for standard output. */
      readonly to: string | undefined;
      /** Overwrite an existing file. */
      readonly force: boolean;
    }
  );

export function addConfig(tree: Tree, found: Found<ConfigCommand>): void {
  const group = tree.command("config").description(
    "Check, show and change the agent's configuration",
  )
    .addHelpText("after", examples("xenon config check", "xenon config convert xenon.json"));
  addFacts(group, found, {
    kind: "check",
    description:
      "Validate the configuration and the files it refers to; xenon doctor also checks " +
      "MySQL and this host",
  });
  addFacts(group, found, {
    kind: "show",
    description: "Show every setting and the origin of its value",
  });
  addReload(group, found);
  addSet(group, found);
  addHaproxy(group, found);
  group.command("convert")
    .description("Convert a radondb/xenon JSON configuration to TOML")
    .argument("<file>", "The radondb/xenon configuration, usually xenon.json")
    .option("--to <file>", "Write to this file with mode 0600 instead of standard output")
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
      "Make the agent reread its configuration, and list the changes that need a restart",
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
      "Write a cluster-wide setting into the configuration, after confirmation",
    )
    .argument("<key>", "The setting, such as raft.election-timeout")
    .argument("<value>", "The value, without quotes")
    .option("--cluster", "On every node of the cluster, or on none if one refuses", false)
    .option("--dry-run", "Only show what would change", false)
    .option("--yes", "Do not ask for confirmation", false)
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

function addHaproxy(group: Tree, found: Found<ConfigCommand>): void {
  group.command("haproxy")
    .description("Print an HAProxy configuration for the current members")
    .option("--write <address>", "Where HAProxy listens for writers", parseBind, "*:3306")
    .option("--read <address>", "Where HAProxy listens for readers", parseBind, "*:3307")
    .option("--max-lag <seconds>", "Use no replica that lags more", integerBetween(0, 86_400), 5)
    .option("--user <name>", "The system account of HAProxy; empty for none", parseUser, "haproxy")
    .addHelpText(
      "after",
      examples("xenon config haproxy", "xenon config haproxy --write 127.0.0.1:6446 --read 6447"),
    )
    .action(({ write, read, maxLag: lagSecondsMax, user }, self) => {
      const options = { write, read, lagSecondsMax, user };
      found({ group: "config", kind: "haproxy", options, common: commonOf(self) });
    });
}

function parseBind(text: string): string {
  const address = /^:?\d+$/.test(text) ? `*:${text.replace(":", "")}` : text;
  if (parseEndpoint(address) !== null) return address;
  throw new InvalidArgumentError("Expected a port, or an address such as 127.0.0.1:3306.");
}

function parseUser(text: string): string {
  if (/^[\w.-]*$/.test(text)) return text;
  throw new InvalidArgumentError("Expected the name of a system account.");
}

function addFacts(
  group: Tree,
  found: Found<ConfigCommand>,
  { kind, description }: { readonly kind: "check" | "show"; readonly description: string },
): void {
  const lines = [`xenon config ${kind}`, `xenon config ${kind} xenon.toml`];
  const command = group.command(kind)
    .description(description)
    .argument("[file]", "The configuration file; by default the one that other commands use")
    .addOption(outputOption());
  if (kind === "show") {
    command.option("--all", "Show the settings that differ between the running agents");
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
