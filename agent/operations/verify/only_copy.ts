/** Which members of a verification have rows that no other has, and the advice that follows. Pure. */
import type { MemberResult, VerifyReport } from "../../schemas/verify.ts";
import { isCompared, type Member } from "./report.ts";

type Difference = VerifyReport["differences"][number];

export const copyRowsAdvice = "copy the rows that are needed to the primary " +
  '("mysqldump --set-gtid-purged=OFF" overwrites whole tables there; an INSERT stops this ' +
  "server's applier until it is rebuilt with --force)";

/** The examples that a record of unlogged writes has at most. */
export const tablesMax = 5;

function hasMoreRows({ kind, ranges }: Difference): boolean {
  return kind === "extra" ||
    (kind === "rows" && ranges.some((range) => range.replicaRows > range.primaryRows));
}

function hasFewerRows({ kind, ranges }: Difference): boolean {
  return kind === "missing" ||
    (kind === "rows" && ranges.some((range) => range.replicaRows < range.primaryRows));
}

/** The tables in which this member has rows that all other compared members lack. */
function onlyCopiesOn(report: VerifyReport, member: Member): readonly string[] {
  // A replica that skips changes also keeps rows that were deleted.
  if (member.skipsChanges) return [];
  // Nothing shows that a member that is down or delayed has the rows.
  const replicas = report.members.filter(({ id, selected, skipped, skippedLate }) =>
    id !== report.primary && (!selected || skipped === null || skippedLate)
  );
  const isOnlyCopy = (differences: readonly Difference[]) => {
    if (member.id === report.primary) {
      const lacking = differences.filter(hasFewerRows).map(({ node }) => node);
      return replicas.every(({ id }) => lacking.includes(id)) &&
        replicas.some(({ skipsChanges }) => !skipsChanges);
    }
    const holders = differences.filter(hasMoreRows);
    return holders.length === 1 && holders[0]?.node === member.id;
  };
  return [
    ...Map.groupBy(report.differences.filter(({ inMemory }) => !inMemory), ({ table }) => table),
  ]
    .filter(([, differences]) => isOnlyCopy(differences)).map(([table]) => table);
}

/** What a member must know to start or end its `unlogged_writes` warning. */
export function onlyCopyResult(
  report: VerifyReport,
  member: Member,
  finished: boolean,
): Pick<MemberResult, "onlyCopies" | "extraRows" | "equalSince"> {
  const onlyCopies = onlyCopiesOn(report, member).slice(0, tablesMax);
  // On a replica, such rows may also come from an errant transaction or a skipped DELETE.
  if (onlyCopies.length > 0) {
    return member.id === report.primary ? { onlyCopies } : { extraRows: true };
  }
  const { members, selection, startedAt } = report;
  const allEqual = finished && selection.length === 0 && isCompared(member) &&
    members.every((peer) => peer.selected && peer.differingTables + peer.uncomparedTables === 0);
  return allEqual && startedAt !== undefined ? { equalSince: startedAt } : {};
}

/** Replaces the advice to rebuild the members that differ. Empty if that would delete no only copy. */
export function onlyCopyAdvice(report: VerifyReport): readonly string[] {
  const holders = report.members
    .filter((member) => member.unlogged || onlyCopiesOn(report, member).length > 0);
  return holders.map(({ id, unlogged }) => {
    if (id !== report.primary && !unlogged) {
      return `${id} has rows that no other member has. Do not rebuild it unless they are unwanted: ` +
        `${copyRowsAdvice}, and verify again.`;
    }
    const found = `${id} has changes that are in no binary log, and may have their only copy.`;
    if (id !== report.primary) {
      return `${found} Do not rebuild it: ${copyRowsAdvice}, and verify again.`;
    }
    if (holders.length > 1) return found;
    return `${found} To keep them, run "xenon mysql rebuildme --from=${id}" on each member that ` +
      "differs from it, and verify again.";
  });
}
