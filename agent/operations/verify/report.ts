/** Collects the results of a verification, and decides what they prove about each member. Pure. */
import { plural } from "../../../lib/text.ts";
import { describeRange } from "../../../mysql/verify/checksum_sql.ts";
import type { Chunk } from "../../../mysql/verify/compare_table.ts";
import { tableLabel, type TableName } from "../../../mysql/verify/table.ts";
import type {
  Checkpoint,
  MemberResult,
  VerifyReport,
  VerifySummary,
} from "../../schemas/verify.ts";
import { type ClusterView, statusesOf } from "../../diagnosis/cluster/gather.ts";

export type Member = VerifyReport["members"][number];
type Found = NonNullable<Checkpoint["current"]>["differences"][number];
export type TableChunk = Omit<Chunk, "differences"> & { readonly differences: readonly Found[] };

/** Beyond this many for one table and member, the last range is extended. */
const rangesMax = 100;
/** A report must fit into one RPC result. In its second half, a table gets only one range. */
const reportCharactersMax = 1_000_000;

export const differenceLabels: Readonly<Record<Found["kind"], string>> = {
  missing: "the table is missing",
  extra: "the primary has no such table",
  definition: "the definition differs",
  rows: "rows differ",
  busy: "not compared, because it changed at every attempt and could not be locked",
  spared: "not compared, because that could block writes: only a run by hand does that",
  unreadable: "not compared, because a member could not read it",
};

export function isProven({ kind }: Pick<Found, "kind">): boolean {
  return !["busy", "spared", "unreadable"].includes(kind);
}

export function isCompared({ selected, skipped }: Member): boolean {
  return selected && skipped === null;
}

/** The last chunk of a table moves its results into the report. */
export function withChunk(checkpoint: Checkpoint, table: TableName, chunk: TableChunk): Checkpoint {
  const { report } = checkpoint;
  const before = chunk.first ? null : checkpoint.current;
  const found = [...before?.differences ?? [], ...chunk.differences];
  const size = found.length === 0 ? 0 : JSON.stringify(report.differences).length;
  const limit = size < reportCharactersMax / 2 ? rangesMax : 1;
  const groups = [...Map.groupBy(found, ({ replica, kind }) => `${replica} ${kind}`).values()]
    .map((group) => mergeRanges(group, limit));
  const rows = (before?.rows ?? 0) + chunk.rows;
  const { cursor, key } = chunk;
  if (cursor !== null) {
    return { ...checkpoint, current: { table, cursor, rows, differences: groups.flat() } };
  }
  const listed = size >= reportCharactersMax ? [] : groups.flatMap((group) => {
    const ranges = group.flatMap(({ range }) => range ?? []).map(
      ({ after, through, ...counts }) => {
        return { keyRange: describeRange(key, { after, through }), ...counts };
      },
    );
    const common = { table: tableLabel(table), ranges, ...chunk.inMemory && { inMemory: true } };
    return group.slice(0, 1).map(({ replica: node, kind }) => ({ node, kind, ...common }));
  });
  const members = report.members.map((member) => {
    const own = found.filter(({ replica }) => replica === member.id);
    return {
      ...member,
      differingTables: member.differingTables + Number(own.some(isProven)),
      uncomparedTables: member.uncomparedTables + Number(!own.every(isProven)),
    };
  });
  const omitted = chunk.rowsOmitted !== undefined && { withoutRows: (report.withoutRows ?? 0) + 1 };
  const totals = { tables: report.tables + 1, rows: report.rows + rows, ...omitted };
  const differences = [...report.differences, ...listed];
  return { report: { ...report, ...totals, members, differences }, finished: table, current: null };
}

/** Joins adjacent ranges. The row counts include only the parts that differ. */
function mergeRanges(group: readonly Found[], limit: number): readonly Found[] {
  const merged: Found[] = [];
  for (const found of group) {
    const last = merged.at(-1)?.range;
    const next = found.range;
    const adjacent = last?.through?.join() === next?.after?.join();
    if (last === undefined || next === undefined || (!adjacent && merged.length < limit)) {
      merged.push(found);
      continue;
    }
    const range = {
      after: last.after,
      through: next.through,
      primaryRows: last.primaryRows + next.primaryRows,
      replicaRows: last.replicaRows + next.replicaRows,
    };
    merged[merged.length - 1] = { ...found, range };
  }
  return merged;
}

/**
 * The primary is the reference unless it is suspect itself. Then it must first equal a member that
 * is not suspect, or all members; otherwise no difference counts against a member that is not.
 */
export function verdictOf(
  { members, primary, selection }: VerifyReport,
  member: Member,
  finished: boolean,
): MemberResult["verdict"] {
  const isEqual = (peer: Member) =>
    finished && selection.length === 0 && isCompared(peer) &&
    peer.differingTables + peer.uncomparedTables === 0;
  const trusted = members.every(isEqual) ||
    members.some((peer) => peer.suspectSince === null && (peer.id === primary || isEqual(peer)));
  if (trusted) {
    if (member.differingTables > 0) return "differs";
    return isEqual(member) ? "verified" : "unknown";
  }
  const differs = member.id === primary
    ? members.some((peer) => peer.differingTables > 0 && peer.suspectSince === null)
    : member.differingTables > 0 && member.suspectSince !== null;
  return finished && differs ? "differs" : "unknown";
}

export function summarizeReport(
  { members, selection, tables, rows, withoutRows, upstream }: VerifyReport,
  { finished, ...job }: Pick<VerifySummary, "node" | "job" | "endedAt"> & { finished: boolean },
): VerifySummary {
  const selected = members.filter((member) => member.selected);
  const ids = (matches: (member: Member) => boolean) =>
    selected.filter(matches).map(({ id }) => id);
  const differing = ids((member) => member.differingTables > 0);
  const comparedNothing = selection.length > 0 && withoutRows === tables;
  const uncompared = ids((member) =>
    !finished || comparedNothing || member.skipped !== null || member.uncomparedTables > 0
  );
  const result = overallResult(differing, uncompared);
  const partial = selection.length > 0 || selected.length < members.length;
  return {
    result,
    ...job,
    partial,
    tables,
    rows,
    ...withoutRows && { withoutRows },
    differing,
    uncompared,
    ...upstream && { upstream },
  };
}

function overallResult(
  differing: readonly string[],
  uncompared: readonly string[],
): VerifySummary["result"] {
  if (differing.length > 0) return "different";
  return uncompared.length > 0 ? "incomplete" : "equal";
}

export function describeSummary(summary: VerifySummary): string {
  const { differing, uncompared, partial, tables, rows, withoutRows, upstream } = summary;
  const problems = [
    differing.length > 0 &&
    `data differs from the ${upstream ? "upstream" : "primary"}'s on ${differing.join(", ")}`,
    uncompared.length > 0 && `not fully compared: ${uncompared.join(", ")}`,
  ].filter(Boolean).join("; ");
  const equal = partial
    ? "the selected data is equal"
    : `data is equal on all members${upstream ? " and the upstream" : ""}`;
  const omitted = withoutRows
    ? `; the rows of ${plural(withoutRows, "table")} were not compared`
    : "";
  return `${problems || equal} (${plural(tables, "table")}, ${plural(rows, "row")})${omitted}`;
}

/** The newest result that any of these members has stored, or null. */
export function lastVerification(
  nodes: ClusterView["nodes"],
): VerifySummary | null {
  return statusesOf(nodes).flatMap(({ verification }) => verification ?? [])
    .sort((one, other) => other.endedAt - one.endedAt)[0] ?? null;
}

/** The line in `xenon cluster status`; none before the first verification. */
export function verificationLines({ nodes }: ClusterView): readonly string[] {
  const last = lastVerification(nodes);
  if (last === null) return [];
  const time = new Date(last.endedAt).toISOString().slice(0, 16).replace("T", " ");
  return [`Last verification (${time} UTC): ${describeSummary(last)}`];
}
