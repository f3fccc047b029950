/** Connects a change of the members' configuration to the terminal. */
import type { ConfigurationPorts } from "../../procedures/configure.ts";
import { changeDeadlineMs } from "../calls/connect.ts";
import { requireConfirmation } from "../confirm.ts";
import type { Cluster, CommandContext } from "../ports.ts";

/** `yes` replaces existing values without asking. */
export function configurationPorts(
  context: CommandContext,
  cluster: Cluster,
  { yes }: { readonly yes: boolean },
): ConfigurationPorts {
  return {
    cluster,
    deadlineMs: changeDeadlineMs(context),
    async confirm(replaced) {
      if (yes) return;
      await requireConfirmation(context, {
        question: `Replace ${replaced}?`,
        declined: `this would replace ${replaced}`,
        withoutTerminal: "refuse",
        next: "confirm with --yes",
      });
    },
  };
}
