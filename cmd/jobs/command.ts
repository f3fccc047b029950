/** Command definitions of `xenon jobs`. */
import type { CommonOptions, FactsForm } from "../options.ts";
import {
  commonOf,
  examples,
  type Found,
  integerBetween,
  outputOption,
  type Tree,
} from "../arguments.ts";

export type JobsCommand =
  & { readonly group: "jobs"; readonly common: CommonOptions }
  & (
    | { readonly kind: "list"; readonly form: FactsForm }
    /** A null number means the latest job for `follow`, and the running job for `cancel`. */
    | { readonly kind: "follow" | "cancel"; readonly number: number | null }
  );

const numberMax = 1_000_000_000;

export function addJobs(tree: Tree, found: Found<JobsCommand>): void {
  const group = tree.command("jobs")
    .description("List, follow and cancel rebuild and backup jobs")
    .addHelpText("after", examples("xenon jobs", "xenon jobs follow", "xenon jobs cancel 3"));
  group.command("list", { isDefault: true })
    .description("List the local agent's jobs, newest first")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon jobs list", "xenon jobs list -o json"))
    .action(({ output }, self) =>
      found({ group: "jobs", kind: "list", form: output ?? "usual", common: commonOf(self) })
    );
  addJobCommand(group, found, {
    kind: "follow",
    description: "Print a job's progress until it ends; Ctrl-C leaves it running",
  });
  addJobCommand(group, found, {
    kind: "cancel",
    description: "Cancel the running job and roll back its changes if possible",
  });
}

function addJobCommand(
  group: Tree,
  found: Found<JobsCommand>,
  definition: { readonly kind: "follow" | "cancel"; readonly description: string },
): void {
  const { kind, description } = definition;
  group.command(kind)
    .description(description)
    .argument("[number]", "Job number", integerBetween(1, numberMax))
    .addHelpText("after", examples(`xenon jobs ${kind}`, `xenon jobs ${kind} 3`))
    .action((number, _options, self) =>
      found({ group: "jobs", kind, number: number ?? null, common: commonOf(self) })
    );
}
