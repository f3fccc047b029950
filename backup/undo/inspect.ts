/** Compares a batch of changes with the rows on the primary, and finds the conflicts. */
import { quoteTable } from "../../mysql/facts/engines.ts";
import { text } from "../../mysql/sql/rows.ts";
import { writeMs } from "../table_import/session.ts";
import { type ChangeKind, kindOf, tableOf } from "./changes.ts";
import { type Need, type Obstacle, obstacles } from "./order.ts";
import type { Plan } from "./plan.ts";
import { equal, hasNoNull, hasNumber, numberColumn, references, rowWithKey, same } from "./sql.ts";
import { affected, type StagedTable } from "./staging.ts";
import { isConflict, type State } from "./states.ts";
import type { Column } from "./tables.ts";

/** Changes with equal findings share one object. */
export interface Finding {
  readonly table: StagedTable;
  readonly kind: ChangeKind;
  /** By the row itself, without its obstacles. */
  readonly state: State;
  /** The columns of an updated row that must be set back. */
  readonly columns: readonly Column[];
  /** The transaction has updated the key that identifies the row. */
  readonly hasNewKey: boolean;
  /** The number of rows that are in the way, or of parents that are missing. */
  readonly obstacles: Readonly<Record<Obstacle, number>>;
}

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
        if (!known.has(fields)) known.set(fields, parseFinding(table, kind, fields));
        findings.set(parseInt(entry), known.get(fields)!);
      }
    }
  }
  // Within a group, a conflict also affects the changes before it.
  for (let before = Infinity; findings.size < before;) {
    before = findings.size;
    for (const change of changes.filter((one) => plan.states.of(one) === "pending")) {
      const state = stateOf(plan, change, findings.get(change)!);
      plan.states.set(change, state);
      if (state !== "pending") findings.delete(change);
    }
  }
  return findings;
}

/** An obstacle is no conflict if a pending change removes it. */
function stateOf({ dependencies, states }: Plan, change: number, finding: Finding): State {
  if (!dependencies.hasNeeds(change)) {
    if (finding.state !== "pending") return finding.state;
    return obstacles.find((obstacle) => finding.obstacles[obstacle] > 0) ?? "pending";
  }
  const needs = (obstacle: Obstacle) =>
    dependencies.needsOf(change).filter((need) => need.obstacle === obstacle);
  const isPending = (need: Need) => states.of(need.change) === "pending";
  const removed = (obstacle: Obstacle) =>
    needs(obstacle).filter(isPending).reduce((sum) => sum + 1, 0);
  // No row has the new key, and the one with the old key got that from the transaction.
  const isOldKeyTaken = finding.hasNewKey &&
    needs("duplicate").some((need) => states.of(need.change) !== "alreadyRestored");
  if (finding.state === "alreadyRestored" && isOldKeyTaken) return "missing";
  // The row that looks like the deleted one may be another, which is about to get its old key.
  const isOtherRow = finding.kind === "deleted" && removed("duplicate") > 0;
  if (finding.state !== "pending" && !isOtherRow) return finding.state;
  // A later row with the parent's key is not the parent.
  if (needs("parent").some((need) => isConflict(states.of(need.change)))) return "parent";
  return obstacles.find((obstacle) => finding.obstacles[obstacle] > removed(obstacle)) ?? "pending";
}

/** What a column of an updated row holds. */
const holds = { unchanged: "-", newValue: "n", oldValue: "o", laterValue: "x" } as const;

function parseFinding(table: StagedTable, kind: ChangeKind, fields: string): Finding {
  const [ofRow, values = "", ...counts] = fields.split(":");
  const [duplicate = 0, parent = 0, children = 0] = counts.map(Number);
  const holding = (letter: string) => table.compared.filter((_, at) => values[at] === letter);
  const columns = holding(holds.newValue);
  let state = ofRow as State;
  if (kind === "updated" && state === "pending") {
    if (holding(holds.laterValue).some(({ isAutomatic }) => !isAutomatic)) state = "changed";
    else if (columns.length === 0) state = "alreadyRestored";
  }
  const hasNewKey = kind === "updated" &&
    table.compared.some((one, at) =>
      table.key.columns.includes(one) && values[at] !== holds.unchanged
    );
  return { table, kind, state, columns, hasNewKey, obstacles: { duplicate, parent, children } };
}

/**
 * Selects one list, which the driver reads faster than many rows. An entry such as "17:pending:-n:0:0:0"
 * has the change, the state of its row, a letter of `holds` for each compared column, and the obstacles.
 */
function findingsQuery(table: StagedTable, kind: ChangeKind, numbers: readonly number[]): string {
  const side = kind === "deleted" ? "o" : "n";
  const values = (kind === "updated" ? table.compared : []).map((column) =>
    `CASE WHEN ${same([column], "o", "n")} THEN '${holds.unchanged}' ` +
    `WHEN ${same([column], "t", "n")} THEN '${holds.newValue}' ` +
    `WHEN ${same([column], "t", "o")} THEN '${holds.oldValue}' ELSE '${holds.laterValue}' END`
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

/** Follows FROM. */
export function stagedRows({ oldRows, newRows }: StagedTable, kind: ChangeKind): string {
  const ofOld = `${oldRows} AS o FORCE INDEX (PRIMARY)`;
  const ofNew = `${newRows} AS n FORCE INDEX (PRIMARY)`;
  if (kind !== "updated") return kind === "deleted" ? ofOld : ofNew;
  return `${ofNew} STRAIGHT_JOIN ${ofOld} ON o.${numberColumn} = n.${numberColumn}`;
}

function rowState(table: StagedTable, kind: ChangeKind): string {
  const { key, compared, children } = table;
  const isAbsent = `t.${key.columns[0]!.name} <=> NULL`;
  const referenced = affected(table, children);
  const decisive = compared.filter((column) =>
    !column.isAutomatic || referenced.some(({ columns }) => columns.includes(column))
  );
  if (kind === "deleted") {
    return `IF(NOT (${isAbsent}) AND ${same(decisive, "t", "o")}, 'alreadyRestored', 'pending')`;
  }
  if (kind === "inserted") {
    return `IF(${isAbsent}, 'alreadyRestored', ` +
      `IF(${same(decisive, "t", "n")}, 'pending', 'changed'))`;
  }
  const hasOldValues = [
    equal(key.columns, "r", "o"),
    ...decisive.map((one) => `(${same([one], "o", "n")} OR ${same([one], "r", "o")})`),
  ];
  const isRestored = `${same(compared, "o", "n")} OR ` +
    `EXISTS (SELECT 1 FROM ${quoteTable(table)} AS r WHERE ${hasOldValues.join(" AND ")})`;
  // Children are searched by the staged values, so a referenced key is compared as a whole.
  const hasKnownKeys = referenced.map(({ columns }) =>
    `(${same(columns, "o", "n")} OR ${same(columns, "t", "n")} OR ${same(columns, "t", "o")})`
  );
  return `IF(${isAbsent}, IF(${isRestored}, 'alreadyRestored', 'missing'), ` +
    `IF(${hasKnownKeys.join(" AND ") || "TRUE"}, ` +
    `IF(${hasAmbiguousTime(table)}, 'rejected', 'pending'), 'changed'))`;
}

/** Whether an UPDATE in local time would have to write the second occurrence of an hour. */
function hasAmbiguousTime({ needsLocalTime, columns, compared, key }: StagedTable): string {
  const stamps = columns.filter(({ type }) => needsLocalTime && type.startsWith("timestamp"));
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
