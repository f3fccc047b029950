/** The words of `xenon why`. */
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
  /** The node it is about; undefined for the whole cluster. */
  readonly node: string | undefined;
  readonly form: FactsForm;
  readonly common: CommonOptions;
}

/** Adds `why`. */
export function addWhy(tree: Tree, found: Found<WhyCommand>): void {
  tree.command("why")
    .description("Why nobody leads, who would lead next, what the next loss means, what to do")
    .argument("[node]", "Only about this node", parseNode)
    .addOption(outputOption())
    .addHelpText("after", examples("xenon why", "xenon why 10.0.0.2", "xenon why -o json"))
    .action((node, { output }, self) =>
      found({ group: "why", node, form: output ?? "usual", common: commonOf(self) })
    );
}
