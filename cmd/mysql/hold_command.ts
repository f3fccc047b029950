/** Command definitions of `xenon mysql hold` and `xenon mysql release`. */
import { InvalidArgumentError } from "@commander-js/extra-typings";
import type { CommonOptions } from "../options.ts";
import { commonOf, examples, type Found, parseReason, parseSpan, type Tree } from "../arguments.ts";

export type HoldCommand =
  & { readonly group: "mysql"; readonly common: CommonOptions }
  & (
    | { readonly kind: "hold"; readonly forMs: number; readonly reason: string }
    | { readonly kind: "release"; readonly clearDelay: boolean }
  );

const holdDaysMax = 7;

export function addHoldCommands(group: Tree, found: Found<HoldCommand>): void {
  group.command("hold")
    .description("Stop this replica's applier for a limited time")
    .requiredOption("--for <duration>", "How long, such as 30m, 2h or 1d (at most 7d)", parseHoldMs)
    .option("--reason <text>", "Reason to show in the cluster status", parseReason)
    .addHelpText("after", examples('xenon mysql hold --for 2h --reason "nightly dump"'))
    .action(({ for: forMs, reason = "" }, self) =>
      found({ group: "mysql", kind: "hold", forMs, reason, common: commonOf(self) })
    );
  group.command("release")
    .description("Resume replication after a hold, a manual stop or an UNTIL")
    .option("--clear-delay", "Also remove the delay of a delayed replica", false)
    .addHelpText("after", examples("xenon mysql release", "xenon mysql release --clear-delay"))
    .action(({ clearDelay }, self) =>
      found({ group: "mysql", kind: "release", clearDelay, common: commonOf(self) })
    );
}

function parseHoldMs(text: string): number {
  const { ms } = parseSpan(text);
  if (ms > holdDaysMax * 86_400_000) {
    throw new InvalidArgumentError(`A hold lasts ${holdDaysMax} days at most.`);
  }
  return ms;
}
