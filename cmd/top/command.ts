/** Command definition of `xenon top`. */
import type { CommonOptions } from "../options.ts";
import { commonOf, examples, type Found, type Tree } from "../arguments.ts";

export interface TopCommand {
  readonly group: "top";
  readonly common: CommonOptions;
}

export function addTop(tree: Tree, found: Found<TopCommand>): void {
  tree.command("top")
    .description("Show live cluster status and events; press q to quit")
    .addHelpText("after", examples("xenon top", "xenon cluster status --watch"))
    .action((_options, self) => found({ group: "top", common: commonOf(self) }));
}
