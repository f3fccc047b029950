/**
 * Lists the tables that errant transactions may have changed, which mysql/verify/ then compares.
 * CHECKSUM TABLE is only for clusters with an agent or command of 0.3.0, whose results it must match.
 */
import type { Connection } from "../client/client.ts";
import { keepOutOfDigests } from "../client/session_settings.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { Sessions } from "../client/sessions.ts";
import { rowsOf, text } from "../sql/rows.ts";
import { quoteString } from "../sql/quote.ts";
import { after as afterDelay } from "../../lib/real_clock.ts";
import { type TableName } from "../verify/table.ts";
import { listTables, systemSchemas } from "../facts/tables.ts";
import { quoteTable } from "../facts/engines.ts";

export interface Checksum {
  /** Empty, like `definition`, if there is no such table. */
  readonly checksum: string;
  readonly definition: string;
  /** The server's executed set, read after the checksum. */
  readonly executed: string;
  readonly tookMs: number;
}

/** The longest that writes to a table are blocked for a comparison. */
export const lockMs = 2_000;
const queryMs = 60_000;
const checksumMs = 24 * 3_600_000;
const applySeconds = 50;
/** ER_BAD_DB_ERROR and ER_NO_SUCH_TABLE. */
const missingErrors = [1049, 1146];

/** Reads checksums on separate connections. */
export class TableChecksums {
  readonly #sessions: Sessions;
  #unlock = () => {};

  constructor(sessions: Sessions) {
    this.#sessions = sessions;
  }

  /**
   * The tables with these names (`schema.table`), or with `all` every user table too. Tables that a foreign key
   * cascades to are included, because the binary log does not show those changes.
   */
  async tables(names: readonly string[], all: boolean): Promise<readonly TableName[]> {
    const connection = await this.#sessions.fresh();
    try {
      const keys = await ask(
        connection,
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
      const tables = await listTables((sql) => ask(connection, sql));
      return tables.filter(({ schema, name }) =>
        wanted.has(`${schema}.${name}`.toLowerCase()) || (all && !systemSchemas.includes(schema))
      );
    } finally {
      this.#sessions.release(connection);
    }
  }

  async checksum({ table, after, lock }: {
    readonly table: TableName;
    /** A GTID set to be applied first; empty for none. */
    readonly after: string;
    /** Blocks writes to the table until `unlock`, for `lockMs` at most. */
    readonly lock: boolean;
  }): Promise<Checksum> {
    const connection = await this.#sessions.fresh();
    const release = () => this.#sessions.release(connection);
    const quoted = quoteTable(table);
    try {
      if (after !== "") await applied(connection, after);
      if (!lock) {
        await keepOutOfDigests((sql) => ask(connection, sql));
        return await readChecksum(connection, quoted);
      }
      this.unlock();
      const cancel = afterDelay(lockMs, release);
      this.#unlock = () => {
        cancel();
        release();
      };
      await ask(connection, "SET SESSION lock_wait_timeout = 1");
      await ask(connection, `LOCK TABLES ${quoted} READ`);
      return await readChecksum(connection, quoted);
    } finally {
      if (!lock) release();
    }
  }

  /** Ends the session that holds a lock, if there is one. */
  unlock(): void {
    this.#unlock();
    this.#unlock = () => {};
  }
}

async function applied(connection: Connection, gtids: string): Promise<void> {
  const sql = `SELECT WAIT_FOR_EXECUTED_GTID_SET(${quoteString(gtids)}, ${applySeconds}) AS late`;
  const [row = {}] = await ask(connection, sql);
  if (text(row, "late") === "0") return;
  throw new Error(`the replica did not catch up with the primary within ${applySeconds} s`);
}

async function readChecksum(connection: Connection, quoted: string): Promise<Checksum> {
  const [created] = await ask(connection, `SHOW CREATE TABLE ${quoted}`).catch((error) => {
    if (error instanceof DatabaseError && missingErrors.includes(error.errno)) return [];
    throw error;
  });
  const began = performance.now();
  const [sum = {}] = await ask(connection, `CHECKSUM TABLE ${quoted}`, checksumMs);
  const tookMs = performance.now() - began;
  const checksum = text(sum, "Checksum", "");
  if (created !== undefined && checksum === "") throw new Error(`MySQL cannot read ${quoted}`);
  const [now = {}] = await ask(connection, "SELECT @@GLOBAL.gtid_executed AS executed");
  const definition = text(created ?? {}, "Create Table", "").replace(/ AUTO_INCREMENT=\d+/, "");
  return { checksum, definition, executed: text(now, "executed"), tookMs };
}

async function ask(connection: Connection, sql: string, deadlineMs = queryMs) {
  return rowsOf(await connection.query(sql, { deadlineMs }));
}
