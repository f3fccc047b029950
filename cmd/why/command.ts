/** The command definition of `xenon why`. */
import type { CommonOptions, FactsForm } from "../options.ts";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  parseNode,
  type Tree,
} from "../arguments.ts";

export interface WhyCommand {
  readonly group: "why";
  /** Undefined for the whole cluster. */
  readonly node: string | undefined;
  readonly form: FactsForm;
  readonly common: CommonOptions;
}

export function addWhy(tree: Tree, found: Found<WhyCommand>): void {
  tree.command("why")
    .description("Explain the cluster's state, the next failover, and what to do")
    .argument("[node]", "Explain only this node", parseNode)
    .addOption(outputOption())
    .addHelpText("after", examples("xenon why", "xenon why 10.0.0.2", "xenon why -o json"))
    .action((node, { output }, self) =>
      found({ group: "why", node, form: output ?? "usual", common: commonOf(self) })
    );
}
