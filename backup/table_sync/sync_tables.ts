/**
 * Makes the MyISAM, MERGE, ARCHIVE and CSV tables of a replica equal to those of its source, while both
 * are in use. Each key range is copied at another GTID set, and the replica's applier keeps it current
 * from then on. That applier must skip the changes of missing rows, so the work ends only with a pass in
 * which all tables were equal.
 */
import { pause, stopwatch } from "../../lib/real_clock.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import {
  type EngineTable,
  listFileTables,
  quoteTable,
  type TableName,
} from "../../mysql/facts/engines.ts";
import { type KeyRange, nextRowCount, wholeTable } from "../../mysql/verify/checksum_sql.ts";
import { isPerServer, storesRows, type Table, tableLabel } from "../../mysql/verify/table.ts";
import { isTableChanged } from "../../mysql/verify/table_reader.ts";
import {
  catchUp,
  copyRange,
  hasEqualCount,
  isEqual,
  OtherDefinition,
  type Servers,
  TableChanged,
} from "./ranges.ts";
import {
  emptyTable,
  needsCreation,
  readCreation,
  readDefinition,
  withoutCounter,
  type WritableTarget,
} from "./target.ts";

export interface Sync extends Servers<WritableTarget> {
  /** The tables have no rows yet, so the first pass copies them without a comparison. */
  readonly isEmpty: boolean;
  /** The target's tables that must be equal. */
  readonly list: () => Promise<readonly EngineTable[]>;
}

const passesMax = 8;
/** A rename can hide a table from a pass. But an application may also keep creating and dropping tables. */
const passesForDdl = 3;
/** ER_FILE_NOT_FOUND. */
const fileNotFound = 1017;
const firstRows = 256;
const rangeLength = 8 * 2 ** 20;
const comparisonMs = 100;

/** Returns the names of the tables that were changed. Throws if one does not become equal. */
export async function syncTables(sync: Sync): Promise<readonly string[]> {
  const all = new Set<string>();
  let tables = await sync.list();
  // The applier could not open them.
  for (const table of sync.isEmpty ? tables.filter(needsCreation) : []) {
    const creation = await unlessChanged(readCreation(await sync.source.reader(), table));
    if (creation !== null) await emptyTable(sync.target, table, creation);
  }
  for (let pass = 1;; pass++) {
    const changed: string[] = [];
    let sawDdl = false;
    for (const table of tables) {
      const result = await unlessChanged(syncTable(sync, table, sync.isEmpty && pass === 1));
      if (result === null) sawDdl = true;
      else if (result) changed.push(tableLabel(table));
    }
    for (const name of changed) all.add(name);
    await catchUp(sync);
    const known = new Set(tables.map(quoteTable));
    tables = await sync.list();
    sawDdl ||= tables.some((table) => !known.has(quoteTable(table)));
    if (changed.length === 0 && !(sawDdl && pass <= passesForDdl)) return [...all];
    if (pass === passesMax) {
      throw new Error(`${changed[0]} still differs from the source after ${pass} copies`);
    }
  }
}

/** A table that differs, or null. Changes nothing. */
export async function findDifference(servers: Servers): Promise<TableName | null> {
  for (const name of await listFileTables(await servers.source.reader())) {
    const differs = async () => {
      const table = await describe(servers, name);
      if (!storesRows(table) || isPerServer(table)) return false;
      for await (const { range } of rangesOf(servers, table)) {
        // Once more, because nothing repeats a pass here.
        if (!await isEqual(servers, table, range) && !await isEqual(servers, table, range)) {
          return true;
        }
      }
      return false;
    };
    try {
      if (await unlessChanged(differs())) return name;
    } catch (error) {
      if (error instanceof OtherDefinition) return name;
      throw error;
    }
  }
  return null;
}

function unlessChanged<T>(work: Promise<T>): Promise<T | null> {
  return work.catch((error) => {
    if (error instanceof TableChanged || isTableChanged(error)) return null;
    throw error;
  });
}

/** Only MyISAM and InnoDB can delete a range of keys. */
async function describe({ source }: Servers, name: TableName): Promise<Table> {
  const table = await (await source.reader()).describe(name);
  if (table === null) throw new TableChanged();
  return /^(MyISAM|InnoDB)$/.test(table.engine) ? table : { ...table, index: "", key: [] };
}

/** True if it has changed the table. */
async function syncTable(sync: Sync, name: TableName, isEmpty: boolean): Promise<boolean> {
  const table = await describe(sync, name);
  if (!storesRows(table)) return await syncMergeTable(sync, table);
  if (!sync.isEmpty && isPerServer(table)) return false;
  let changed = false;
  let count = 0;
  for await (const next of rangesOf(sync, table)) {
    const { range } = next;
    count++;
    sync.progress(`${isEmpty ? "Copying" : "Comparing"} ${tableLabel(table)}`);
    if (!isEmpty && await isEqual(sync, table, range)) continue;
    const empties = range.after === null && (isEmpty || range.through === null);
    next.length = await copyRange(sync, table, { range, empties });
    changed = true;
  }
  return changed || count > 1 && table.engine === "MyISAM" && !await hasEqualCount(sync, table);
}

/** Sizes each range by the previous one: by its duration, or by the `length` that the caller has set. */
async function* rangesOf(servers: Servers, table: Table) {
  let rows = firstRows;
  for (let rest: KeyRange | null = wholeTable; rest !== null;) {
    const range: KeyRange = await (await servers.source.reader()).firstRows(table, rest, rows);
    const current = { range, length: 0 };
    const elapsed = stopwatch();
    yield current;
    const tookMs = elapsed();
    rest = range.through && { after: range.through, through: null };
    rows = current.length > 0
      ? nextRowCount(rows, current.length, rangeLength)
      : Math.max(firstRows, nextRowCount(rows, tookMs, comparisonMs));
    // The table is not locked while a copied range is written. After a comparison, its writers get a turn.
    if (rest !== null && current.length === 0) await pause(Math.min(tookMs, comparisonMs));
  }
}

/** The list of its tables is in a file. */
async function syncMergeTable(sync: Sync, table: Table): Promise<boolean> {
  const { source, target } = sync;
  await catchUp(sync);
  const wanted = await readCreation(await source.reader(), table);
  const own = await readDefinition(target.reader, table).catch((error) => {
    if (error instanceof DatabaseError && error.errno === fileNotFound) return "";
    throw error;
  });
  if (withoutCounter(wanted.definition) === withoutCounter(own)) return false;
  await using _paused = await target.pauseApplier();
  await emptyTable(target, table, wanted);
  return true;
}
