/**
 * What a server needs before others may clone it: the CLONE plugin, loaded in the one queue of
 * changes, and on the leader the account that joiners log in with. Manual:
 * https://dev.mysql.com/doc/refman/9.7/en/clone-plugin-remote.html
 */
import { missingAcknowledgers } from "../replication/acknowledgers.ts";
import { DatabaseError, secretReason } from "../client/client_error.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { flag, rowsOf, text } from "../sql/rows.ts";
import { type Statement, statement } from "../plans/plan.ts";
import type { Sessions } from "../client/sessions.ts";
import { has } from "../capabilities.ts";
import { StatementRunner } from "./statement_runner.ts";
import { quoteAccount, quoteString } from "../sql/quote.ts";
import { parseVersion } from "../version.ts";

export interface CloneDonorParts {
  readonly sessions: Sessions;
  readonly statementMs: () => number;
  /** Aborted by the next fence. */
  readonly unfenced: () => AbortSignal;
  /** Runs statements in the one queue of changes. */
  readonly queued: (name: string, statements: readonly Statement[]) => Promise<void>;
  /** Looks at the server; rejects where it does not answer. */
  readonly facts: () => Promise<ServerFacts>;
}

/** A change of an account, its acknowledgement included. */
const admitMs = 8_000;
/** A busy donor is slow, and a copy is in no hurry: the agent's own limit is made for failovers. */
const connectMs = 5_000;
/** The library is loaded already. */
const installedAlready = [1125, 1968];

/** One server, as a donor. */
export class CloneDonor {
  readonly #parts: CloneDonorParts;

  constructor(parts: CloneDonorParts) {
    this.#parts = parts;
  }

  /** Loads the plugin unless it is there. A closed server is opened for the agent alone meanwhile. */
  async loadPlugin(): Promise<void> {
    const [row = {}] = await this.ask(
      `SELECT @@version AS version, @@GLOBAL.super_read_only AS closed, ${isLoaded} AS loaded`,
    );
    if (flag(row, "loaded")) return;
    const read = parseVersion(text(row, "version"));
    if (!read.ok || !has(read.version, "the plugin clone")) {
      const version = text(row, "version");
      throw new Error(`MySQL can be cloned from 8.0.17 on, and this server is ${version}`);
    }
    const load = "load the clone plugin";
    // The promotion occupies the queue until a replica acknowledges, and that replica needs this copy.
    if (await this.awaitsReplica()) return await this.#runUnlogged([installClone]);
    if (!flag(row, "closed")) return await this.#parts.queued(load, [installClone]);
    // Closed again in the same breath, also where the library is missing.
    await this.#parts.queued(load, [admitAgent, { ...installClone, mayFail: true }, closeAgain]);
    const [after = {}] = await this.ask(`SELECT ${isLoaded} AS loaded`);
    if (!flag(after, "loaded")) {
      throw new Error(`Cannot ${load}: see plugin_dir and the server's error log`);
    }
  }

  /**
   * Creates the account that clones this cluster's servers, or gives it this password again. On the
   * leader only; the others get it by replication, or with the copy if none could acknowledge it.
   *
   * @throws {Error} with the reason.
   */
  async admit(account: { readonly user: string; readonly password: string }): Promise<void> {
    const { sessions, statementMs, unfenced, facts } = this.#parts;
    if (await this.awaitsReplica()) return await this.#runUnlogged(accountStatements(account));
    const [row = {}] = await this.ask("SELECT @@GLOBAL.read_only AS closed");
    if (flag(row, "closed")) {
      throw new Error("Cannot create the account for copies as this server is not open for writes");
    }
    const missing = missingAcknowledgers((await facts()).semiSyncSource);
    if (missing !== null) return await this.#runUnlogged(accountStatements(account));
    const signal = AbortSignal.any([unfenced(), AbortSignal.timeout(3 * admitMs)]);
    await using runner = new StatementRunner({
      sessions,
      statementMs: statementMs(),
      signal,
      patience: { kind: "bounded", deadlineMs: admitMs },
      warn: () => {},
    });
    await runner.run(accountStatements(account));
  }

  /** Is this an elected leader whose term marker waits for an acknowledgement? */
  async awaitsReplica(): Promise<boolean> {
    const { readOnly, semiSyncSource } = await this.#parts.facts();
    return readOnly && semiSyncSource.waitSessions > 0;
  }

  /** Is this a writable primary whose clients wait for a replica that is not connected? */
  async commitsAreBlocked(): Promise<boolean> {
    const { readOnly, semiSyncSource } = await this.#parts.facts();
    return !readOnly && semiSyncSource.waitSessions > 0 &&
      missingAcknowledgers(semiSyncSource) !== null;
  }

  /** Statements that are not written to the binary log get no GTID and need no acknowledgement. */
  async #runUnlogged(statements: readonly Statement[]): Promise<void> {
    const { sessions } = this.#parts;
    const connection = await sessions.fresh(connectMs);
    try {
      await connection.query("SET SESSION sql_log_bin = 0", { deadlineMs: admitMs });
      for (const { sql, what } of statements) {
        await connection.query(sql, { deadlineMs: admitMs }).catch((error) => {
          if (error instanceof DatabaseError && installedAlready.includes(error.errno)) return;
          throw new Error(`Cannot ${what}: ${secretReason(error)}`);
        });
      }
    } finally {
      sessions.release(connection);
    }
  }

  /** Runs one query on a connection of its own. */
  async ask(sql: string, deadlineMs = this.#parts.statementMs()) {
    const connection = await this.#parts.sessions.fresh(connectMs);
    try {
      return rowsOf(await connection.query(sql, { deadlineMs }));
    } finally {
      this.#parts.sessions.release(connection);
    }
  }
}

const isLoaded = "(SELECT COUNT(*) > 0 FROM information_schema.PLUGINS " +
  "WHERE PLUGIN_NAME = 'clone' AND PLUGIN_STATUS = 'ACTIVE')";

const installClone = statement(
  "INSTALL PLUGIN clone SONAME 'mysql_clone.so'",
  "load the plugin that copies servers",
  { deadline: "thread", allowedErrors: installedAlready },
);
const admitAgent = statement(
  "SET GLOBAL super_read_only = OFF",
  "admit the agent, clients stay read-only",
);
const closeAgain = statement("SET GLOBAL super_read_only = ON", "close the server again");

function accountStatements(
  { user, password }: { readonly user: string; readonly password: string },
): readonly Statement[] {
  const account = quoteAccount(user, "%");
  const options = { deadline: "acknowledged", connection: "marker", secret: true } as const;
  const identified = `IDENTIFIED BY ${quoteString(password)}`;
  return [
    statement(`CREATE USER IF NOT EXISTS ${account} ${identified}`, "create its account", options),
    statement(`ALTER USER ${account} ${identified} ACCOUNT UNLOCK`, "set its password", options),
    statement(`GRANT BACKUP_ADMIN ON *.* TO ${account}`, "let it copy servers", options),
  ];
}
