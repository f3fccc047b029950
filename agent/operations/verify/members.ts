/** Which members a verification can compare, at its start and after an interruption. Pure. */
import type { ClusterView } from "../../diagnosis/cluster/gather.ts";
import type { StatusResult } from "../../diagnosis/cluster/gather.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { isCompared, type Member } from "./report.ts";
import type { Checkpoint, VerifyRequest } from "../../schemas/verify.ts";
import { hasWarning, isDelayed, servesClients } from "../../diagnosis/cluster/conditions.ts";

/** Null unless the leader has finished its promotion. */
export function primaryOf({ view }: ClusterView): NodeStatus | null {
  return view !== null && servesClients(view) ? view : null;
}

/** Why a member cannot be compared now, or null. */
export function obstacleOf(node: StatusResult | undefined): string | null {
  if (node === undefined) return "it has left the cluster";
  if ("failed" in node) return "its agent does not respond";
  const { role, mysql, suspect } = node.ok;
  if (suspect === undefined) return "its agent must be upgraded first";
  if (mysql.state !== "ALIVE") return "its MySQL server does not respond";
  if (role === "LEADER") return null;
  if (suspect?.damaged) return "reading its damaged page would crash it";
  if (isDelayed(node.ok)) return "it is a delayed replica";
  return mysql.receiverRunning && mysql.applierRunning ? null : "it is not replicating";
}

export function firstCheckpoint(
  gathered: ClusterView,
  request: Pick<VerifyRequest, "tables" | "nodes" | "upstream">,
): Checkpoint {
  const primary = primaryOf(gathered);
  if (primary === null) throw new Error('Cannot verify without a primary: run "xenon why"');
  const members = gathered.nodes.filter(({ id }) => id !== primary.witness).map((node): Member => {
    const { id } = node;
    const status = "ok" in node ? node.ok : null;
    return {
      id,
      serverUuid: status?.mysql.serverUuid ?? "",
      suspectSince: status?.suspect?.changedAt ?? null,
      ...status?.suspect?.settings.length ? { skipsChanges: true } : {},
      ...status !== null && hasWarning(status, "unlogged_writes") && { unlogged: true },
      selected: request.nodes.length === 0 || id === primary.id || request.nodes.includes(id),
      skipped: obstacleOf(node),
      differingTables: 0,
      uncomparedTables: 0,
    };
  });
  const ids = members.map(({ id }) => id);
  const unknown = request.nodes.find((id) => !ids.includes(id));
  if (unknown !== undefined) {
    throw new Error(`${unknown} is not a member with data: choose from ${ids.join(", ")}`);
  }
  const totals = { tables: 0, rows: 0, differences: [], ...request.upstream && { upstream: true } };
  const report = { savedAt: 0, selection: request.tables, primary: primary.id, members, ...totals };
  return { report, finished: null, current: null };
}

/**
 * Whether the results so far still hold. A rebuilt member has other data. After a switchover, equal
 * members are still equal, but differences refer to the old primary.
 */
export function canContinue({ report, current }: Checkpoint, gathered: ClusterView): boolean {
  const compared = report.members.filter(isCompared);
  const rebuilt = compared.some(({ id, serverUuid }) =>
    gathered.nodes.some((node) =>
      node.id === id && "ok" in node &&
      !["", serverUuid].includes(node.ok.mysql.serverUuid)
    )
  );
  const primary = primaryOf(gathered)?.id;
  const allEqual = report.differences.length + (current?.differences.length ?? 0) === 0;
  return !rebuilt &&
    (primary === report.primary || (allEqual && compared.some(({ id }) => id === primary)));
}
