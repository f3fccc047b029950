/** Decides what cannot be undone exactly. Pure. */
import { tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { Statement } from "../archive/statement_text.ts";
import { type ChangedTable, changesOf, kindOf, updatesAny } from "./changes.ts";
import { hasLoggedMeaning } from "./column_metadata.ts";
import { changesData, dropsForeignKey, effectOn, namedTable } from "./logged_sql.ts";
import type { Order } from "./order.ts";
import type { Outline } from "./outline.ts";
import { UndoRefusal } from "./refusal.ts";
import { type Filters, listsColumn } from "./selection.ts";
import type { States } from "./states.ts";
import type { TableLog } from "./table_log.ts";
import type { Column, Reference } from "./tables.ts";

const groupRowsMax = 50_000;

export function statementRefusal(statement: Statement, subject: string): UndoRefusal {
  const table = namedTable(statement);
  return new UndoRefusal(
    "statement",
    `${subject} is DDL or was logged in statement format, so the binary log lacks the old rows`,
    table === null ? [] : [table],
  );
}

/** For a statement within the range. */
export function selectedStatementRefusal(
  statement: Statement,
  gtid: string,
  { tables }: Filters,
): UndoRefusal | null {
  const isSelected = tables.length === 0
    ? changesData(statement)
    : tables.some((table) => typeof effectOn(statement, table) === "string");
  return isSelected ? statementRefusal(statement, gtid) : null;
}

/** For a transaction with selected rows. */
export function transactionRefusal(
  { isXa, rollsBack, statement }: Outline,
  gtid: string,
): UndoRefusal | null {
  if (isXa) return new UndoRefusal("xa", `${gtid} is part of an XA transaction`);
  if (!rollsBack) return statement && statementRefusal(statement, gtid);
  return new UndoRefusal("statement", `the binary log also has changes that ${gtid} rolled back`);
}

export function laterRefusal(
  effect: "rows" | "ddl",
  gtid: string,
  table: TableName,
  isUndecodable = false,
): UndoRefusal {
  const verb = isUndecodable
    ? "is in a character set that xenon cannot decode, and may have changed"
    : "has changed";
  const changed = `the later transaction ${gtid} ${verb} ${tableLabel(table)}`;
  return effect === "ddl"
    ? new UndoRefusal("ddl", `${changed} with DDL`, [table])
    : new UndoRefusal("laterStatement", `${changed} in statement format, which names no rows`, [
      table,
    ]);
}

export function droppedCascade(
  statement: Statement,
  gtid: string,
  log: TableLog,
): UndoRefusal | null {
  const mayHaveCascaded = log.hidesCascades &&
    (log.verbs.has("DELETE") || log.table.uniqueKeys.some((key) => updatesAny(log, key.columns)));
  if (!mayHaveCascaded || !dropsForeignKey(statement)) return null;
  return new UndoRefusal(
    "cascade",
    `the later transaction ${gtid} has dropped a constraint that may have cascaded`,
  );
}

/** The tables in which the selection may have changed rows that the binary log lacks. */
export function hiddenCascades(log: TableLog): readonly TableName[] {
  if (!log.hidesCascades) return [];
  return log.table.children.filter(({ actions, columns }) =>
    /ON DELETE (CASCADE|SET)/.test(actions) && log.verbs.has("DELETE") ||
    /ON UPDATE (CASCADE|SET)/.test(actions) && updatesAny(log, columns)
  ).map(({ other }) => other);
}

/** For the later DDL that has kept the rows. */
export function alterationRefusal(log: TableLog): UndoRefusal | null {
  const [problem] = alterationProblems(log);
  return problem === undefined
    ? null
    : new UndoRefusal("ddl", `${tableLabel(log.table)} ${problem}`, [log.table]);
}

/** The decoder of a review accepts larger types, so it cannot show that a type has stayed the same. */
export function redefinitionRefusal({ table, steps }: TableLog): UndoRefusal | null {
  if (!steps.some(({ action }) => action === "redefine")) return null;
  return new UndoRefusal("ddl", `a column of ${tableLabel(table)} may have had another type`, [
    table,
  ]);
}

function* alterationProblems(log: TableLog): Generator<string> {
  const { table, steps, verbs, layouts } = log;
  if (log.hasOtherColumns) yield "has other columns or types than in the binary log";
  if (
    table.key.name !== "`PRIMARY`" && steps.some(({ action }) => /unique|redefine/.test(action))
  ) {
    yield "has no primary key, and its unique key may be newer than the rows";
  }
  for (const step of steps) {
    if (step.action === "unique" || step.action === "add") continue;
    const at = table.columns.findIndex(({ label }) => listsColumn([step.column], label));
    const column = table.columns[at];
    if (column === undefined) yield `no longer has the column ${step.column}`;
    else if (isAdded(log, column) && verbs.has("DELETE")) {
      yield `has the new column ${column.label}, whose first default the deleted rows would need`;
    } else if (step.action === "redefine") {
      const logged = [...layouts].filter(({ positions }) => positions.includes(at));
      const isSame = logged.every(({ map, positions }) =>
        hasLoggedMeaning(map, positions.indexOf(at), column)
      );
      if (!isSame || logged.length > 1) {
        yield `may have had another type in the column ${column.label}`;
      }
    }
  }
  if (needsAddedForeignKey(log)) yield "has a foreign key on a column that is newer than the rows";
}

/** Whether a selected change was logged without this column. */
function isAdded({ table, layouts }: TableLog, column: Column): boolean {
  const at = table.columns.indexOf(column);
  return layouts.values().some(({ positions }) => !positions.includes(at));
}

/** Whether the undo would have to check a foreign key whose values the binary log lacks. */
function needsAddedForeignKey(log: TableLog): boolean {
  const { table, verbs } = log;
  const isNew = (column: Column) => isAdded(log, column);
  const withNewColumn = (keys: readonly Reference[]) =>
    keys.map(({ columns }) => columns).filter((columns) => columns.some(isNew));
  const mayBeUpdated = (columns: readonly Column[]) =>
    updatesAny(log, columns) || columns.some(({ isGenerated }) => isGenerated);
  const mayNeedParent = (columns: readonly Column[]) => {
    const staysNull = columns.some((column) => isNew(column) && column.fallback === "null");
    const mayBeReplaced = verbs.has("INSERT") && !columns.every(isNew);
    return mayBeUpdated(columns) || verbs.has("DELETE") && (!staysNull || mayBeReplaced);
  };
  return withNewColumn(table.parents).some(mayNeedParent) ||
    withNewColumn(table.children).some((columns) => mayBeUpdated(columns) || verbs.has("INSERT"));
}

/** For writes that would fire a trigger, or need a large transaction. */
export function* writeRefusals(
  tables: readonly ChangedTable[],
  order: Order,
  states: States,
): Generator<UndoRefusal> {
  if (order.largestGroup > groupRowsMax) {
    yield new UndoRefusal(
      "size",
      `${order.largestGroup} rows depend on each other, and a batch has at most ${groupRowsMax}`,
    );
  }
  for (const table of tables) {
    const fires = (event: string, change: number) => {
      const kind = kindOf(table, change);
      if (kind !== "updated") return event === (kind === "inserted" ? "DELETE" : "INSERT");
      return order.vacates.at(change) === 1 ? event !== "UPDATE" : event === "UPDATE";
    };
    for (const { name, event } of table.triggers) {
      if (!changesOf(table).some((one) => states.of(one) === "pending" && fires(event, one))) {
        continue;
      }
      const trigger = `the ${event} trigger ${tableLabel({ schema: table.schema, name })}`;
      yield new UndoRefusal("trigger", `the undo would fire ${trigger} of ${tableLabel(table)}`, [
        table,
      ]);
    }
  }
}
