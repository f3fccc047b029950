/** Writes the statements of an undo to a file, also if the undo itself would be refused. */
import { Buffer } from "node:buffer";
import { writeAllSync } from "../../lib/files.ts";
import { plural } from "../../lib/text.ts";
import { text } from "../../mysql/sql/rows.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { writeMs } from "../table_import/session.ts";
import { type ChangedTable, changesOf, kindOf, sizeOf, tableOf } from "./changes.ts";
import { holdBack, settle } from "./findings.ts";
import { NumberList } from "./number_list.ts";
import type { Changes } from "./plan.ts";
import { Preparation, type UndoOptions } from "./preparation.ts";
import type { UndoRefusal } from "./refusal.ts";
import { countChanges, imagesQuery, type TableCounts, writeConflicts } from "./report.ts";
import {
  type Caveat,
  caveatOf,
  changesOnlyIgnored,
  correction,
  obstacleCounts,
  partEnd,
  partStart,
  reversal,
  scriptEnd,
  scriptStart,
  selectValue,
  uncounted,
} from "./review_sql.ts";
import type { Extent } from "./scan.ts";
import { isSameTable } from "./shapes.ts";
import { isConflict } from "./states.ts";
import type { Warning } from "./surroundings.ts";
import { usesTimestamp } from "./tables.ts";
import { neededChanges, triggersFirst } from "./trigger_order.ts";
import { createPrivateFile } from "./work_files.ts";

export interface Review extends Extent {
  readonly tables: readonly TableCounts[];
  readonly statements: number;
  readonly caveats: readonly Caveat[];
  readonly warnings: readonly Warning[];
}

/** The rows that others need, and that are therefore restored before the triggers fire. */
interface EarlyRows {
  readonly has: (change: number) => boolean;
  /** Their tables, if the file fires a trigger of another table, which may change them again. */
  readonly exposed: readonly ChangedTable[];
}

/** A statement must fit the heap and the mysql client. */
const rowMegabytesMax = 4;
const listChangesMax = 1_000;

/** Creates `files.conflicts` only if there are some. */
export async function writeReview(
  options: UndoOptions,
  files: { readonly sql: string; readonly conflicts: string },
): Promise<Review> {
  await using preparation = new Preparation(options, "review");
  return await preparation.reporting(async () => {
    const { extent, ...changes } = await preparation.readChanges();
    options.progress("Looking for conflicts");
    rejectLargeTiedChanges(changes);
    do {
      findKeyConflicts(changes);
      await findObstacles(changes, changes.primary);
    } while (holdBack(changes, { start: 0, end: changes.order.changes.length }));
    const tables = countChanges(changes);
    const conflicts = tables.reduce((sum, table) => sum + table.conflicts, 0);
    const early = findEarlyRows(changes, [...preparation.refusals.values()]);
    const caveats = [
      ...preparation.refusals.values().map(caveatOf),
      ...early.exposed.map(exposureCaveat),
      ...ownCaveats(changes, conflicts),
    ];
    if (conflicts > 0) await writeConflicts(changes, files.conflicts);
    options.progress("Writing the statements");
    using file = createPrivateFile(files.sql);
    const write = (sql: string) => writeAllSync(file, Buffer.from(sql));
    const needsUtc = changes.tables.some(({ columns }) =>
      columns.some(({ type }) => type.startsWith("timestamp"))
    );
    write(scriptStart(extent.gtid, caveats, needsUtc));
    const statements = await writeReversals(changes, early, write);
    for await (const sql of corrections(changes, early)) write(sql);
    write(scriptEnd(extent.gtid, statements));
    await file.sync();
    return { ...extent, tables, statements, caveats, warnings: preparation.warnings() };
  });
}

/** The file leaves them out, and must then leave out the rest of their transactions too. */
function rejectLargeTiedChanges({ tables, order, states }: Changes): void {
  for (const change of order.changes) {
    if (states.of(change) !== "pending" || order.isTied.at(order.parts.at(change)) === 0) continue;
    if (isTooLarge(tableOf(tables, change), change)) states.set(change, "rejected");
  }
}

/** An undo finds these on the primary. A later row with the key of a parent is not that parent. */
function findKeyConflicts(changes: Changes): void {
  const { tables, order, states } = changes;
  for (const change of order.changes) {
    if (states.of(change) !== "pending") continue;
    const { log, records, first } = tableOf(tables, change);
    const state = log.tracker.stateByOldKey(records.at(change - first));
    const lacksParent = parentsOf(changes, change).some((one) => isConflict(states.of(one)));
    states.set(change, state === "pending" && lacksParent ? "parent" : state);
  }
}

/** Finds the rows whose unique value is taken, whose parent is missing, or that have new children. */
async function findObstacles(changes: Changes, primary: TableReader): Promise<void> {
  const hasKeys = ({ uniqueKeys, key, parents, children }: ChangedTable) =>
    uniqueKeys.some((one) => one !== key) || parents.length + children.length > 0;
  const candidates = changes.order.changes.values()
    .filter((change) => hasKeys(tableOf(changes.tables, change)));
  for (const list of pendingLists(changes, candidates)) {
    const table = tableOf(changes.tables, list[0]!);
    const queries = await Array.fromAsync(readValues(changes, list), ({ change, old, latest }) => {
      const counts = obstacleCounts(table, old, latest);
      return `SELECT CONCAT_WS(':', ${change}, ${counts}) AS counts`;
    });
    const rows = await primary.query(queries.join(" UNION ALL "), writeMs);
    const findings = rows.map((row) => {
      const [change = 0, duplicate = 0, parent = 0, children = 0] = text(row, "counts").split(":")
        .map(Number);
      const obstacles = { duplicate, parent, children };
      return [change, { kind: kindOf(table, change), state: "pending", obstacles }] as const;
    });
    settle(changes, new Map(findings));
  }
}

/** The other changes that must restore a parent of this row. */
function parentsOf({ dependencies, states }: Changes, child: number): readonly number[] {
  return dependencies.needsOf(child).filter(({ obstacle }) => obstacle === "parent")
    .map(({ change }) => change)
    .filter((parent) => parent !== child && states.of(parent) !== "alreadyRestored").toArray();
}

function findEarlyRows(changes: Changes, refusals: readonly UndoRefusal[]): EarlyRows {
  const isNeeded = neededChanges(changes);
  const has = (change: number) => isNeeded.at(change) === 1;
  const firing = refusals.filter(({ reason }) => reason === "trigger").flatMap((one) => one.tables);
  const exposed = changes.tables.filter((table) =>
    firing.some((other) => !isSameTable(other, table)) &&
    changesOf(table).some((change) =>
      has(change) && changes.states.of(change) === "pending" && kindOf(table, change) !== "inserted"
    )
  );
  return { has, exposed };
}

function exposureCaveat(table: ChangedTable): Caveat {
  return {
    reason: "trigger",
    message:
      `rows of ${tableLabel(table)} that other rows need are restored first, and a trigger ` +
      "may change them again. The file ends by correcting the columns that the selection has " +
      "updated. Check the other columns",
  };
}

function* ownCaveats({ tables, order }: Changes, conflicts: number): Generator<Caveat> {
  if (conflicts > 0) {
    yield {
      reason: "conflicts",
      message: `it leaves out ${plural(conflicts, "row")} with later work`,
    };
  }
  if (tables.some((table) => changesOf(table).some((change) => isTooLarge(table, change)))) {
    yield { reason: "size", message: `it leaves out changes of more than ${rowMegabytesMax} MB` };
  }
  for (const table of tables.filter(({ generated }) => generated.values().some(usesTimestamp))) {
    yield {
      reason: "value",
      message: `a stored generated column of ${tableLabel(table)} uses a TIMESTAMP, and gets ` +
        "another value than it had unless the application's time zone is UTC",
    };
  }
  if (order.largestGroup > 1) {
    yield {
      reason: "order",
      message: "some rows need each other's keys, so their statements may fail or be skipped",
    };
  }
}

function isTooLarge(table: ChangedTable, change: number): boolean {
  return sizeOf(table, change) > rowMegabytesMax * 2 ** 20;
}

/** Returns the number of statements. */
async function writeReversals(changes: Changes, early: EarlyRows, write: (sql: string) => void) {
  let statements = 0;
  let part: number | null = null;
  let required = 0;
  const begin = (next: number | null) => {
    if (next === part) return;
    if (part !== null) write(partEnd(required));
    if (next !== null) write(partStart);
    part = next;
    required = 0;
  };
  for await (const { change, sql, isOptional } of reversals(changes, early)) {
    begin(tiedPartOf(changes, change));
    write(part !== null && isOptional ? uncounted(sql) : sql);
    if (!isOptional) required++;
    statements++;
  }
  begin(null);
  return statements;
}

/** Null with triggers, which change the order, and make the file skip statements on purpose. */
function tiedPartOf({ tables, order }: Changes, change: number): number | null {
  const part = order.parts.at(change);
  const hasTriggers = tables.some(({ triggers }) => triggers.length > 0);
  return order.isTied.at(part) === 1 && !hasTriggers ? part : null;
}

async function* reversals(changes: Changes, early: EarlyRows) {
  const isParent = new NumberList(changes.pages);
  for (const change of changes.order.changes) {
    for (const parent of parentsOf(changes, change)) isParent.set(parent, 1);
  }
  for (const list of pendingLists(changes, triggersFirst(changes, early.has))) {
    const table = tableOf(changes.tables, list[0]!);
    const isExposed = early.exposed.includes(table);
    for await (const { change, old, latest } of readValues(changes, list)) {
      const own = isParent.at(change) === 1 || isExposed && early.has(change) ? change : null;
      const sql = reversal(table.log.table, old, latest, {
        own,
        parents: parentsOf(changes, change),
      });
      if (sql !== null) yield { change, sql, isOptional: changesOnlyIgnored(old, latest) };
    }
  }
}

/** A correction fires triggers too, so the tables that those maintain follow it. */
async function* corrections(changes: Changes, { has, exposed }: EarlyRows): AsyncGenerator<string> {
  if (exposed.length === 0) return;
  const candidates = triggersFirst(changes, () => false)
    .filter((change) => has(change) && exposed.includes(tableOf(changes.tables, change)));
  for (const list of pendingLists(changes, candidates)) {
    const { table, updated } = tableOf(changes.tables, list[0]!).log;
    for await (const { change, old, latest } of readValues(changes, list)) {
      const sql = correction(table, old, latest, { own: change, updated });
      if (sql !== null) yield sql;
    }
  }
}

async function* readValues({ tables, decoder }: Changes, list: readonly number[]) {
  const table = tableOf(tables, list[0]!);
  const columns = table.columns.filter(({ isVirtual }) => !isVirtual);
  const selected = ["o", "n"].flatMap((alias) => columns.map((one) => selectValue(one, alias)));
  const rows = decoder.connection.streamBytes(imagesQuery(table, list, selected));
  for await (const [number, ...row] of rows) {
    const change = Number(number);
    const kind = kindOf(table, change);
    const values = (start: number) =>
      new Map(columns.map((one, at) => [one, row[start + at] ?? null]));
    const old = kind === "inserted" ? null : values(0);
    yield { change, old, latest: kind === "deleted" ? null : values(columns.length) };
  }
}

/** Each list has changes of one table. */
function* pendingLists(
  { tables, states }: Changes,
  changes: Iterable<number>,
): Generator<readonly number[]> {
  const list: number[] = [];
  for (const change of changes) {
    const table = tableOf(tables, change);
    if (states.of(change) !== "pending" || isTooLarge(table, change)) continue;
    if (list.length === listChangesMax || table !== tableOf(tables, list[0] ?? change)) {
      yield list.splice(0);
    }
    list.push(change);
  }
  if (list.length > 0) yield list;
}
