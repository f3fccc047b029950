/** Writes the statements of an undo to a file, also if the undo itself would be refused. */
import { Buffer } from "node:buffer";
import { writeAllSync } from "../../lib/files.ts";
import { plural } from "../../lib/text.ts";
import { type ChangedTable, changesOf, kindOf, sizeOf, tableOf } from "./changes.ts";
import { NumberList } from "./number_list.ts";
import type { Changes } from "./plan.ts";
import { Preparation, type UndoOptions } from "./preparation.ts";
import { countChanges, imagesQuery, type TableCounts, writeConflicts } from "./report.ts";
import {
  type Caveat,
  caveatOf,
  reversal,
  scriptEnd,
  scriptStart,
  selectValue,
} from "./review_sql.ts";
import type { Extent } from "./scan.ts";
import { isConflict } from "./states.ts";
import { createPrivateFile } from "./work_files.ts";

export interface Review extends Extent {
  readonly tables: readonly TableCounts[];
  readonly statements: number;
  readonly caveats: readonly Caveat[];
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
    findKeyConflicts(changes);
    const tables = countChanges(changes);
    const conflicts = tables.reduce((sum, table) => sum + table.conflicts, 0);
    const caveats = [
      ...preparation.refusals.values().map(caveatOf),
      ...ownCaveats(changes, conflicts),
    ];
    if (conflicts > 0) await writeConflicts(changes, files.conflicts);
    options.progress("Writing the statements");
    using file = createPrivateFile(files.sql);
    const write = (text: string) => writeAllSync(file, Buffer.from(text));
    const needsUtc = changes.tables.some(({ columns }) =>
      columns.some(({ type }) => type.startsWith("timestamp"))
    );
    write(scriptStart(extent.gtid, caveats, needsUtc));
    let statements = 0;
    for await (const sql of reversals(changes)) {
      write(sql);
      statements++;
    }
    write(scriptEnd(statements));
    await file.sync();
    return { ...extent, tables, statements, caveats };
  });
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

/** The other changes that must restore a parent of this row. */
function parentsOf({ dependencies, states }: Changes, child: number): readonly number[] {
  return dependencies.needsOf(child).filter(({ obstacle }) => obstacle === "parent")
    .map(({ change }) => change)
    .filter((parent) => parent !== child && states.of(parent) !== "alreadyRestored").toArray();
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

async function* reversals(changes: Changes): AsyncGenerator<string> {
  const isParent = new NumberList(changes.pages);
  for (const change of changes.order.changes) {
    for (const parent of parentsOf(changes, change)) isParent.set(parent, 1);
  }
  for (const list of pendingLists(changes)) {
    const table = tableOf(changes.tables, list[0]!);
    const columns = table.columns.filter(({ isVirtual }) => !isVirtual);
    const selected = ["o", "n"].flatMap((alias) => columns.map((one) => selectValue(one, alias)));
    for await (
      const [number, ...row] of changes.decoder.connection.streamBytes(
        imagesQuery(table, list, selected),
      )
    ) {
      const change = Number(number);
      const kind = kindOf(table, change);
      const values = (start: number) =>
        new Map(columns.map((one, at) => [one, row[start + at] ?? null]));
      const old = kind === "inserted" ? null : values(0);
      const sql = reversal(
        table.log.table,
        old,
        kind === "deleted" ? null : values(columns.length),
        { own: isParent.at(change) === 1 ? change : null, parents: parentsOf(changes, change) },
      );
      if (sql !== null) yield sql;
    }
  }
}

/** Each list has changes of one table. */
function* pendingLists({ tables, order, states }: Changes): Generator<readonly number[]> {
  const list: number[] = [];
  for (const change of order.changes) {
    const table = tableOf(tables, change);
    if (states.of(change) !== "pending" || isTooLarge(table, change)) continue;
    if (list.length === listChangesMax || table !== tableOf(tables, list[0] ?? change)) {
      yield list.splice(0);
    }
    list.push(change);
  }
  if (list.length > 0) yield list;
}
