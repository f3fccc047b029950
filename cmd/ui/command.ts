/** Command definition of `xenon ui`. */
import { commonOf, examples, type Found, type Tree } from "../arguments.ts";
import type { CommonOptions } from "../options.ts";

export interface UiCommand {
  readonly group: "ui";
  readonly viewer: boolean;
  readonly common: CommonOptions;
}

export function addUi(tree: Tree, found: Found<UiCommand>): void {
  tree.command("ui")
    .description("Print a one-time login link for the web dashboard")
    .option("--viewer", "Log in without the right to change anything", false)
    .addHelpText("after", examples("xenon ui", "xenon ui --viewer"))
    .action(({ viewer }, self) => found({ group: "ui", viewer, common: commonOf(self) }));
}
