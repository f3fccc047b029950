/** Checks `xenon restore --copy` before the restore, through the primary's agent. It changes nothing. */
import { callPeer, isError } from "../../agent/transport/rpc/calls.ts";
import { statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import {
  checkNames,
  checkSelected,
  checkTargets,
  targetNames,
} from "../../backup/table_import/checks.ts";
import { type Defect, describeDefect } from "../../backup/restore/defects.ts";
import { nameRule } from "../../backup/restore/table_names.ts";
import type { Backup } from "../../backup/repository/catalog.ts";
import { openLocalCluster, queryDeadlineMs, readDeadlineMs } from "../calls/connect.ts";
import { gather } from "../../procedures/gather.ts";
import { CommandError } from "../exit.ts";
import type { CommandContext } from "../ports.ts";
import type { RestoreOptions } from "./options.ts";

/** The import checks for each of its own tables whether the rows are missing. */
export function defectsOfCopy(defects: readonly Defect[]): readonly Defect[] {
  return defects.filter((defect) => defect !== "emptyTables");
}

/** Under their own names, the application would use the tables at once. */
export function refuseOtherRows(
  defects: readonly Defect[],
  { copy = [], into, allowDamaged }: RestoreOptions,
): void {
  const isElsewhere = into !== undefined && copy.every(({ schema }) => schema !== into);
  if (!defects.includes("drillDiffered") || isElsewhere || allowDamaged) return;
  throw new CommandError(`Cannot copy: ${describeDefect("drillDiffered")}`, {
    next: "check the rows in another schema with --into, or accept them with --allow-damaged; " +
      `"xenon jobs" lists the drill, whose output names the tables`,
  });
}

/** Throws if the copy would be refused. Returns warnings about what was not checked. */
export async function checkCopy(
  context: CommandContext,
  { copy: patterns = [], into, only = [], exclude = [] }: RestoreOptions,
  { settings, excluded = [] }: Backup,
): Promise<readonly string[]> {
  const rule = nameRule(settings?.lower_case_table_names ?? "0");
  const request = { patterns, into, selection: { only, exclude }, excluded, rule };
  checkNames(request);
  const warnings = checkSelected(request);
  const cluster = await openLocalCluster(context);
  const { nodes, view } = await gather(cluster, queryDeadlineMs(context));
  const primary = statusesOf(nodes).find(({ id }) => id === view.leader);
  const later = "see xenon why, or restore without --copy and copy later";
  if (primary === undefined) throw new Error(`No primary is reachable: ${later}`);
  if (primary.mysql.option !== "READWRITE") {
    throw new Error(`The primary ${primary.id} accepts no writes: ${later}`);
  }
  const answer = await callPeer(cluster, primary.id, {
    method: "copy.targets",
    params: targetNames(request),
    deadlineMs: readDeadlineMs(context),
  });
  if ("ok" in answer) {
    checkTargets(request, answer.ok);
    return warnings;
  }
  if (isError(answer.failed, "version")) throw new Error(answer.failed.message);
  const reason = answer.failed.message;
  return [...warnings, `the names on ${primary.id} are checked only after the restore: ${reason}`];
}
