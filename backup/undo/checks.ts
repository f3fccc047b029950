/** The checks that precede the first change of an undo. */
import { has } from "../../mysql/capabilities.ts";
import { text } from "../../mysql/sql/rows.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import type { Statement } from "../archive/statements.ts";
import { type ChangedTable, changesOf, kindOf } from "./changes.ts";
import type { History } from "./history.ts";
import { changesTable, dropsForeignKey } from "./logged_sql.ts";
import { markedRanges, type NumberRange } from "./markers.ts";
import type { Order } from "./order.ts";
import { UndoRefusal } from "./refusal.ts";
import type { States } from "./states.ts";
import { type Table, withDescendants } from "./tables.ts";

const groupRowsMax = 50_000;

/** The session of an interrupted run keeps the lock until its last batch is committed or rolled back. */
export async function lockPrimary(primary: TableReader): Promise<void> {
  const [row = {}] = await primary.query(
    "SELECT GET_LOCK('xenon_undo', 5) AS granted, IS_USED_LOCK('xenon_undo') AS id, " +
      "@@GLOBAL.read_only AS closed",
  );
  if (text(row, "closed") !== "0") throw new UndoRefusal("readOnly", "the primary is read-only");
  if (text(row, "granted") === "1") return;
  throw new UndoRefusal("running", `another undo is running in the primary's session ${row.id}`);
}

export function checkVersion({ version }: TableReader): void {
  if (has(version, "expressions in the data dictionary")) return;
  throw new UndoRefusal(
    "version",
    `an undo needs MySQL 8.0.16, and the primary has ${version.text}`,
  );
}

/** Refuses after DDL. Returns the changes that earlier runs have undone. */
export async function checkLaterStatements(
  history: History,
  gtid: string,
  tables: readonly Table[],
): Promise<readonly NumberRange[]> {
  const changedBy = (statement: Statement) => tables.find((one) => changesTable(statement, one));
  const mayHaveCascaded = tables.some(({ hidesCascades, verbs, uniqueKeys }) =>
    hidesCascades &&
    (verbs.has("DELETE") || uniqueKeys.some((key) => key.columns.some((one) => one.isUpdated)))
  );
  const matches = (statement: Statement) =>
    markedRanges(gtid, statement.text).length > 0 || changedBy(statement) !== undefined ||
    mayHaveCascaded && dropsForeignKey(statement);
  const restored: NumberRange[] = [];
  for await (const statement of history.laterStatements(matches)) {
    const table = changedBy(statement);
    const later = `the later transaction ${statement.gtid}`;
    if (table !== undefined) {
      throw new UndoRefusal("ddl", `${later} has changed ${tableLabel(table)} with DDL`);
    }
    if (dropsForeignKey(statement)) {
      throw new UndoRefusal("cascade", `${later} has dropped a constraint that may have cascaded`);
    }
    restored.push(...markedRanges(gtid, statement.text));
  }
  return restored;
}

/** Refuses a table whose changes the binary log does not describe in full. */
export async function checkLogged(primary: TableReader, table: Table): Promise<void> {
  const label = tableLabel(table);
  if (table.columns.length !== table.width) {
    throw new UndoRefusal("ddl", `${label} has other columns than in the binary log`);
  }
  const cascading = table.children.filter(({ actions, columns }) =>
    /ON DELETE (CASCADE|SET)/.test(actions) && table.verbs.has("DELETE") ||
    /ON UPDATE (CASCADE|SET)/.test(actions) && columns.some(({ isUpdated }) => isUpdated)
  ).map(({ other }) => other);
  if (!table.hidesCascades || cascading.length === 0) return;
  throw new UndoRefusal(
    "cascade",
    `a foreign key cascades from ${label} to ${tableLabel(cascading[0]!)}, ` +
      "and the binary log lacks the rows that it changed",
    await withDescendants(primary, cascading),
  );
}

/** Refuses writes that would fire a trigger, or need a large transaction. */
export function checkWrites(tables: readonly ChangedTable[], order: Order, states: States): void {
  if (order.largestGroup > groupRowsMax) {
    throw new UndoRefusal(
      "size",
      `${order.largestGroup} rows depend on each other, and a batch has at most ${groupRowsMax}`,
    );
  }
  for (const table of tables) {
    const fires = (event: string, change: number) => {
      const kind = kindOf(table, change);
      if (kind !== "updated") return event === (kind === "inserted" ? "DELETE" : "INSERT");
      return order.vacates[change] === 1 ? event !== "UPDATE" : event === "UPDATE";
    };
    const fired = table.triggers.find(({ event }) =>
      changesOf(table).some((change) => states.of(change) === "pending" && fires(event, change))
    );
    if (fired === undefined) continue;
    const name = tableLabel({ schema: table.schema, name: fired.name });
    throw new UndoRefusal(
      "trigger",
      `the undo would fire the ${fired.event} trigger ${name} of ${tableLabel(table)}`,
    );
  }
}
