/** The words of `xenon top`. */
import type { CommonOptions } from "../options.ts";
import { commonOf, examples, type Found, type Tree } from "../arguments.ts";

export interface TopCommand {
  readonly group: "top";
  readonly common: CommonOptions;
}

/** Adds `top`. */
export function addTop(tree: Tree, found: Found<TopCommand>): void {
  tree.command("top")
    .description("The cluster as it is now and what happens to it, until q or Ctrl-C")
    .addHelpText("after", examples("xenon top", "xenon cluster status --watch"))
    .action((_options, self) => found({ group: "top", common: commonOf(self) }));
}
