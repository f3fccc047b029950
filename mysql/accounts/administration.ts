/**
 * What an operator asks of a server that has nothing to do with who leads: accounts, settings, and the
 * binary logs that nobody needs any more.
 *
 * Changes that commit go over a connection of their own, beside the one queue: such a commit may wait
 * for its acknowledgements, and nothing of a failover may wait behind it. A fence ends them.
 */

import { type AccountPlan, type AccountRequest, planAccount, shownAccount } from "./users.ts";
import {
  type Acknowledger,
  acknowledgersOf,
  acknowledgersQuery,
  missingAcknowledgers,
} from "../replication/acknowledgers.ts";
import type { Connection, QueryOptions } from "../client/client.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { Statement } from "../plans/plan.ts";
import type { BinaryLog } from "../plans/plan_purge.ts";
import type { DiskSpace } from "../plans/plan_retention.ts";
import { type BinlogReader, readReaders } from "../replication/state.ts";
import { diskSpace } from "../server/data_directory.ts";
import { parseVersion } from "../version.ts";
import { largeTransaction, preparedXa } from "../facts/large_transaction.ts";
import { isReplicationAccount } from "./replication_account.ts";
import { flag, integer, rowsOf, text } from "../sql/rows.ts";
import type { Sessions } from "../client/sessions.ts";
import { StatementRunner } from "../operations/statement_runner.ts";
import { quoteString } from "../sql/quote.ts";
import { pause, within } from "../../lib/real_clock.ts";
import { ErrantServer } from "../errant/errant_server.ts";

/** An account as `getuser` shows it. */
export interface Account {
  readonly user: string;
  readonly host: string;
  /** May do what only administrators may. */
  readonly superior: boolean;
}

export interface ConnectedReader extends BinlogReader {
  /** It logged in with a replication account of the cluster. */
  readonly ofCluster: boolean;
}

export interface AdministrationParts {
  readonly sessions: Sessions;
  readonly statementMs: () => number;
  /** The name of which those of the replicas' accounts are made. */
  readonly replicationUser: string;
  readonly agentUser: string;
  /** Aborted by the next fence. */
  readonly unfenced: () => AbortSignal;
  /** Runs statements in the one queue of changes. */
  readonly queued: (name: string, statements: readonly Statement[]) => Promise<void>;
  /** Looks at the server; rejects where it does not answer. */
  readonly facts: () => Promise<ServerFacts>;
}

/** A change of an account, its acknowledgement included. */
const changeMs = 8_000;
/** Deleting a large file takes a file system long. */
const purgeMs = 20_000;
/** A rotation that waits begins within this time after a file is gone. */
const turnMsMin = 50;
/** A command waits for it, and a new login may take seconds. */
const preflightMs = 700;
const accountsMax = 5_000;
/** Files whose beginning is read in one round; the next round goes on. */
const readMax = 100;
/** A file begins with its format, then says what was before it. */
const firstEvents = 3;

/** One server, as its operator changes it. */
export class Administration {
  readonly errant: ErrantServer;
  readonly #parts: AdministrationParts;

  constructor(parts: AdministrationParts) {
    this.#parts = parts;
    this.errant = new ErrantServer(parts);
  }

  /** All accounts by name and host. */
  async accounts(): Promise<readonly Account[]> {
    const sql = "SELECT User AS user, Host AS host, Super_priv AS superior FROM mysql.user " +
      `ORDER BY User, Host LIMIT ${accountsMax}`;
    return (await this.#ask(sql)).map((row) => ({
      user: text(row, "user"),
      host: text(row, "host"),
      superior: text(row, "superior") === "Y",
    }));
  }

  /**
   * Makes, changes or drops an account on an open server.
   *
   * @throws {Error} with the reason, which never holds the password. An account that could not be given its
   * privileges is dropped again. Nothing is begun while too few replicas are connected to acknowledge it.
   */
  async changeAccount(wish: AccountRequest): Promise<void> {
    const plan = await this.#planAccount(wish);
    const signal = AbortSignal.any([this.#parts.unfenced(), AbortSignal.timeout(3 * changeMs)]);
    await using runner = this.#runner(signal);
    await runner.run([plan.first]);
    try {
      await runner.run(plan.rest);
    } catch (error) {
      await runner.run(plan.undo);
      throw error;
    }
  }

  /** Starts or stops replication threads for an operator, in the one queue. */
  async changeReplication(plan: (facts: ServerFacts) => readonly Statement[]): Promise<void> {
    await this.#parts.queued("change replication", plan(await this.#parts.facts()));
  }

  /** Whose acknowledgements count on this server now, members or not. */
  async acknowledgers(): Promise<readonly Acknowledger[]> {
    return acknowledgersOf(await this.#ask(acknowledgersQuery), this.#parts.replicationUser);
  }

  /** Which transaction would stretch or block a switchover, and what to do about it; null for nobody. */
  largeTransaction(): Promise<string | null> {
    const asked = this.#overFresh(async (connection) =>
      await largeTransaction(connection, preflightMs) ?? await preparedXa(connection, preflightMs)
    );
    return within(preflightMs, asked, () => new Error("Cannot ask for large transactions in time"));
  }

  /** Sets global variables, in the queue of changes. */
  async setGlobals(settings: Statement): Promise<void> {
    await this.#parts.queued("set global variables", [settings]);
  }

  /** The binary logs, oldest first; the beginnings of the oldest are read. */
  async binaryLogs(): Promise<readonly BinaryLog[]> {
    const connection = await this.#parts.sessions.fresh();
    try {
      const limits = { deadlineMs: this.#parts.statementMs() };
      const rows = rowsOf(await connection.query("SHOW BINARY LOGS", limits));
      const folder = await this.#binaryLogFolder();
      const logs: BinaryLog[] = [];
      for (const [index, row] of rows.entries()) {
        const name = text(row, "Log_name");
        const previous = index > 0 && index <= readMax
          ? await previousOf(connection, name, limits)
          : null;
        const file = await Deno.stat(`${folder}/${name}`).catch(() => null);
        const written = file?.mtime ? { writtenAt: file.mtime.getTime() } : {};
        logs.push({ name, bytes: integer(row, "File_size"), previous, ...written });
      }
      return logs;
    } finally {
      this.#parts.sessions.release(connection);
    }
  }

  /** Null if the agent may not look at the directory of the binary logs. */
  async binaryLogDisk(): Promise<DiskSpace | null> {
    return await diskSpace(await this.#binaryLogFolder()).catch(() => null);
  }

  /** Every session that reads the binary log, those of members included. */
  readers(): Promise<readonly ConnectedReader[]> {
    const { statementMs, replicationUser } = this.#parts;
    return this.#overFresh(async (connection) => {
      const query = async (sql: string) =>
        rowsOf(await connection.query(sql, { deadlineMs: statementMs() }));
      const [row = {}] = await query("SELECT @@version AS version");
      const read = parseVersion(text(row, "version"));
      if (!read.ok) throw new Error(read.because);
      return (await readReaders(query, read.version)).map((reader) => ({
        ...reader,
        ofCluster: isReplicationAccount(replicationUser, reader.user),
      }));
    });
  }

  /** When the server's TLS certificate expires, in milliseconds since 1970; null without TLS. */
  async certificateExpiry(): Promise<number | null> {
    const [row = {}] = await this.#ask("SHOW GLOBAL STATUS LIKE 'Ssl_server_not_after'");
    const expiresAt = Date.parse(text(row, "Value", ""));
    return Number.isNaN(expiresAt) ? null : expiresAt;
  }

  /**
   * Removes all binary logs before this one, file by file: a rotation waits for the end of a purge, and all
   * commits for the rotation. So they get a turn after each file, as long as that took.
   */
  async purge(to: string): Promise<void> {
    const unfenced = this.#parts.unfenced();
    const connection = await this.#parts.sessions.fresh();
    try {
      const limits = { deadlineMs: this.#parts.statementMs() };
      const rows = rowsOf(await connection.query("SHOW BINARY LOGS", limits));
      const names = rows.map((row) => text(row, "Log_name"));
      if (!names.includes(to)) throw new Error(`there is no binary log ${JSON.stringify(to)}`);
      for (const name of names.slice(1, names.indexOf(to) + 1)) {
        unfenced.throwIfAborted();
        const begun = performance.now();
        const sql = `PURGE BINARY LOGS TO ${quoteString(name)}`;
        await connection.query(sql, { deadlineMs: purgeMs });
        await pause(Math.max(turnMsMin, performance.now() - begun));
      }
    } finally {
      this.#parts.sessions.release(connection);
    }
  }

  async #binaryLogFolder(): Promise<string> {
    const [row = {}] = await this.#ask("SELECT @@GLOBAL.log_bin_basename AS base");
    return text(row, "base").replace(/[^/]*$/, "");
  }

  async #planAccount(wish: AccountRequest): Promise<AccountPlan & { readonly kind: "run" }> {
    const { agentUser, replicationUser } = this.#parts;
    const isOwn = (user: string) =>
      user === agentUser || isReplicationAccount(replicationUser, user);
    // Names that no server takes are refused before one is asked about them.
    requirePlan(wish, planAccount(wish, { exists: wish.kind !== "create", isOwn }));
    const [row = {}] = await this.#ask(
      "SELECT @@GLOBAL.read_only AS read_only, @@GLOBAL.super_read_only AS super_read_only, " +
        "(SELECT COUNT(*) FROM mysql.user WHERE User = " +
        `${quoteString(wish.user)} AND Host = ${quoteString(wish.host)}) AS found`,
    );
    if (flag(row, "read_only") || flag(row, "super_read_only")) {
      throw new Error(`Cannot change ${shownAccount(wish)}: the server is not open for writes`);
    }
    const plan = requirePlan(
      wish,
      planAccount(wish, { exists: integer(row, "found") > 0, isOwn }),
    );
    const missing = missingAcknowledgers((await this.#parts.facts()).semiSyncSource);
    if (missing !== null) throw new Error(`Cannot change ${shownAccount(wish)}: ${missing}`);
    return plan;
  }

  async #ask(sql: string) {
    const deadlineMs = this.#parts.statementMs();
    return rowsOf(await this.#overFresh((connection) => connection.query(sql, { deadlineMs })));
  }

  async #overFresh<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    const connection = await this.#parts.sessions.fresh();
    try {
      return await work(connection);
    } finally {
      this.#parts.sessions.release(connection);
    }
  }

  #runner(signal: AbortSignal): StatementRunner {
    const { sessions, statementMs } = this.#parts;
    return new StatementRunner({
      sessions,
      statementMs: statementMs(),
      signal,
      patience: { kind: "bounded", deadlineMs: changeMs },
      warn: () => {},
    });
  }
}

function requirePlan(
  wish: AccountRequest,
  plan: AccountPlan,
): AccountPlan & { readonly kind: "run" } {
  if (plan.kind === "run") return plan;
  throw new Error(`Cannot change ${shownAccount(wish)}: ${plan.because}`);
}

/** What a file says about what was before it: an event of its own near its beginning. */
async function previousOf(
  connection: Connection,
  name: string,
  limits: QueryOptions,
): Promise<string | null> {
  const sql = `SHOW BINLOG EVENTS IN ${quoteString(name)} LIMIT ${firstEvents}`;
  const rows = rowsOf(await connection.query(sql, limits));
  const event = rows.find((row) => text(row, "Event_type", "") === "Previous_gtids");
  return event === undefined ? null : text(event, "Info", "").replaceAll(/\s+/g, "");
}
