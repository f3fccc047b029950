/** Checks `xenon restore --copy` before the restore, through the primary's agent. It changes nothing. */
import { callPeer, isError } from "../../agent/transport/rpc/calls.ts";
import { statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import {
  checkNames,
  checkRestoredNames,
  checkSelected,
  checkTargets,
  type ImportRequest,
  type KnownNames,
  targetNames,
} from "../../backup/table_import/checks.ts";
import { type Defect, describeDefect } from "../../backup/restore/defects.ts";
import { nameRule } from "../../backup/restore/table_names.ts";
import type { Repository } from "../../backup/repository/repository.ts";
import type { Plan } from "../../backup/restore/plan.ts";
import { abbreviateNames } from "../../backup/physical/copy_losses.ts";
import { messageOf } from "../../lib/text.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import { openLocalCluster, queryDeadlineMs, readDeadlineMs } from "../calls/connect.ts";
import { gather } from "../../procedures/gather.ts";
import { CommandError } from "../exit.ts";
import type { CommandContext } from "../ports.ts";
import { findEarlierNames } from "./earlier_names.ts";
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

export interface CheckedCopy {
  readonly warnings: readonly string[];
  /** Why the copy will be incomplete. */
  readonly reasons: readonly string[];
  /** Whether the names at the restored point were compared with the primary's. */
  readonly knowsNames: boolean;
}

/** Throws if the copy would be refused. */
export async function checkCopy(
  context: CommandContext,
  { copy: patterns = [], into, only = [], exclude = [], skip }: RestoreOptions,
  restore: { readonly repository: Repository; readonly plan: Plan },
): Promise<CheckedCopy> {
  const { settings, excluded = [] } = restore.plan.backup;
  const rule = nameRule(settings?.lower_case_table_names ?? "0");
  const request = { patterns, into, selection: { only, exclude }, excluded, rule };
  checkNames(request);
  const warnings = checkSelected(request);
  const cluster = await openLocalCluster(context);
  const { nodes, view } = await gather(cluster, queryDeadlineMs(context));
  const statuses = statusesOf(nodes);
  const primary = statuses.find(({ id }) => id === view.leader);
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
  const unknown = { warnings, reasons: [], knowsNames: false };
  if ("failed" in answer) {
    const { message } = answer.failed;
    if (isError(answer.failed, "version")) throw new Error(message);
    const warning = `the names on ${primary.id} are checked only after the restore: ${message}`;
    return { ...unknown, warnings: [...warnings, warning] };
  }
  checkTargets(request, answer.ok);
  // A skipped transaction may be the one that created or dropped a table.
  if (skip !== undefined) return unknown;
  const sources = { ...restore, cluster, primary, statuses };
  const names = await findEarlierNames(context, sources, request).catch(() => null);
  if (names === null) return unknown;
  return {
    warnings,
    reasons: skippedTables(request, names),
    knowsNames: names.dropped.length === 0,
  };
}

function skippedTables(request: ImportRequest, names: KnownNames): readonly string[] {
  try {
    const skipped = checkRestoredNames(request, names).map(tableLabel);
    if (skipped.length === 0) return [];
    return [`the primary has ${abbreviateNames(skipped)}, which --copy does not replace`];
  } catch (error) {
    throw new CommandError(messageOf(error), {
      next:
        "correct that, and repeat the command; if a table was dropped without the binary log, " +
        'restore without --copy, and then run "xenon restore --copy"',
    });
  }
}
