/** Repairs this replica's tables outside InnoDB from the primary, while it keeps replicating. */
import { addAbortListener } from "node:events";
import { Source } from "../../../../backup/table_sync/source.ts";
import { findDifference, syncTables } from "../../../../backup/table_sync/sync_tables.ts";
import {
  emptyTable,
  readCreation,
  type WritableTarget,
} from "../../../../backup/table_sync/target.ts";
import { preparePrimary, prepareSource } from "../../../../backup/table_import/session.ts";
import { plural } from "../../../../lib/text.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import { keepOutOfDigests } from "../../../../mysql/client/session_settings.ts";
import { loginMsMax } from "../../../../mysql/client/slow_logins.ts";
import {
  dictionaryScanMs,
  type EngineTable,
  listFileTables,
  quoteTable,
  type TableName,
} from "../../../../mysql/facts/engines.ts";
import type { TableRepair } from "../../../../mysql/operations/table_repair.ts";
import { setLogBin } from "../../../../mysql/sql/binary_logging.ts";
import { dialectOf } from "../../../../mysql/sql/dialect.ts";
import { quoteString } from "../../../../mysql/sql/quote.ts";
import { integer, text } from "../../../../mysql/sql/rows.ts";
import { storesRows, tableLabel } from "../../../../mysql/verify/table.ts";
import { isTableChanged, TableReader } from "../../../../mysql/verify/table_reader.ts";
import type { TableCheck } from "../../../schemas/verify.ts";
import type { AgentContext } from "../../context.ts";

export interface Repair {
  readonly context: AgentContext;
  readonly server: TableRepair;
  readonly pauseApplier: () => Promise<AsyncDisposable>;
  /** The ID of the member that this one is compared with. */
  readonly other: string;
  /** Logs in to that member. */
  readonly connect: () => Promise<Connection>;
  /** Stores the state before the change that it describes. */
  readonly record: (state: TableCheck) => Promise<void>;
  readonly progress: (text: string) => void;
  readonly signal: AbortSignal;
}

/** A table that differs, or null. "unreadable" if one is damaged, or has stopped the applier. */
export type Difference = TableName | "unreadable" | null;

interface Session {
  readonly source?: Source;
  isWriting?: boolean;
}

type Write = WritableTarget["write"];

class ApplierStopped extends Error {
  constructor() {
    super("the applier has stopped");
  }
}

/** The errors of a table whose files are missing, truncated or marked as crashed. */
const unreadableErrors = [29, 126, 127, 130, 134, 144, 145, 1017, 1030, 1034, 1194, 1195, 1877];
const lockFailuresMax = 3;
/** Its indexes are rebuilt within seconds. */
const smallBytes = 16 * 2 ** 20;

/** Returns the names of the tables that it has changed. */
export async function repairTables(repair: Repair): Promise<readonly string[]> {
  await using resources = new AsyncDisposableStack();
  const source = resources.use(new Source(repair.connect));
  // An end between two statements of a write could leave the table without its triggers.
  const session = { source, isWriting: false };
  const reader = await openReader(() => connectLocally(repair.context), repair, resources, session);
  await reader.query(setLogBin(false));
  await preparePrimary(reader);
  const replica = new RepairedReplica(repair, reader, session);
  const tables = await replica.list();
  const damaged = await findDamaged(repair, { reader, tables }, (work) => replica.writeIndex(work));
  for (const table of damaged) await replica.empty(table);
  const list = () => replica.list();
  return await syncTables({ ...repair, source, target: replica, list, isEmpty: false });
}

/** Compares this server with the other one. Changes nothing. */
export async function compareTables(
  repair: Repair,
  primary: "this" | "other",
): Promise<Difference> {
  await using resources = new AsyncDisposableStack();
  const local = () => connectLocally(repair.context);
  const source = resources.use(new Source(primary === "this" ? local : repair.connect));
  const reader = await openReader(primary === "this" ? repair.connect : local, repair, resources, {
    source,
  });
  const catchUp = async (gtids: string, waitMs: number) => {
    if (await reader.hasExecuted(gtids, waitMs)) return true;
    if (await applierFailure(reader) === null) return false;
    throw new ApplierStopped();
  };
  return await findDifference({ ...repair, source, target: { reader, catchUp } }).catch(unreadable);
}

/** Checks the files of this server's tables. That blocks writes, so a primary checks only small ones. */
export async function findDamage(repair: Repair, role: "primary" | "replica"): Promise<Difference> {
  await using resources = new AsyncDisposableStack();
  const reader = await openReader(() => connectLocally(repair.context), repair, resources, {});
  const write: Write = role === "primary"
    ? (work) => work()
    : (work) => repair.server.write(work, () => reader.connection.destroy());
  const tables: EngineTable[] = [];
  for (const table of await listFileTables(reader)) {
    if (role === "replica" || await isSmall(reader, table)) tables.push(table);
  }
  return await findDamaged(repair, { reader, tables }, write)
    .then(([first = null]) => first, unreadable);
}

function unreadable(error: unknown): "unreadable" {
  const isDamaged = error instanceof DatabaseError && unreadableErrors.includes(error.errno);
  if (isDamaged || error instanceof ApplierStopped) return "unreadable";
  throw error;
}

/** "6 rows on a:8801, 7 rows on b:8801", for this server and the others. */
export async function countRows(table: TableName, repairs: readonly Repair[]): Promise<string> {
  const { context } = repairs[0]!;
  const own = { other: context.self, connect: () => connectLocally(context) };
  const counts = [own, ...repairs].map(async ({ other, connect }) => {
    await using connection = await connect();
    const sql = `SELECT COUNT(*) AS count FROM ${quoteTable(table)}`;
    const rows = await connection.query(sql, { deadlineMs: dictionaryScanMs })
      .then(([row = {}]) => plural(integer(row, "count"), "row"), unreadable);
    return `${rows} on ${other}`;
  });
  return (await Promise.all(counts)).join(", ");
}

function connectLocally({ endpoint }: AgentContext): Promise<Connection> {
  return Connection.connect({ ...endpoint, connectMs: loginMsMax, programName: "xenon-verify" });
}

async function openReader(
  connect: () => Promise<Connection>,
  { signal }: Repair,
  resources: AsyncDisposableStack,
  session: Session,
): Promise<TableReader> {
  const connection = resources.use(await connect());
  const close = () => {
    if (!session.isWriting) connection.destroy();
    session.source?.close();
  };
  signal.throwIfAborted();
  resources.use(addAbortListener(signal, close));
  const reader = await TableReader.open(connection);
  await prepareSource(reader);
  await keepOutOfDigests((sql) => reader.query(sql));
  return reader;
}

/** The applier is paused, because its workers would deadlock with the locks of the checks. */
async function findDamaged(
  { pauseApplier, progress }: Repair,
  { reader, tables }: { readonly reader: TableReader; readonly tables: readonly EngineTable[] },
  write: Write,
): Promise<readonly EngineTable[]> {
  await using _paused = await pauseApplier();
  const damaged: EngineTable[] = [];
  for (const table of tables) {
    progress(`Checking ${tableLabel(table)}`);
    if (await isDamaged(reader, table, write)) damaged.push(table);
  }
  return damaged;
}

/**
 * Also finds a damaged index, which no comparison of rows would. No check finds an outdated FULLTEXT
 * index, so a small one is rebuilt, and a large one counts as damaged unless its table was closed.
 */
async function isDamaged(reader: TableReader, table: EngineTable, write: Write): Promise<boolean> {
  if (!storesRows(table)) return false;
  const run = async (sql: string) => {
    const rows = await reader.query(sql, 24 * dictionaryScanMs);
    const messages = rows.map((row) => text(row, "Msg_text", "")).join();
    if (/Lock wait timeout|Deadlock|interrupted/.test(messages)) {
      throw new Error(`Cannot check ${tableLabel(table)}, because it is in use`);
    }
    return { messages, isSound: rows.at(-1)?.Msg_text === "OK" };
  };
  // Only the slow check finds a key with an outdated value. FAST skips a table that was closed.
  const check = `CHECK TABLE ${quoteTable(table)}`;
  const first = await run(`${check} FAST EXTENDED`);
  const { messages, isSound } = first.messages.includes("up to date") ? await run(check) : first;
  if (!isSound) return !messages.includes("doesn't exist");
  const indexes = await reader.query(`SHOW INDEX FROM ${quoteTable(table)}`);
  if (!indexes.some((row) => row.Index_type === "FULLTEXT")) return false;
  if (!await isSmall(reader, table)) return messages.includes("closed the table properly");
  let isRebuilt = false;
  const rebuild = `REPAIR NO_WRITE_TO_BINLOG TABLE ${quoteTable(table)} QUICK`;
  await write(async () => void (isRebuilt = (await run(rebuild)).isSound));
  return !isRebuilt;
}

/** The session must not use cached statistics. */
async function isSmall(reader: TableReader, { schema, name }: EngineTable): Promise<boolean> {
  const [row = {}] = await reader.query(
    "SELECT IFNULL(DATA_LENGTH, 0) AS bytes FROM information_schema.TABLES " +
      `WHERE TABLE_SCHEMA = ${quoteString(schema)} AND TABLE_NAME = ${quoteString(name)}`,
  );
  return Number(row.bytes ?? 0) <= smallBytes;
}

/** Null while the applier runs. The messages may quote rows. */
async function applierFailure(reader: TableReader): Promise<string | null> {
  const dialect = dialectOf(reader.version);
  const [status = {}] = await reader.query(dialect.showReplicaStatus);
  const error = text(status, "Last_SQL_Error", "");
  if (error === "" || text(status, dialect.column("Replica_SQL_Running")) !== "No") return null;
  const workers = await reader.query(
    "SELECT LAST_ERROR_MESSAGE AS message " +
      "FROM performance_schema.replication_applier_status_by_worker",
  );
  return [error, ...workers.map((row) => text(row, "message", ""))].join("\n");
}

class RepairedReplica implements WritableTarget {
  readonly reader: TableReader;
  readonly #repair: Repair;
  readonly #session: Required<Session>;
  #tables: readonly EngineTable[] = [];
  #lockFailures = 0;
  /** How often the applier has stopped on each table. */
  readonly #failures = new Map<string, number>();

  constructor(repair: Repair, reader: TableReader, session: Required<Session>) {
    this.reader = reader;
    this.#repair = repair;
    this.#session = session;
  }

  async list(): Promise<readonly EngineTable[]> {
    return this.#tables = await listFileTables(this.reader);
  }

  pauseApplier(): Promise<AsyncDisposable> {
    return this.#repair.pauseApplier();
  }

  async write(work: () => Promise<void>): Promise<void> {
    await this.#repair.record({ differ: true });
    await this.writeIndex(work);
  }

  /** For a change that leaves the rows as they are. */
  async writeIndex(work: () => Promise<void>): Promise<void> {
    const { server, signal } = this.#repair;
    signal.throwIfAborted();
    this.#session.isWriting = true;
    await server.write(work, () => this.reader.connection.destroy())
      .finally(() => this.#session.isWriting = false);
    signal.throwIfAborted();
  }

  async catchUp(gtids: string, waitMs: number): Promise<boolean> {
    if (await this.reader.hasExecuted(gtids, waitMs)) return true;
    const failure = await applierFailure(this.reader);
    if (failure === null) return false;
    // MySQL cannot repeat such a transaction itself, because it has changed these tables in part.
    if (
      /Deadlock found|Lock wait timeout/.test(failure) && this.#lockFailures++ < lockFailuresMax
    ) {
      await this.#skipMissingRows();
      return false;
    }
    const table = this.#tables.find(({ schema, name }) =>
      failure.includes(` on table ${schema}.${name};`)
    );
    const count = (table && this.#failures.get(quoteTable(table))) ?? 0;
    if (table === undefined || count > 1) throw new ApplierStopped();
    this.#failures.set(quoteTable(table), count + 1);
    // An ARCHIVE table cannot replace a row that the primary never had.
    await (count === 0 ? this.#skipMissingRows() : this.empty(table));
    return false;
  }

  async empty(table: EngineTable): Promise<void> {
    const creation = await readCreation(await this.#session.source.reader(), table).catch(
      (error) => {
        // The primary has dropped it, which this replica has yet to apply.
        if (isTableChanged(error)) return { definition: "", triggers: null };
        throw error;
      },
    );
    await this.#skipMissingRows();
    {
      await using _paused = await this.pauseApplier();
      await emptyTable(this, table, creation);
    }
    await this.#skipMissingRows();
  }

  async #skipMissingRows(): Promise<void> {
    await this.#repair.record({ differ: true, skipped: true });
    await this.#repair.server.skipMissingRows();
  }
}
