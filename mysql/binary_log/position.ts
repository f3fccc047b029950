/**
 * Reads the binary log position on a separate connection. SHOW BINARY LOG STATUS blocks during a
 * write to the log, and a large commit is one write that can take seconds. On the polling
 * connection that would make a busy server look hung.
 */

import { newestLogFile } from "./files.ts";
import type { Row } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { Sessions } from "../client/sessions.ts";
import { endOf } from "../../lib/real_clock.ts";

/** The server has no binary log. */
const noBinaryLogging = 1381;
/** A position that arrives this much later than the rest of the poll is omitted. */
const graceMs = 100;
/** Longer than any write to the log. */
const queryMs = 300_000;

/** Runs at most one query at a time. */
export class BinaryLogEnd {
  readonly #sessions: Pick<Sessions, "get">;
  readonly #newestFile: (base: string) => Promise<string>;
  #pending: Promise<readonly Row[]> | null = null;
  /** The last result. Its filter columns do not change while the server runs. */
  #lastRows: readonly Row[] | null = null;
  #results = 0;
  /** A query is pending on the server. */
  #blocked = false;
  #measuring: Promise<void> | null = null;
  /** The newest file and its size at the last measurement; null if the files are inaccessible. */
  #written: string | null = "";

  constructor(
    sessions: Pick<Sessions, "get">,
    newestFile: (base: string) => Promise<string> = newestLogFile,
  ) {
    this.#sessions = sessions;
    this.#newestFile = newestFile;
  }

  /** True before the first result, which a poll has to wait for. */
  get awaitsFirstResult(): boolean {
    return this.#lastRows === null;
  }

  /**
   * The row of SHOW BINARY LOG STATUS; none if the binary log is off or closed. File and Position are null if
   * the query fails, or is still pending shortly after `rest` (the poll's other queries) has ended.
   * Only the first result is always waited for.
   */
  async rows(sql: string, rest: Promise<unknown>): Promise<readonly Row[]> {
    // The absence of a log is not carried over, because a restart opens it again.
    const known = this.#lastRows?.length ? this.#lastRows : null;
    // A pending query's result may predate this poll.
    if (this.#pending !== null && known !== null) return withoutEnd(known);
    const pending = this.#pending ?? this.#startQuery(sql);
    if (known === null) return await pending;
    const answered: { rows?: readonly Row[] } = {};
    // An error leaves the position unknown. The rest of the poll shows whether the server is alive.
    const settled = pending.then((rows) => void (answered.rows = rows), () => {});
    await endOf(rest, queryMs);
    if (answered.rows === undefined) await endOf(settled, graceMs);
    return answered.rows ?? withoutEnd(known);
  }

  /**
   * While a query is pending, returns a token that changes whenever the log grows; `base` is
   * log_bin_basename. Null if no query is pending (a failed one does not count) or the files are
   * inaccessible.
   */
  async blockedToken(base: string): Promise<string | null> {
    if (!this.#blocked) return null;
    // A stalled disk can block this too, in which case the log has not grown either.
    this.#measuring ??= this.#measure(base).finally(() => this.#measuring = null);
    await endOf(this.#measuring, graceMs);
    return this.#blocked && this.#written !== null ? `${this.#results} ${this.#written}` : null;
  }

  async #measure(base: string): Promise<void> {
    this.#written = await this.#newestFile(base).catch(() => null);
  }

  #startQuery(sql: string): Promise<readonly Row[]> {
    const pending = this.#query(sql).finally(() => this.#pending = null);
    // A late error only closes the connection; the next query reopens it.
    pending.catch(() => {});
    this.#pending = pending;
    return pending;
  }

  async #query(sql: string): Promise<readonly Row[]> {
    try {
      const connection = await this.#sessions.get("log");
      this.#blocked = true;
      this.#lastRows = await connection.query(sql, { deadlineMs: queryMs }).catch(noRowsWithoutLog);
      this.#results++;
      this.#blocked = false;
      return this.#lastRows;
    } catch (error) {
      // After a timeout the log still counts as blocked.
      if (!(error instanceof DatabaseError && error.kind === "timeout")) this.#blocked = false;
      throw error;
    }
  }
}

function withoutEnd(rows: readonly Row[]): readonly Row[] {
  return rows.map((row) => ({ ...row, File: null, Position: null }));
}

function noRowsWithoutLog(error: unknown): readonly Row[] {
  if (error instanceof DatabaseError && error.errno === noBinaryLogging) return [];
  throw error;
}
