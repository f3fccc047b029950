/** `xenon cluster read-only` and `read-write`. The procedure is in procedures/access.ts. */
import { type AccessResult, setAccess } from "../../procedures/access.ts";
import { memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";
import { outputOption, parseReason } from "../arguments.ts";
import { changeDeadlineMs, openCluster } from "../calls/connect.ts";
import { gatherWithLeader } from "../../procedures/gather.ts";
import { command } from "../command.ts";
import type { Output } from "../output/formats.ts";
import type { CommandContext } from "../ports.ts";
import { joinLines } from "../../agent/diagnosis/cluster/text.ts";

export const readOnlyCommand = command({
  name: "read-only",
  description: "Stop all writes, also across failovers and restarts",
  examples: ["xenon cluster read-only --reason cutover", "xenon cluster read-write"],
  options: (line) =>
    line.option("--reason <text>", "Reason to show in the cluster status", parseReason)
      .addOption(outputOption()),
  run: (context, { reason = "" }) => change(context, { readOnly: true, reason }),
});

export const readWriteCommand = command({
  name: "read-write",
  description: "Allow writes again in a read-only cluster",
  examples: ["xenon cluster read-write"],
  options: (line) =>
    line.option("--force", "Even though its standby was promoted by force", false).addOption(
      outputOption(),
    ),
  run: (context, { force }) => change(context, { readOnly: false, reason: "", force }),
});

async function change(
  context: CommandContext,
  access: { readonly readOnly: boolean; readonly reason: string; readonly force?: boolean },
): Promise<Output> {
  const cluster = await openCluster(context);
  const deadlineMs = changeDeadlineMs(context);
  const gathered = await gatherWithLeader(cluster, deadlineMs);
  const value = await setAccess(cluster, gathered, { ...access, deadlineMs });
  return {
    text: memberNamesOf(gathered).inText(joinLines(linesOf(value))),
    table: {
      header: ["Read_Only", "Primary", "Executed_GTID_Set"],
      rows: [[String(value.readOnly), value.primary, value.executed]],
    },
    value,
  };
}

function linesOf({ readOnly, primary, executed, unreachable }: AccessResult): readonly string[] {
  const missed = unreachable.map((id) =>
    `${id} did not respond: a forced failover to it would undo this until it has rejoined`
  );
  if (!readOnly) return [`The cluster is writable, with ${primary} as the primary`, ...missed];
  return [
    `The cluster is read-only, with ${primary} as the primary`,
    `Final GTID set: ${executed}`,
    ...missed,
    'Allow writes again with "xenon cluster read-write"',
  ];
}
