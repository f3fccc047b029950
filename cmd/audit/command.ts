/** Command definition of `xenon audit`. */
import { Option } from "@commander-js/extra-typings";
import { auditEntriesMax, type AuditQuery } from "../../agent/base/schemas/auth.ts";
import {
  commonOf,
  examples,
  type Found,
  integerBetween,
  outputOption,
  parseTime,
  type Tree,
} from "../arguments.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import type { When } from "../when.ts";

export interface AuditCommand extends Pick<AuditQuery, "kind" | "limit"> {
  readonly group: "audit";
  readonly since: When | undefined;
  readonly form: FactsForm;
  readonly common: CommonOptions;
}

export function addAudit(tree: Tree, found: Found<AuditCommand>): void {
  tree.command("audit")
    .description("Show who changed what, and denied requests, on all members")
    .addOption(
      new Option("--only <kind>", "Show only one kind of entry").choices(
        ["changes", "denied"] as const,
      ),
    )
    .option("--since <time>", 'A time, or a duration such as "2h"', parseTime)
    .option(
      "--limit <count>",
      "Maximum number of entries",
      integerBetween(1, auditEntriesMax),
      100,
    )
    .addOption(outputOption())
    .addHelpText("after", examples("xenon audit", "xenon audit --only changes --since 1d -o json"))
    .action(({ only, since, limit, output }, self) =>
      found({
        group: "audit",
        kind: only ?? "all",
        since,
        limit,
        form: output ?? "usual",
        common: commonOf(self),
      })
    );
}
