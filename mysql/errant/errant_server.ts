/**
 * Queries and repairs for errant transactions on the local server. They bypass the change queue.
 */
import { dirname } from "node:path";
import { magic } from "../binary_log/events.ts";
import { readPreviousGtids } from "../binary_log/previous_gtids.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { Sessions } from "../client/sessions.ts";
import { emptyTransaction } from "../sql/empty_transaction.ts";
import { quoteString } from "../sql/quote.ts";
import { type GtidSet, isEmpty, parse, subtract } from "../gtid.ts";
import { type Query, rowsOf, text } from "../sql/rows.ts";
import { StatementRunner } from "../operations/statement_runner.ts";
import { findLocalCommits, type LocalCommits } from "./local_commits.ts";
import { type FoundTransaction, type LogSearch, searchLog } from "./log_search.ts";
import type { LogPosition } from "../facts/facts.ts";
import type { TableName } from "../verify/table.ts";
import { ownedOf } from "../facts/poll.ts";
import type { Statement } from "../plans/plan.ts";
import { listTables, systemSchemas } from "../facts/tables.ts";

export interface ErrantServerParts {
  readonly sessions: Sessions;
  readonly statementMs: () => number;
  /** Aborted by the next fence. */
  readonly unfenced: () => AbortSignal;
}

/** Timeout for one page of binary log events on a busy disk. */
const readMs = 60_000;
/** Timeout for one commit, including its acknowledgement. */
const commitMs = 3_000;
/** Concurrent commits share their syncs and acknowledgements. */
const bulkSessions = 8;
const batchStatements = 300;

export class ErrantServer {
  readonly #parts: ErrantServerParts;

  constructor(parts: ErrantServerParts) {
    this.#parts = parts;
  }

  /** See `affectedTables`. */
  tables(names: readonly string[], all: boolean): Promise<readonly TableName[]> {
    return this.#parts.sessions.withFresh((connection) => {
      const query = (sql: string) => connection.query(sql, { deadlineMs: readMs });
      return affectedTables(query, names, all);
    });
  }

  /**
   * Searches the binary log. Returns MySQL's error message, if any; rejects if the server does not
   * respond.
   */
  search(request: Omit<LogSearch, "ask">): Promise<string | null> {
    return this.#parts.sessions.withFresh(async (connection) => {
      const ask: LogSearch["ask"] = async (sql, limits) =>
        rowsOf(await connection.query(sql, { deadlineMs: readMs, ...limits }));
      try {
        await searchLog({ ...request, ask });
        return null;
      } catch (error) {
        if (error instanceof DatabaseError && error.kind === "sql") return error.message;
        throw error;
      }
    });
  }

  /** See `findLocalCommits`. */
  localCommits(request: Parameters<typeof findLocalCommits>[1]): Promise<LocalCommits> {
    return this.#parts.sessions.withFresh((connection) =>
      findLocalCommits(
        (sql, limits) => connection.query(sql, { deadlineMs: readMs, ...limits }),
        request,
      )
    );
  }

  /**
   * What SET gtid_purged has added beyond `executed`. PURGE BINARY LOGS also adds to gtid_purged,
   * but only GTIDs that are in the Previous_gtids of the current binary log.
   */
  addedToPurged(executed: string): Promise<GtidSet> {
    return this.#parts.sessions.withFresh(async (connection) => {
      const query = (sql: string) => connection.query(sql, { deadlineMs: readMs });
      const [row = {}] = rowsOf(await query("SELECT @@GLOBAL.gtid_purged AS purged"));
      const added = subtract(parse(text(row, "purged")), parse(executed));
      if (isEmpty(added)) return added;
      const current = rowsOf(await query("SHOW BINARY LOGS")).at(-1) ?? {};
      const logged = await readPreviousGtids(query, text(current, "Log_name"));
      return subtract(added, parse(logged ?? ""));
    });
  }

  /** A value that changes with each start of the applier; empty while it is stopped. */
  async applierThreads(channel: string): Promise<string> {
    const [row = {}] = await this.#parts.sessions.diagnose(
      "SELECT MAX(THREAD_ID) AS id FROM performance_schema.replication_applier_status_by_worker " +
        `WHERE CHANNEL_NAME = ${quoteString(channel)}`,
    );
    return text(row, "id", "");
  }

  /**
   * Each transaction's time in ISO format, read from the file; null if that is encrypted or
   * unreadable.
   */
  async times(found: readonly FoundTransaction[]): Promise<readonly (string | null)[]> {
    const base = text(await this.#row("SELECT @@GLOBAL.log_bin_basename AS base"), "base");
    const directory = dirname(base);
    return await Promise.all(
      found.map((position) => eventTime(directory, position).catch(() => null)),
    );
  }

  /** `owned` is read first, so a commit that ends in between is in one of the two. */
  async gtids(): Promise<{ readonly executed: string; readonly owned: string }> {
    const row = await this.#row(
      "SELECT @@GLOBAL.gtid_owned AS owned, @@GLOBAL.gtid_executed AS executed",
    );
    return { executed: text(row, "executed"), owned: ownedOf(text(row, "owned", "")) };
  }

  /**
   * Commits an empty transaction for each GTID, or as many as possible until `stop`. MySQL allows that
   * under super_read_only too.
   */
  async commitEmpty(gtids: GtidSet, stop?: AbortSignal): Promise<void> {
    const { sessions, statementMs, unfenced } = this.#parts;
    const transactions = emptyTransactions(gtids);
    const signal = unfenced();
    const commit = async () => {
      await using runner = new StatementRunner({
        sessions,
        statementMs: statementMs(),
        signal,
        commitTimeout: { kind: "bounded", deadlineMs: commitMs },
        warn: () => {},
      });
      for (const batch of transactions) {
        await runner.run(batch);
        if (stop?.aborted) break;
      }
    };
    await Promise.all(Array.from({ length: stop === undefined ? 1 : bulkSessions }, commit));
  }

  #row(sql: string) {
    const deadlineMs = this.#parts.statementMs();
    return this.#parts.sessions.withFresh(async (connection) =>
      rowsOf(await connection.query(sql, { deadlineMs }))[0] ?? {}
    );
  }
}

/** In batches, because a set may have millions. */
function* emptyTransactions({ sources }: GtidSet): Generator<readonly Statement[]> {
  const batch: Statement[] = [];
  for (const [source, intervals] of sources) {
    for (const { first, last } of intervals) {
      for (let number = first; number <= last; number++) {
        batch.push(...emptyTransaction(source, number, `commit ${source}:${number} as empty`));
        if (batch.length >= batchStatements) yield batch.splice(0);
      }
    }
  }
  yield batch;
}

/** An event begins with its time in seconds. */
async function eventTime(
  directory: string,
  { file, position }: LogPosition,
): Promise<string | null> {
  using log = await Deno.open(`${directory}/${file}`);
  const bytes = new Uint8Array(magic.length);
  await log.read(bytes);
  if (bytes.some((byte, index) => byte !== magic[index])) return null;
  await log.seek(position, Deno.SeekMode.Start);
  if (await log.read(bytes) !== bytes.length) return null;
  return new Date(new DataView(bytes.buffer).getUint32(0, true) * 1_000).toISOString();
}

/**
 * The tables with these names (`schema.table`), or with `all` every user table too. Tables that a foreign key
 * cascades to are included, because the binary log does not show those changes.
 */
async function affectedTables(
  query: Query,
  names: readonly string[],
  all: boolean,
): Promise<readonly TableName[]> {
  const keys = await query(
    "SELECT CONCAT(UNIQUE_CONSTRAINT_SCHEMA, '.', REFERENCED_TABLE_NAME) AS parent, " +
      "CONCAT(CONSTRAINT_SCHEMA, '.', TABLE_NAME) AS child " +
      "FROM information_schema.REFERENTIAL_CONSTRAINTS " +
      "WHERE UPDATE_RULE IN ('CASCADE', 'SET NULL') OR DELETE_RULE IN ('CASCADE', 'SET NULL')",
  );
  // Lower case, as lower_case_table_names may differ from what a statement spelled.
  const wanted = new Set(names.map((name) => name.toLowerCase()));
  for (const parent of wanted) {
    const children = keys.filter((row) => text(row, "parent").toLowerCase() === parent);
    for (const row of children) wanted.add(text(row, "child").toLowerCase());
  }
  return (await listTables(query)).filter(({ schema, name }) =>
    wanted.has(`${schema}.${name}`.toLowerCase()) || (all && !systemSchemas.includes(schema))
  );
}
