/** The words of `xenon webhook ...`. */
import type { CommonOptions, FactsForm } from "../options.ts";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  parseNodes,
  type Tree,
} from "../arguments.ts";

export interface WebhookCommand {
  readonly group: "webhook";
  readonly kind: "test";
  /** The agents that shall do it; undefined for the one of this host. */
  readonly nodes: readonly string[] | "all" | undefined;
  readonly form: FactsForm;
  readonly common: CommonOptions;
}

/** Adds `webhook` with its commands. */
export function addWebhook(tree: Tree, found: Found<WebhookCommand>): void {
  const group = tree.command("webhook")
    .description("What is posted to others when the leadership changes")
    .addHelpText("after", examples("xenon webhook test --all"));
  group.command("test")
    .description("Let the agent post a trial to each URL of [webhooks] in its configuration")
    .argument("[nodes]", "Agents as HOST or HOST:PORT, separated by commas", parseNodes)
    .option("--all", "On every node of the cluster", false)
    .addOption(outputOption())
    .addHelpText("after", examples("xenon webhook test", "xenon webhook test --all"))
    .action((nodes, { all, output }, self) =>
      found({
        group: "webhook",
        kind: "test",
        nodes: all ? "all" : nodes,
        form: output ?? "usual",
        common: commonOf(self),
      })
    );
}
