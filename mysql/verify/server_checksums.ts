/**
 * The checksums of all tables of a running server at one GTID position, for comparison with a
 * server that is restored to that position. No write is blocked.
 */
import { pause, stopwatch } from "../../lib/real_clock.ts";
import type { Connection } from "../client/client.ts";
import { keepOutOfDigests } from "../client/session_settings.ts";
import { sendKill } from "../client/kill.ts";
import { type KeyRange, nextRowCount, wholeTable } from "./checksum_sql.ts";
import { type Checksum, tablesPerPage } from "./compared_server.ts";
import {
  type Definition,
  isPerServer,
  sameDefinition,
  storesRows,
  type Table,
  tableLabel,
  type TableName,
} from "./table.ts";
import { isTableChanged, TableReader } from "./table_reader.ts";
import { linesOf } from "../../lib/lines.ts";
import { unlessMissing, writeAll } from "../../lib/files.ts";

export interface ServerChecksums {
  /** Exactly the transactions that the checksums include. */
  readonly executed: string;
  /** A file with one `Recorded` in each line, because there may be any number of tables. */
  readonly path: string;
}

interface Recorded extends TableName {
  readonly definition: Definition;
  /** Null if DDL changed the table, or it is not in the snapshot. */
  readonly checksum: Checksum | null;
}

export interface Comparison {
  readonly compared: number;
  readonly skipped: readonly string[];
  /** One line for each table that differs. */
  readonly differences: readonly string[];
}

/** How long to look for a moment between two transactions. */
const positionMs = 30_000;
/** DDL on a table waits for one query at most. */
const queryTargetMs = 200;
const killMs = 30_000;

/**
 * Reads all tables in one snapshot, which `signal` ends even during a query. Returns null
 * if the server was never between two transactions, so that the snapshot's position is unknown.
 */
export async function recordChecksums(
  connect: () => Promise<Connection>,
  path: string,
  signal: AbortSignal,
): Promise<ServerChecksums | null> {
  await using connection = await connect();
  const reader = await TableReader.open(connection);
  await keepOutOfDigests((sql) => reader.query(sql));
  const kill = async () => {
    await using other = await connect();
    await sendKill(other, { id: connection.id, what: "connection", deadlineMs: killMs });
  };
  let killed = Promise.resolve();
  const onAbort = () => killed = kill().catch(() => connection.destroy());
  signal.addEventListener("abort", onAbort);
  // Definitions are not part of a snapshot, so they are read before and after it.
  const definitions = `${path}.definitions`;
  try {
    await writeRecords(definitions, describeAll(reader, signal));
    const executed = await startExactSnapshot(reader, signal);
    if (executed === null) return null;
    await writeRecords(path, withChecksums(reader, { executed, path: definitions }, signal));
    await reader.query("ROLLBACK");
    return { executed, path };
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    signal.removeEventListener("abort", onAbort);
    await killed;
    await unlessMissing(Deno.remove(definitions));
  }
}

async function* describeAll(reader: TableReader, signal: AbortSignal): AsyncGenerator<Recorded> {
  let after: TableName | null = null;
  do {
    const page = await reader.tables(after, tablesPerPage);
    for (const { schema, name } of page) {
      signal.throwIfAborted();
      const table = await reader.describe({ schema, name });
      if (table !== null && storesRows(table) && !isPerServer(table)) {
        yield { schema, name, definition: table.definition, checksum: null };
      }
    }
    after = page[tablesPerPage - 1] ?? null;
  } while (after !== null);
}

async function* withChecksums(
  reader: TableReader,
  { executed, path }: ServerChecksums,
  signal: AbortSignal,
): AsyncGenerator<Recorded> {
  await reader.query("SAVEPOINT unlocked");
  for await (const line of linesOf(path)) {
    const recorded: Recorded = JSON.parse(line);
    const table = await reader.describe(recorded);
    // A restart empties a MEMORY table, so no backup has its rows.
    const inSnapshot = async () =>
      table?.engine === "InnoDB" || (table?.engine !== "MEMORY" && await isAt(reader, executed));
    const isSame = table !== null && sameDefinition(table.definition, recorded.definition);
    const checksum = isSame && await inSnapshot()
      ? await tableChecksum(reader, table, signal)
      : null;
    if (checksum === null) await reader.query("ROLLBACK TO unlocked");
    yield await inSnapshot() ? { ...recorded, checksum } : recorded;
  }
}

async function writeRecords(path: string, records: AsyncIterable<Recorded>): Promise<void> {
  await unlessMissing(Deno.remove(path));
  using file = await Deno.open(path, { write: true, createNew: true, mode: 0o600 });
  for await (const record of records) {
    await writeAll(file, new TextEncoder().encode(`${JSON.stringify(record)}\n`));
  }
}

/** Compares this server, which must not be written to. `excluded` holds table labels. */
export async function compareChecksums(
  connection: Connection,
  { path, excluded }: ServerChecksums & { readonly excluded?: ReadonlySet<string> },
  signal: AbortSignal,
): Promise<Comparison> {
  const reader = await TableReader.open(connection);
  await reader.startSnapshot();
  await reader.query("SAVEPOINT unlocked");
  const lines: string[] = [];
  const skipped: string[] = [];
  let compared = 0;
  for await (const line of linesOf(path)) {
    const { checksum, ...expected }: Recorded = JSON.parse(line);
    const label = tableLabel(expected);
    if (checksum === null || excluded?.has(label)) {
      skipped.push(label);
      continue;
    }
    compared++;
    const table = await reader.describe(expected);
    const found = table && await tableChecksum(reader, table, signal);
    if (table === null || found === null) lines.push(`${label} is missing`);
    else if (!sameDefinition(table.definition, expected.definition)) {
      lines.push(`${label} has a different definition`);
    } else if (found.rows !== checksum.rows) {
      lines.push(`${label} has a row count of ${found.rows} instead of ${checksum.rows}`);
    } else if (found.sum !== checksum.sum) lines.push(`${label} has different values`);
  }
  await reader.query("ROLLBACK");
  return { compared, skipped, differences: lines };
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
  let rows = 0;
  let sum = 0n;
  let limit = 1_000;
  for (let rest: KeyRange | null = wholeTable; rest !== null;) {
    signal.throwIfAborted();
    const elapsed = stopwatch();
    try {
      const small: Checksum | null = rest === wholeTable ? await reader.smallChecksum(table) : null;
      const range: KeyRange = small ? rest : await reader.firstRows(table, rest, limit);
      const part = small ?? await reader.checksum(table, range);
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
