/** Command definition of `xenon completion`. */
import { Argument } from "@commander-js/extra-typings";
import { type Shell, shells } from "./scripts.ts";
import { examples, type Found, type Tree } from "../arguments.ts";

export interface CompletionCommand {
  readonly group: "completion";
  readonly shell: Shell;
}

export function addCompletion(tree: Tree, found: Found<CompletionCommand>): void {
  tree.command("completion")
    .description("Print a shell completion script")
    .addArgument(new Argument("<shell>", "Shell to print the script for").choices(shells))
    .addHelpText(
      "after",
      examples(
        "xenon completion bash > /etc/bash_completion.d/xenon",
        "xenon completion zsh > /usr/local/share/zsh/site-functions/_xenon",
        "xenon completion fish > ~/.config/fish/completions/xenon.fish",
      ),
    )
    .action((shell) => found({ group: "completion", shell }));
}
