/** Command definitions of `xenon webhook`. */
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
  /** The agents that send the test event. Undefined means the local agent. */
  readonly nodes: readonly string[] | "all" | undefined;
  readonly form: FactsForm;
  readonly common: CommonOptions;
}

export function addWebhook(tree: Tree, found: Found<WebhookCommand>): void {
  const group = tree.command("webhook")
    .description("Test webhook notifications")
    .addHelpText("after", examples("xenon webhook test --all"));
  group.command("test")
    .description("Send a test event to every URL in the agent's [webhooks] section")
    .argument(
      "[nodes]",
      "Comma-separated agents, each HOST or HOST:PORT (default: this host)",
      parseNodes,
    )
    .option("--all", "Send from every member", false)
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
