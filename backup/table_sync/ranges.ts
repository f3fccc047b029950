/**
 * Compares or copies one key range of a table that has no snapshots. The source locks the table until the
 * target has executed all its transactions, so both should then have the same rows.
 */
import { endOf, pause, stopwatch } from "../../lib/real_clock.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import { text } from "../../mysql/sql/rows.ts";
import { deleteStatement, type KeyRange, rowsQuery } from "../../mysql/verify/checksum_sql.ts";
import { type Table, tableLabel } from "../../mysql/verify/table.ts";
import { prepareInsert, readLiterals } from "../table_import/rows.ts";
import type { Source, TableLock } from "./source.ts";
import {
  type ComparedTarget,
  emptyTable,
  readCreation,
  type WritableTarget,
  writerOf,
} from "./target.ts";

export interface Servers<Target = ComparedTarget> {
  readonly source: Source;
  readonly target: Target;
  readonly signal: AbortSignal;
  /** Says what is being done or waited for. */
  readonly progress: (text: string) => void;
}

/** DDL has changed the table since it was described. */
export class TableChanged extends Error {}

/** The target lacks the table, or has it with another definition. */
export class OtherDefinition extends Error {}

/** How long the table may stay locked while the target catches up. */
const lagMs = 500;
/** A query has its own lock by then, under which the engine may accept new rows. */
const startedMs = 300;
const attemptsMs = 1_800_000;
const retryMs = 1_000;

/** Waits until the target has what the source has executed now. Returns how long that took. */
export async function catchUp({ source, target, signal, progress }: Servers): Promise<number> {
  const elapsed = stopwatch();
  const { executed } = await (await source.reader()).position();
  while (!await target.catchUp(executed, retryMs)) {
    signal.throwIfAborted();
    progress("Applying the transactions that the source has committed meanwhile");
  }
  return elapsed();
}

/** Repeats `work` with a new lock until it returns a result. */
async function whenLocked<T>(
  servers: Servers,
  table: Table,
  work: (lock: TableLock) => Promise<T | null>,
): Promise<T> {
  const { source, target, signal, progress } = servers;
  let lag = await catchUp(servers);
  for (const elapsed = stopwatch(); elapsed() < attemptsMs; lag = await catchUp(servers)) {
    signal.throwIfAborted();
    if (lag > lagMs / 2) continue;
    {
      await using lock = await source.lock(table);
      const reader = await source.reader();
      if (lock !== null && await target.catchUp((await reader.position()).executed, lagMs)) {
        const now = await reader.describe(table);
        if (now?.definition.layout !== table.definition.layout) throw new TableChanged();
        const result = await work(lock);
        if (result !== null) return result;
      }
    }
    progress(`Waiting for a short read lock on ${tableLabel(table)}, which is in use`);
    await pause(retryMs);
  }
  throw new Error(
    `Cannot read ${tableLabel(table)} consistently: for ${attemptsMs / 60_000} minutes, it was ` +
      "locked by other sessions, or written faster than this host can apply the changes",
  );
}

/** A change that overtakes one of the two queries looks like a difference. */
export function isEqual(servers: Servers, table: Table, range: KeyRange): Promise<boolean> {
  const { source, target: { reader } } = servers;
  return whenLocked(servers, table, async (lock) => {
    const own = await reader.describe(table);
    if (own?.definition.layout !== table.definition.layout) {
      if (!await lock.release()) return null;
      throw new OtherDefinition(
        `${tableLabel(table)} has other columns or keys than on the source`,
      );
    }
    const both = Promise.all(
      [await source.reader(), reader].map((server) => server.checksum(table, range)),
    );
    await endOf(both.catch(() => {}), startedMs);
    const wasLocked = await lock.release();
    const [theirs, ours] = await both;
    return wasLocked ? theirs!.rows === ours!.rows && theirs!.sum === ours!.sum : null;
  });
}

/** Finds the rows that ranges miss, if an update moves a key into a range that was already compared. */
export function hasEqualCount(servers: Servers, table: Table): Promise<boolean> {
  const sql = `SELECT COUNT(*) AS count FROM ${quoteTable(table)}`;
  return whenLocked(servers, table, async (lock) => {
    const readers = [await servers.source.reader(), servers.target.reader];
    const [theirs, ours] = await Promise.all(readers.map((server) => server.query(sql)));
    return await lock.release() ? theirs![0]?.count === ours![0]?.count : null;
  });
}

/** Returns the length of the copied values. With `empties`, all other rows of the target are deleted too. */
export async function copyRange(
  servers: Servers<WritableTarget>,
  table: Table,
  { range, empties }: { readonly range: KeyRange; readonly empties: boolean },
): Promise<number> {
  const { source, target, signal } = servers;
  const columns = await writtenColumns(source, table);
  return await whenLocked(servers, table, async (lock) => {
    await using _paused = await target.pauseApplier();
    const reader = await source.reader();
    const creation = empties ? await readCreation(reader, table) : null;
    using reading = new DisposableStack();
    let wasLocked = false;
    const read = async (values: string) => {
      const rows = reading.use(await source.startReading(rowsQuery(table, range, values)));
      wasLocked = await lock.release();
      return rows;
    };
    const options = { source: reader, primary: target.reader, jsonAsText: false, read };
    const batches = readLiterals(options, table, columns);
    let next = await batches.next();
    if (!wasLocked) return null;
    if (creation !== null) await emptyTable(target, table, creation);
    const write = await writerOf(target, table);
    if (!empties) {
      await write(async () => void await target.reader.scan(table, deleteStatement(table, range)));
    }
    const computes = columns.length < table.columns.length;
    const into = { staging: table, computes, replaces: true };
    await using inserter = await prepareInsert(target.reader, into, columns);
    let length = 0;
    for (; !next.done; next = await batches.next()) {
      signal.throwIfAborted();
      const values = next.value.join();
      length += values.length;
      await write(() => inserter.insert(values));
    }
    return length;
  });
}

/** With quoted names. */
async function writtenColumns(source: Source, table: Table) {
  const rows = await (await source.reader()).query(`SHOW COLUMNS FROM ${quoteTable(table)}`);
  const generated = rows.filter((row) => text(row, "Extra", "").includes("STORED GENERATED"))
    .map((row) => text(row, "Field"));
  return table.columns.filter(({ name }) => !generated.includes(name))
    .map((column) => ({ ...column, name: quoteIdentifier(column.name) }));
}
