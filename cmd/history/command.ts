/** Command definitions of `xenon history`. */
import type { CommonOptions, FactsForm } from "../options.ts";
import {
  commonOf,
  examples,
  type Found,
  integerBetween,
  outputOption,
  type Tree,
} from "../arguments.ts";

export type HistoryCommand =
  & { readonly group: "history"; readonly common: CommonOptions; readonly form: FactsForm }
  & (
    | { readonly kind: "list" | "disturbances" }
    /** A null term means the latest change. */
    | { readonly kind: "show"; readonly term: number | null }
  );

const termMax = Number.MAX_SAFE_INTEGER;

export function addHistory(tree: Tree, found: Found<HistoryCommand>): void {
  const group = tree.command("history")
    .description("Show past failovers and switchovers, with cause and write downtime")
    .addHelpText("after", examples("xenon history", "xenon history show 12"));
  group.command("list", { isDefault: true })
    .description("List all recorded changes of primary, newest first")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon history list", "xenon history list -o json"))
    .action(({ output }, self) =>
      found({ group: "history", kind: "list", form: output ?? "usual", common: commonOf(self) })
    );
  group.command("disturbances")
    .description("List interruptions that ended without a failover, with their lengths")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon history disturbances"))
    .action(({ output }, self) =>
      found({
        group: "history",
        kind: "disturbances",
        form: output ?? "usual",
        common: commonOf(self),
      })
    );
  group.command("show")
    .description("Show the votes and steps of one failover or switchover")
    .argument("[term]", "Term from the list (default: the latest)", integerBetween(1, termMax))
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
