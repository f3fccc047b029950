/** Command definition of `xenon cluster release`. */
import type { CommonOptions } from "../options.ts";
import { commonOf, examples, type Found, type Tree } from "../arguments.ts";

export interface ReleaseCommand {
  readonly kind: "release";
  readonly dryRun: boolean;
  readonly yes: boolean;
  /** Finishes an interrupted release without the members that do not answer. */
  readonly force: boolean;
  readonly common: CommonOptions;
}

export function addRelease(group: Tree, found: Found<ReleaseCommand>): void {
  group.command("release")
    .description("Dissolve the cluster and leave plain replication with the same primary")
    .option("--dry-run", "Show the planned changes; change nothing", false)
    .option("--yes", "Do not ask for confirmation", false)
    .option("--force", "Finish an interrupted release without unreachable members", false)
    .addHelpText("after", examples("xenon cluster release --dry-run", "xenon cluster release"))
    .action((options, self) => {
      const { dryRun, yes, force } = options;
      found({ kind: "release", dryRun, yes, force, common: commonOf(self) });
    });
}
