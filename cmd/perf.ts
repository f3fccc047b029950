/** `xenon perf`: command definition and runner. */
import type { Outcome } from "./exit.ts";
import { printFacts } from "./output/facts.ts";
import { findConfig } from "./lookup.ts";
import type { CommandContext } from "./ports.ts";
import type { CommonOptions, FactsForm } from "./options.ts";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  parseExact,
  type Tree,
} from "./arguments.ts";

export interface PerfCommand {
  readonly group: "perf";
  readonly kind: "quickstack";
  readonly form: FactsForm;
  readonly common: CommonOptions;
}

export function addPerf(tree: Tree, found: Found<PerfCommand>): void {
  const group = tree.command("perf").description("Diagnose a slow or hung local MySQL server")
    .addHelpText("after", examples("xenon perf quickstack"));
  group.command("quickstack")
    .summary("Print the stack traces of all mysqld threads")
    .description(
      "Print the stack traces of all mysqld threads, using quickstack, eu-stack or gdb. This " +
        "freezes the server for up to 10 s, so prefer a replica",
    )
    .argument("[json]", "Print JSON in the format of radondb/xenon", parseExact)
    .addOption(outputOption())
    .addHelpText("after", examples("xenon perf quickstack", "xenon perf quickstack json"))
    .action((exact, { output }, self) => {
      const form: FactsForm = output ?? (exact ? "exact" : "usual");
      found({ group: "perf", kind: "quickstack", form, common: commonOf(self) });
    });
}

export async function runPerf(command: PerfCommand, around: CommandContext): Promise<Outcome> {
  const { world, programs } = around;
  const { program, pid, text } = await programs.takeStacks(
    await findConfig(world, command.common.config),
  );
  const facts = {
    text,
    table: { header: ["Program", "PID", "Stacks"], rows: [[program, String(pid), text]] },
    exact: { status: text },
    value: { status: text, program, pid },
    notes: [`stack traces of process ${pid} captured by ${program}`],
  };
  return printFacts(facts, { form: command.form, world });
}
