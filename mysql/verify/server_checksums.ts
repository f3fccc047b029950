/**
 * The checksums of all tables of a running server at one GTID position, for comparison with a
 * server that is restored to that position. No write is blocked.
 */
import { pause, stopwatch } from "../../lib/real_clock.ts";
import type { Connection } from "../client/client.ts";
import { type KeyRange, nextRowCount, wholeTable } from "./checksum_sql.ts";
import type { Checksum } from "./compared_server.ts";
import {
  type Definition,
  sameDefinition,
  storesRows,
  type Table,
  tableLabel,
  type TableName,
} from "./table.ts";
import { isTableChanged, TableReader } from "./table_reader.ts";

export interface ServerChecksums {
  /** Exactly the transactions that the checksums include. */
  readonly executed: string;
  readonly tables: readonly (TableName & Checksum & { readonly definition: Definition })[];
  /** Tables whose state at that position is unknown: changed by DDL, or not in the snapshot. */
  readonly skipped: readonly TableName[];
}

/** How long to look for a moment between two transactions. */
const positionMs = 30_000;
/** DDL on a table waits for one query at most. */
const queryTargetMs = 200;

/**
 * Reads all tables in one snapshot, on a connection that the caller closes afterwards. Returns null
 * if the server was never between two transactions, so that the snapshot's position is unknown.
 */
export async function recordChecksums(
  connection: Connection,
  signal: AbortSignal,
): Promise<ServerChecksums | null> {
  const reader = await TableReader.open(connection);
  // Definitions are not part of a snapshot, so they are read before and after it.
  const described: Table[] = [];
  for (const name of await reader.tables()) {
    signal.throwIfAborted();
    const table = await reader.describe(name);
    if (table !== null && storesRows(table)) described.push(table);
  }
  const executed = await startExactSnapshot(reader, signal);
  if (executed === null) return null;
  const [tables, skipped]: [ServerChecksums["tables"][number][], TableName[]] = [[], []];
  for (const table of described) {
    const { schema, name, definition, engine } = table;
    // A restart empties a MEMORY table, so no backup has its rows.
    const inSnapshot = async () =>
      engine === "InnoDB" || (engine !== "MEMORY" && await isAt(reader, executed));
    const checksum = await inSnapshot() ? await tableChecksum(reader, table, signal) : null;
    if (checksum === null || !await inSnapshot()) skipped.push({ schema, name });
    else tables.push({ schema, name, definition, ...checksum });
  }
  await reader.query("ROLLBACK");
  return { executed, tables, skipped };
}

/** One line for each recorded table that differs on this server, which must not be written to. */
export async function compareChecksums(
  connection: Connection,
  recorded: ServerChecksums,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const reader = await TableReader.open(connection);
  await reader.startSnapshot();
  const lines: string[] = [];
  for (const expected of recorded.tables) {
    const table = await reader.describe(expected);
    const found = table && await tableChecksum(reader, table, signal);
    const label = tableLabel(expected);
    if (table === null || found === null) lines.push(`${label} is missing`);
    else if (!sameDefinition(table.definition, expected.definition)) {
      lines.push(`${label} has a different definition`);
    } else if (found.rows !== expected.rows) {
      lines.push(`${label} has a row count of ${found.rows} instead of ${expected.rows}`);
    } else if (found.sum !== expected.sum) lines.push(`${label} has different values`);
  }
  await reader.query("ROLLBACK");
  return lines;
}

/** MySQL does not report a snapshot's position. It is known if nothing committed around its start. */
async function startExactSnapshot(reader: TableReader, signal: AbortSignal) {
  for (const elapsed = stopwatch(); elapsed() < positionMs; await pause(1)) {
    signal.throwIfAborted();
    const { executed, owned } = await reader.position();
    if (owned !== "") continue;
    await reader.startSnapshot();
    if (await isAt(reader, executed)) return executed;
  }
  return null;
}

async function isAt(reader: TableReader, gtids: string): Promise<boolean> {
  const { executed, owned } = await reader.position();
  return owned === "" && executed === gtids;
}

/** Null if DDL has changed the table. Rolling back to the savepoint releases the metadata lock. */
async function tableChecksum(reader: TableReader, table: Table, signal: AbortSignal) {
  let [rows, sum, limit] = [0, 0n, 1_000];
  await reader.query("SAVEPOINT unlocked");
  for (let rest: KeyRange | null = wholeTable; rest !== null;) {
    signal.throwIfAborted();
    const elapsed = stopwatch();
    try {
      const range: KeyRange = await reader.firstRows(table, rest, limit);
      const part = await reader.checksum(table, range);
      const now = await reader.describe(table);
      if (now === null || !sameDefinition(now.definition, table.definition)) return null;
      rows += part.rows;
      sum += BigInt(part.sum);
      rest = range.through && { after: range.through, through: null };
    } catch (error) {
      if (isTableChanged(error)) return null;
      throw error;
    } finally {
      await reader.query("ROLLBACK TO unlocked");
    }
    limit = nextRowCount(limit, elapsed(), queryTargetMs);
  }
  return { rows, sum: String(sum) };
}
