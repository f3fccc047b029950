/** Compares a batch of changes with the rows on the primary, and finds the conflicts. */
import { quoteTable } from "../../mysql/facts/engines.ts";
import { text } from "../../mysql/sql/rows.ts";
import { writeMs } from "../table_import/session.ts";
import { lockedBytesMax } from "./backlog.ts";
import { kindOf, tableOf, takeLoggedState } from "./changes.ts";
import { type Finding, holds, parseFinding, settle } from "./findings.ts";
import type { Plan } from "./plan.ts";
import type { ChangeKind } from "./rows.ts";
import {
  equal,
  hasNoNull,
  hasNumber,
  numberColumn,
  references,
  rowWithKey,
  same,
  stagedRows,
} from "./sql.ts";
import { affected, type StagedTable } from "./staging.ts";
import type { Column } from "./tables.ts";

export type Locking = "" | "FOR UPDATE OF t" | "FOR UPDATE OF t NOWAIT";

/** Sets the state of the changes that need not or cannot be undone, and returns the others. */
export async function inspect(
  plan: Plan,
  changes: readonly number[],
  locking: Locking,
): Promise<ReadonlyMap<number, Finding>> {
  const findings = new Map<number, Finding>();
  for (const [table, ofTable] of Map.groupBy(changes, (one) => tableOf(plan.tables, one))) {
    for (const [kind, numbers] of Map.groupBy(ofTable, (one) => kindOf(table, one))) {
      const sql = `${findingsQuery(table, kind, numbers)} ${locking}`;
      const [row = {}] = await plan.primary.query(sql, writeMs);
      const known = new Map<string, Finding>();
      for (const entry of text(row, "findings").split(",")) {
        const fields = entry.slice(entry.indexOf(":") + 1);
        if (!known.has(fields)) known.set(fields, { table, ...parseFinding(table, kind, fields) });
        findings.set(parseInt(entry), known.get(fields)!);
      }
    }
  }
  // Whatever has changed these rows before they were locked is in the binary log by now.
  await plan.readLaterWork(locking === "" ? Infinity : lockedBytesMax);
  for (const [change, { table }] of findings) takeLoggedState(table, plan.states, change);
  return settle(plan, new Map(changes.map((change) => [change, findings.get(change)!])));
}

/** Selects one list, which the driver reads faster than many rows. Each entry starts with its change. */
function findingsQuery(table: StagedTable, kind: ChangeKind, numbers: readonly number[]): string {
  const side = kind === "deleted" ? "o" : "n";
  const values = (kind === "updated" ? table.compared : []).map((column) =>
    `CASE WHEN ${same([column], "o", "n")} THEN '${holds.unchanged}' ` +
    `WHEN ${same([column], "t", "n")} THEN '${holds.newValue}' ELSE '${holds.otherValue}' END`
  );
  const fields = [
    `${side}.${numberColumn}`,
    rowState(table, kind),
    `CONCAT(${["''", ...values]})`,
    ...obstacleCounts(table, kind).map((terms) => terms.join(" + ") || "0"),
  ];
  return `SELECT GROUP_CONCAT(CONCAT_WS(':', ${fields})) AS findings ` +
    `FROM ${stagedRows(table, kind)} LEFT JOIN ${rowWithKey(table, side)} ` +
    `WHERE ${hasNumber(side, numbers)}`;
}

function rowState(table: StagedTable, kind: ChangeKind): string {
  const { key, compared, children } = table;
  const isAbsent = `t.${key.columns[0]!.name} <=> NULL`;
  const referenced = affected(table, children);
  const decisive = compared.filter((column) =>
    !column.isIgnored || referenced.some(({ columns }) => columns.includes(column))
  );
  if (kind === "deleted") {
    return `IF(NOT (${isAbsent}) AND ${same(decisive, "t", "o")}, 'alreadyRestored', 'pending')`;
  }
  if (kind === "inserted") {
    return `IF(${isAbsent}, 'alreadyRestored', ` +
      `IF(${same(decisive, "t", "n")}, 'pending', 'changed'))`;
  }
  // Children are searched by the staged values, so a referenced key is compared as a whole.
  const hasKnownKeys = referenced.map(({ columns }) =>
    `(${same(columns, "o", "n")} OR ${same(columns, "t", "n")} OR ${same(columns, "t", "o")})`
  );
  return `IF(NOT ${same(key.columns, "t", "n")}, 'missing', ` +
    `IF(${hasKnownKeys.join(" AND ") || "TRUE"}, ` +
    `IF(${hasAmbiguousTime(table)}, 'rejected', 'pending'), 'changed'))`;
}

/** Whether an UPDATE in local time would have to write the second occurrence of an hour. */
function hasAmbiguousTime({ needsLocalTime, log, compared, key }: StagedTable): string {
  const stamps = log.table.columns.filter(({ type }) =>
    needsLocalTime && type.startsWith("timestamp")
  );
  const isAmbiguous = (value: string) =>
    `UNIX_TIMESTAMP(${value}) <> UNIX_TIMESTAMP(CONCAT(${value}))`;
  return [
    ...stamps.filter((one) => compared.includes(one))
      .map((one) => `NOT ${same([one], "t", "o")} AND ${isAmbiguous(`o.${one.name}`)}`),
    ...stamps.filter((one) => one.isAutomatic || key.columns.includes(one))
      .map(({ name }) => isAmbiguous(`t.${name}`)),
  ].join(" OR ") || "FALSE";
}

/** The terms of a sum for each of `obstacles`. The write finds those that cannot be predicted. */
function obstacleCounts(table: StagedTable, kind: ChangeKind): readonly (readonly string[])[] {
  const ifSetBack = (columns: readonly Column[], count: string) =>
    kind === "updated"
      ? `IF(NOT ${same(columns, "o", "n")} AND ${same(columns, "t", "n")}, ${count}, 0)`
      : count;
  const isOther = kind === "updated" ? `NOT ${equal(table.key.columns, "r", "n")}` : "TRUE";
  const duplicates = affected(table, table.uniqueKeys).filter(({ isPlain }) => isPlain).map((key) =>
    ifSetBack(
      key.columns,
      `EXISTS (SELECT 1 FROM ${quoteTable(table)} AS r FORCE INDEX (${key.name}) ` +
        `WHERE ${equal(key.columns, "r", "o")} AND ${isOther})`,
    )
  );
  const parents = affected(table, table.parents).map((key) =>
    ifSetBack(
      key.columns,
      `(${hasNoNull(key.columns, "o")} AND NOT EXISTS ` +
        `(SELECT 1 FROM ${quoteTable(key.other)} AS r WHERE ${references(key, "o", "r")}))`,
    )
  );
  const children = affected(table, table.children).map((key) =>
    ifSetBack(
      key.columns,
      `(SELECT COUNT(*) FROM ${quoteTable(key.other)} AS r WHERE ${references(key, "n", "r")})`,
    )
  );
  if (kind === "inserted") return [[], [], children];
  return [duplicates, parents, kind === "deleted" ? [] : children];
}
