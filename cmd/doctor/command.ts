/** The words of `xenon doctor`. */
import type { CommonOptions, FactsForm } from "../options.ts";
import { commonOf, examples, type Found, outputOption, type Tree } from "../arguments.ts";

export interface DoctorCommand {
  readonly group: "doctor";
  /** List what is good too. */
  readonly all: boolean;
  /** Only this host, whether it is in a cluster or not. */
  readonly here: boolean;
  readonly fix: boolean;
  /** Nobody is asked before something is written. */
  readonly yes: boolean;
  readonly form: FactsForm;
  readonly common: CommonOptions;
}

/** Adds `doctor`. */
export function addDoctor(tree: Tree, found: Found<DoctorCommand>): void {
  tree.command("doctor")
    .description(
      "Check this host, its MySQL and its configuration, and all members where it is in a cluster; " +
        "say how to mend each thing",
    )
    .option("--here", "Check this host only", false)
    .option(
      "--fix",
      "Write the settings of MySQL here that can be written safely, after a question",
      false,
    )
    .option("--yes", "Do not ask before writing", false)
    .option("-v, --all-checks", "List what is good too", false)
    .addOption(outputOption())
    .addHelpText(
      "after",
      examples("xenon doctor", "xenon doctor --fix", "xenon doctor -v", "xenon doctor -o json"),
    )
    .action(({ here, fix, yes, allChecks, output }, self) =>
      found({
        group: "doctor",
        all: allChecks,
        here,
        fix,
        yes,
        form: output ?? "usual",
        common: commonOf(self),
      })
    );
}
