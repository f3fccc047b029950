/** `xenon errant accept`: empty transactions on the primary, then a comparison of the affected tables. */
import type { Report as ErrantReport } from "../../agent/schemas/errant.ts";
import { minus } from "../../agent/schemas/errant_record.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { differenceLabels } from "../../agent/operations/verify/report.ts";
import { remoteServer } from "../../agent/operations/verify/remote_server.ts";
import { requireSameVersion } from "../../agent/operations/versions.ts";
import { plural } from "../../lib/text.ts";
import { countIn } from "../../mysql/gtid.ts";
import { compareTable, type Comparison } from "../../mysql/verify/compare_table.ts";
import { tableLabel, type TableName } from "../../mysql/verify/table.ts";
import { ask, askReport } from "./calls.ts";
import { type Cluster, Refusal } from "../../agent/transport/rpc/agents.ts";
import type { Observer, ProcedureClock } from "../ports.ts";

export type AcceptanceEvent =
  | { readonly kind: "committing"; readonly remaining: number }
  | { readonly kind: "comparing"; readonly table: TableName };

export interface Acceptance extends Observer<AcceptanceEvent> {
  readonly cluster: Cluster;
  readonly clock: ProcedureClock;
  readonly replica: NodeStatus;
  /** Null while the cluster has no primary. */
  readonly primary: NodeStatus | null;
  readonly force: boolean;
}

type Pair = Acceptance & { readonly primary: NodeStatus };

const catchUpMs = 50_000;

/** How long the GTIDs may stay owned by commits that wait for a semi-sync acknowledgement. */
const stalledMs = 10_000;

/** Returns what was done, and throws unless the replica is eligible afterwards. Safe to repeat. */
export async function accept(request: Acceptance): Promise<readonly string[]> {
  const { cluster, replica: { id }, primary, force } = request;
  requireSameVersion([request.replica, ...primary ? [primary] : []]);
  const report = await askReport(cluster, id);
  const { suspect } = request.replica;
  const waived = force && (suspect?.startedEmpty || suspect?.tables);
  if (waived) {
    await ask(cluster, id, { method: "verify.waive", params: {}, action: "store the result" });
  }
  if (report.classes.length === 0) {
    return waived
      ? [`${id} may become primary, although it may lack rows`]
      : [`${id} has no errant transactions`];
  }
  const pair = primary === null || primary.id === id ? null : { ...request, primary };
  const comparable = pair?.primary.warnings.every(({ name }) => name !== "diverged") ?? false;
  if (!comparable && !force) {
    throw new Refusal(`Cannot verify ${id}, because there is no primary to compare it with`, {
      next:
        `wait for a failover, or accept its data as it is with xenon errant accept ${id} --force`,
    });
  }
  const lines = pair === null ? [] : await commitAll(pair, report.errant);
  if (report.unverified !== "") {
    lines.push(
      pair === null || force
        ? `The data of ${id} was not verified and may differ from that of the other members`
        : await verify(pair, report, lines),
    );
  }
  const params = { gtids: report.unverified, forced: force };
  const clear = { method: "errant.clear", params, action: "store the result" } as const;
  if (report.unverified !== "") await ask(cluster, id, clear);
  if ((await askReport(cluster, id)).diverged) {
    throw new Refusal(`${id} has new errant transactions`, {
      details: lines,
      next: `stop what writes to it, and see xenon errant show ${id}`,
    });
  }
  return [...lines, `${id} may become primary`];
}

async function commitAll(pair: Pair, all: string): Promise<string[]> {
  const { cluster, clock, replica, primary, notify } = pair;
  const action = "commit empty transactions";
  let gtids = all;
  let movedAt = clock.now();
  let toldAt = clock.now();
  while (gtids !== "") {
    const params = { gtids, node: replica.id, automatic: false };
    const call = { method: "errant.commit", params, action } as const;
    const left = minus(gtids, (await ask(cluster, primary.id, call)).executed);
    if (left !== minus(gtids)) movedAt = clock.now();
    else if (clock.now() - movedAt < stalledMs) await clock.sleep(200);
    else {
      throw new Refusal(`Cannot ${action} on ${primary.id}: its commits are waiting`, {
        next: "run xenon why, then retry",
      });
    }
    if (clock.now() - toldAt > stalledMs) {
      notify({ kind: "committing", remaining: countIn(left) });
      toldAt = clock.now();
    }
    gtids = left;
  }
  return all === "" ? [] : [`The primary ${primary.id} has ${all} as empty transactions`];
}

/** Returns the line that reports matching checksums. Throws if they differ. */
async function verify(pair: Pair, report: ErrantReport, done: readonly string[]): Promise<string> {
  const { id } = pair.replica;
  const others = `rebuild it with xenon errant rebuild ${id}, or keep its data with --force`;
  if (report.scope === "none") {
    const reason = "a statement changed something other than tables, which checksums do not show";
    throw new Refusal(`${id} stays ineligible: ${reason}`, { details: done, next: others });
  }
  const tables = await tablesOf(pair, report);
  const differing = await compare(pair, tables);
  if (differing.length === 0) {
    const names = report.scope === "all" ? "" : `: ${tables.map(tableLabel).join(", ")}`;
    return `Checksums match the primary's for ${plural(tables.length, "table")}${names}`;
  }
  throw new Refusal(`${id} stays ineligible: empty transactions do not repair its data`, {
    details: [...done, ...differing],
    next: `repair these tables and repeat the command, ${others}`,
  });
}

/** Lists the tables of both servers, because a table may exist on only one. */
async function tablesOf(pair: Pair, report: ErrantReport): Promise<readonly TableName[]> {
  const params = { names: report.tables, all: report.scope === "all" };
  const call = { method: "errant.tables", params, action: "list tables" } as const;
  const lists = await Promise.all(
    [pair.primary, pair.replica].map(({ id }) => ask(pair.cluster, id, call)),
  );
  return [...new Map(lists.flat().map((table) => [JSON.stringify(table), table])).values()];
}

/** One line for each table that differs or could not be compared. */
async function compare(pair: Pair, tables: readonly TableName[]): Promise<string[]> {
  const { cluster, clock } = pair;
  const session = `${cluster.local} errant ${clock.date()}`;
  await using primary = remoteServer(cluster, pair.primary.id, { session, clock });
  await using replica = remoteServer(cluster, pair.replica.id, { session, clock });
  const comparison: Comparison = {
    primary: primary.server,
    replicas: [replica],
    maxLagMs: catchUpMs,
    now: () => clock.now(),
    onLag(id) {
      throw new Refusal(`${id} did not catch up within ${catchUpMs / 1_000} s`, {
        next: "see its lag in xenon cluster status, then retry",
      });
    },
  };
  const lines: string[] = [];
  for (const table of tables) {
    for await (const { first, cursor, differences: [found] } of compareTable(comparison, table)) {
      if (first && cursor !== null) pair.notify({ kind: "comparing", table });
      if (found === undefined) continue;
      lines.push(`${tableLabel(table)}: ${differenceLabels[found.kind]}`);
      break;
    }
  }
  return lines;
}
