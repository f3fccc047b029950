/** The words of `xenon history`. */
import type { CommonOptions, FactsForm } from "../options.ts";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  type Tree,
  wholeNumber,
} from "../arguments.ts";

export type HistoryCommand =
  & { readonly group: "history"; readonly common: CommonOptions; readonly form: FactsForm }
  & (
    | { readonly kind: "list" }
    /** Without a term the newest change is shown. */
    | { readonly kind: "show"; readonly term: number | null }
  );

const termMax = Number.MAX_SAFE_INTEGER;

/** Adds `history` with its commands. */
export function addHistory(tree: Tree, found: Found<HistoryCommand>): void {
  const group = tree.command("history")
    .description("Each change of leadership: why, how, and how long writes were away")
    .addHelpText("after", examples("xenon history", "xenon history show 12"));
  group.command("list", { isDefault: true })
    .description("All changes that any member remembers, newest first")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon history list", "xenon history list -o json"))
    .action(({ output }, self) =>
      found({ group: "history", kind: "list", form: output ?? "usual", common: commonOf(self) })
    );
  group.command("show")
    .description("One change with its votes and steps; without a term the newest")
    .argument("[term]", "Its term, as the list has it", wholeNumber(1, termMax))
    .addOption(outputOption())
    .addHelpText("after", examples("xenon history show", "xenon history show 12"))
    .action((term, { output }, self) =>
      found({
        group: "history",
        kind: "show",
        term: term ?? null,
        form: output ?? "usual",
        common: commonOf(self),
      })
    );
}
