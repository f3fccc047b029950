/** Defines the arguments of `xenon doctor`. */
import type { CommonOptions, FactsForm } from "../options.ts";
import { commonOf, examples, type Found, outputOption, type Tree } from "../arguments.ts";

export interface DoctorCommand {
  readonly group: "doctor";
  /** Also list the checks that passed. */
  readonly all: boolean;
  /** Skip the other members. */
  readonly here: boolean;
  readonly fix: boolean;
  /** Do not ask for confirmation. */
  readonly yes: boolean;
  readonly form: FactsForm;
  readonly common: CommonOptions;
}

export function addDoctor(tree: Tree, found: Found<DoctorCommand>): void {
  tree.command("doctor")
    .description(
      "Check this host, its MySQL, its configuration and all cluster members, and suggest a fix for each problem",
    )
    .option("--here", "Check this host only", false)
    .option(
      "--fix",
      "Apply the safe fixes to the local MySQL settings, after confirmation",
      false,
    )
    .option("--yes", "Do not ask for confirmation", false)
    .option("-v, --all-checks", "Also list the checks that passed", false)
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
