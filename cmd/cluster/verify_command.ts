/** Command definition of `xenon cluster verify`. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  parseNodes,
  parseTimeout,
  type Tree,
} from "../arguments.ts";
import type { CommonOptions, FactsForm } from "../options.ts";

export interface VerifyCommand {
  readonly kind: "verify";
  readonly action: "start" | "resume" | "last" | "cancel";
  /** Empty for all. */
  readonly tables: readonly string[];
  readonly nodes: readonly string[];
  readonly maxLagMs: number | null;
  readonly form: FactsForm;
  readonly common: CommonOptions;
}

export function addVerify(group: Tree, found: Found<VerifyCommand>): void {
  const selection = ["tables", "nodes"];
  group.command("verify")
    .description("Compare table definitions and rows on all members, online")
    .option("--tables <list>", "Only these, as SCHEMA or SCHEMA.TABLE", parseTables)
    .option("--nodes <list>", "Compare only these replicas with the primary", parseNodes)
    .option("--max-lag <seconds>", "Wait while a replica is further behind", parseTimeout)
    .addOption(new Option("--resume", "Continue a canceled or failed run").conflicts(selection))
    .addOption(
      new Option("--last", "Show the last run, or follow it")
        .conflicts([...selection, "maxLag", "resume"]),
    )
    .addOption(
      new Option("--cancel", "Stop the current run")
        .conflicts([...selection, "maxLag", "resume", "last"]),
    )
    .addOption(outputOption())
    .addHelpText(
      "after",
      examples(
        "xenon cluster verify",
        "xenon cluster verify --tables shop.orders,crm",
        "xenon cluster verify --last -o json",
      ),
    )
    .action((options, self) => {
      const { tables = [], nodes = [], maxLag: maxLagMs = null, output: form = "table" } = options;
      const action = (["resume", "last", "cancel"] as const).find((one) => options[one]) ?? "start";
      found({ kind: "verify", action, tables, nodes, maxLagMs, form, common: commonOf(self) });
    });
}

function parseTables(text: string): readonly string[] {
  const names = text.split(",").map((name) => name.trim());
  if (names.includes("")) {
    throw new InvalidArgumentError('Expected a list such as "crm,shop.orders".');
  }
  return names;
}
