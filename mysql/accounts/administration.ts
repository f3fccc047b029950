/**
 * Operator tasks on a server that are independent of elections: accounts, global variables,
 * replication threads and binary log purging.
 *
 * Changes that commit use their own connection and bypass the change queue, because the commit may
 * wait for acknowledgements and must not block a failover. A fence aborts them.
 */

import { mayBeLocked } from "../client/client_error.ts";
import {
  type AccountFacts,
  type AccountPlan,
  type AccountRequest,
  grantedEverywhere,
  planAccount,
  shownAccount,
} from "./users.ts";
import { sharingHostsQuery } from "./grant_scopes.ts";
import { missingAcknowledgers } from "../replication/acknowledgers.ts";
import type { Connection } from "../client/client.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { Statement } from "../plans/plan.ts";
import { rollbackRefusal } from "../plans/plan_promote.ts";
import type { BinaryLog, DiskSpace } from "../plans/plan_purge.ts";
import { type BinlogReader, readReaders } from "../replication/state.ts";
import { diskSpace } from "../server/server_directories.ts";
import { readVersion } from "../version.ts";
import { largeTransaction, preparedXa, writeLocks } from "../facts/blockers.ts";
import { blockingLocks, describeLocks, explicitLocks, type Lock } from "../facts/locks.ts";
import { DeletedLogFinder, type DeletedLogs, keepLogNumber } from "../binary_log/files.ts";
import { isReplicationAccount } from "./replication_account.ts";
import { flag, integer, type Query, type Row, rowsOf, text } from "../sql/rows.ts";
import { PreparedXa } from "../operations/prepared_xa.ts";
import { StatementRunner } from "../operations/statement_runner.ts";
import { quoteString } from "../sql/quote.ts";
import { pause, within } from "../../lib/real_clock.ts";
import { ErrantServer } from "../errant/errant_server.ts";
import { replacePassword } from "./passwords.ts";
import type { CloneDonorParts } from "../operations/clone_donor.ts";
import { ResultVariables, zoneQuery } from "../variables/results.ts";
import { samplePreviousGtids } from "../binary_log/previous_gtids.ts";

/** An account as `getuser` shows it. */
export interface Account {
  readonly user: string;
  readonly host: string;
  /** It has the SUPER privilege. */
  readonly superior: boolean;
}

export interface ConnectedReader extends BinlogReader {
  /** It logged in with a replication account of the cluster. */
  readonly ofCluster: boolean;
}

export interface AdministrationParts extends CloneDonorParts {
  /** The base name of the replication accounts. */
  readonly replicationUser: string;
  readonly agentUser: string;
}

/** Timeout for an account change, including its acknowledgement. */
const changeMs = 8_000;
/** Deleting a large file can be slow, and so can listing many. */
const purgeMs = 20_000;
/** The shortest pause between two purged files, which lets a waiting rotation start. */
const purgePauseMsMin = 50;
/** Kept short because a command is waiting, and a new login can take seconds. */
const preflightMs = 3_000;
/** More would not fit in a response. */
const accountsMax = 30_000;
const dumpsQuery = "SELECT PROCESSLIST_ID AS id FROM performance_schema.threads " +
  "WHERE PROCESSLIST_COMMAND LIKE 'Binlog Dump%'";

export class Administration {
  readonly errant: ErrantServer;
  readonly results: ResultVariables;
  readonly xa: PreparedXa;
  readonly keepLogNumber = keepLogNumber;
  readonly #parts: AdministrationParts;
  readonly #deletedLogs = new DeletedLogFinder();
  #dumps: { connection: Connection; ids: string; results: Record<string, readonly Row[]> } | null =
    null;
  /** Saves a login for each check of the disk. */
  #logDirectory: string | null = null;

  constructor(parts: AdministrationParts) {
    this.#parts = parts;
    this.results = new ResultVariables(parts);
    this.errant = new ErrantServer(parts);
    this.xa = new PreparedXa(parts.sessions);
  }

  /** All accounts by name and host. */
  async accounts(): Promise<readonly Account[]> {
    const sql = "SELECT User AS user, Host AS host, Super_priv AS superior FROM mysql.user " +
      `ORDER BY User, Host LIMIT ${accountsMax + 1}`;
    const rows = await this.#ask(sql);
    if (rows.length > accountsMax) {
      throw new Error(`There are more than ${accountsMax} accounts: query mysql.user instead`);
    }
    return rows.map((row) => ({
      user: text(row, "user"),
      host: text(row, "host"),
      superior: text(row, "superior") === "Y",
    }));
  }

  /**
   * Creates, changes or drops an account on the primary.
   *
   * @throws {Error} with the reason, never with the password. A new account is dropped again if its
   * GRANT fails. Nothing is started while too few replicas are connected to acknowledge it.
   */
  async changeAccount(request: AccountRequest): Promise<void> {
    const plan = await this.#planAccount(request);
    const signal = AbortSignal.any([this.#parts.unfenced(), AbortSignal.timeout(3 * changeMs)]);
    await using runner = this.#runner(signal);
    await this.namingLocks(runner.run([plan.first]));
    try {
      await runner.run(plan.rest);
    } catch (error) {
      await runner.run(plan.undo);
      throw error;
    }
  }

  /** On the primary, also of a read-only cluster. Returns a GTID set that contains the change. */
  async replacePassword(accounts: readonly string[], password: string): Promise<string> {
    const { executor, facts } = this.#parts;
    const { semiSyncSource, version } = await facts();
    const missing = missingAcknowledgers(semiSyncSource);
    if (missing !== null) throw new Error(missing);
    const statements = replacePassword(accounts, password, version);
    const commitTimeout = { kind: "bounded", deadlineMs: changeMs } as const;
    await this.namingLocks(
      executor.change("change a password", { commitTimeout }, (runner) => runner.run(statements)),
    );
    return (await facts()).executed;
  }

  /** Uses an open connection. Unknown variables are left out. */
  async globals(names: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const rows = await this.#parts.sessions.diagnose(
      `SHOW GLOBAL VARIABLES WHERE Variable_name IN (${names.map(quoteString).join(", ")})`,
    );
    return new Map(rows.map((row) => [text(row, "Variable_name"), text(row, "Value")]));
  }

  async systemZone(): Promise<string> {
    const [row = {}] = await this.#parts.sessions.diagnose(zoneQuery("SYSTEM"));
    return text(row, "zone");
  }

  /** Starts or stops replication threads for an operator, in the change queue. */
  async changeReplication(plan: (facts: ServerFacts) => readonly Statement[]): Promise<void> {
    const statements = plan(await this.#parts.facts());
    await this.namingLocks(this.#parts.queued("change replication", statements));
  }

  /** See `Sessions.makeRoom`. */
  makeRoom(): Promise<boolean> {
    return this.#parts.sessions.makeRoom();
  }

  /** Uses an open connection, because blocked clients may have taken all others. */
  locks(of: "primary" | "applier"): Promise<readonly Lock[]> {
    const query = (sql: string) => this.#parts.sessions.diagnose(sql);
    return of === "primary" ? explicitLocks(query, true) : blockingLocks(query, of);
  }

  /** If the work times out or meets a lock, adds the locks that clients hold to its error. */
  async namingLocks<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (!(error instanceof Error) || !mayBeLocked(error)) throw error;
      const locks = await explicitLocks((sql) => this.#parts.sessions.diagnose(sql)).catch(
        () => [],
      );
      if (locks.length > 0) error.message += `; ${describeLocks(locks)}`;
      throw error;
    }
  }

  /** Describes a transaction that would delay or block a switchover, with the remedy; or null. */
  largeTransaction(): Promise<string | null> {
    const asked = this.#parts.sessions.withFresh(async (connection) =>
      rollbackRefusal(await this.#parts.facts()) ??
        await writeLocks(connection, preflightMs, pause) ??
        await largeTransaction(connection, preflightMs, pause) ??
        await preparedXa(connection, preflightMs)
    );
    return within(
      preflightMs,
      asked,
      () => new Error("The check for large transactions timed out"),
    );
  }

  /** Sets global variables, in the change queue. */
  async setGlobals(settings: Statement): Promise<void> {
    await this.#parts.queued("set global variables", [settings]);
  }

  /** The binary logs, oldest first, with the Previous_gtids of `samplePreviousGtids`. */
  async binaryLogs(): Promise<readonly BinaryLog[]> {
    return await this.#parts.sessions.withFresh(async (connection) => {
      const limits = { deadlineMs: this.#parts.statementMs() };
      const rows = rowsOf(await connection.query("SHOW BINARY LOGS", { deadlineMs: purgeMs }));
      const directory = await this.#binaryLogDirectory();
      const names = rows.map((row) => text(row, "Log_name"));
      const sets = await samplePreviousGtids((sql) => connection.query(sql, limits), names);
      const logs: BinaryLog[] = [];
      for (const [index, row] of rows.entries()) {
        const name = names[index]!;
        const previous = sets.get(name) ?? null;
        const file = await Deno.stat(`${directory}/${name}`).catch(() => null);
        const written = file?.mtime ? { writtenAt: file.mtime.getTime() } : {};
        logs.push({ name, bytes: integer(row, "File_size"), previous, ...written });
      }
      return logs;
    });
  }

  /** Null if every file of the binary log exists. */
  async deletedLogs(realIndex: (reported: string) => Promise<string>): Promise<DeletedLogs | null> {
    const [row = {}] = await this.#parts.sessions.diagnose(
      "SELECT @@GLOBAL.log_bin_index AS name, @@GLOBAL.log_bin_basename AS base",
    );
    return await this.#deletedLogs.find(await realIndex(text(row, "name")), text(row, "base"));
  }

  /** Null if the agent cannot access the binary log directory. */
  async binaryLogDisk(): Promise<DiskSpace | null> {
    const directory = this.#logDirectory ?? await this.#binaryLogDirectory();
    return await diskSpace(directory).catch(() => this.#logDirectory = null);
  }

  /** Every session that reads the binary log, those of members included. */
  async readers(): Promise<readonly ConnectedReader[]> {
    const query = await this.#dumpQueries();
    return (await readReaders(query, await readVersion(query))).map((reader) => ({
      ...reader,
      ofCluster: isReplicationAccount(this.#parts.replicationUser, reader.user),
    }));
  }

  /** Runs a query that may be slow, in a session that polls and fences do not need. */
  diagnose(sql: string): Promise<readonly Row[]> {
    return this.#parts.sessions.diagnose(sql);
  }

  /** When the server's TLS certificate expires, in milliseconds since 1970; null without TLS. */
  async certificateExpiry(): Promise<number | null> {
    const [row = {}] = await this.#ask("SHOW GLOBAL STATUS LIKE 'Ssl_server_not_after'");
    const expiresAt = Date.parse(text(row, "Value", ""));
    return Number.isNaN(expiresAt) ? null : expiresAt;
  }

  /**
   * Purges all binary logs before `to`, one file at a time. A rotation waits for a purge and
   * commits wait for the rotation, so each file is followed by a pause as long as its purge took.
   */
  async purge(to: string): Promise<void> {
    const unfenced = this.#parts.unfenced();
    return await this.#parts.sessions.withFresh(async (connection) => {
      const rows = rowsOf(await connection.query("SHOW BINARY LOGS", { deadlineMs: purgeMs }));
      const names = rows.map((row) => text(row, "Log_name"));
      if (!names.includes(to)) throw new Error(`there is no binary log ${JSON.stringify(to)}`);
      for (const name of names.slice(1, names.indexOf(to) + 1)) {
        unfenced.throwIfAborted();
        const begun = performance.now();
        const sql = `PURGE BINARY LOGS TO ${quoteString(name)}`;
        await this.namingLocks(connection.query(sql, { deadlineMs: purgeMs }));
        await pause(Math.max(purgePauseMsMin, performance.now() - begun));
      }
    });
  }

  /**
   * For queries about what the dump sessions announced when they connected. That is slow to read among
   * thousands of sessions, so the results are kept until a dump begins or ends.
   */
  async #dumpQueries(): Promise<Query> {
    const { sessions } = this.#parts;
    const connection = await sessions.get("diagnostics");
    const ids = (await sessions.diagnose(dumpsQuery)).map(({ id }) => id).join();
    // Without performance_schema no session is listed.
    if (ids === "" || this.#dumps?.ids !== ids || this.#dumps.connection !== connection) {
      this.#dumps = { connection, ids, results: {} };
    }
    const { results } = this.#dumps;
    return async (sql) => results[sql] ??= await sessions.diagnose(sql);
  }

  async #binaryLogDirectory(): Promise<string> {
    const [row = {}] = await this.#ask("SELECT @@GLOBAL.log_bin_basename AS base");
    return this.#logDirectory = text(row, "base").replace(/[^/]*$/, "");
  }

  async #planAccount(request: AccountRequest): Promise<AccountPlan & { readonly kind: "run" }> {
    const { agentUser, replicationUser } = this.#parts;
    const isOwn = (user: string) =>
      user === agentUser || isReplicationAccount(replicationUser, user);
    // Reject invalid names before they are used in a query.
    requirePlan(request, planAccount(request, { exists: request.kind !== "create", isOwn }));
    const [row = {}] = await this.#ask(
      "SELECT @@GLOBAL.read_only AS read_only, @@GLOBAL.super_read_only AS super_read_only, " +
        "(SELECT COUNT(*) FROM mysql.user WHERE User = " +
        `${quoteString(request.user)} AND Host = ${quoteString(request.host)}) AS found`,
    );
    if (flag(row, "read_only") || flag(row, "super_read_only")) {
      throw new Error(`Cannot change ${shownAccount(request)}: the server is read-only`);
    }
    const facts = { exists: integer(row, "found") > 0, isOwn, ...await this.#grantFacts(request) };
    const plan = requirePlan(request, planAccount(request, facts));
    const missing = missingAcknowledgers((await this.#parts.facts()).semiSyncSource);
    if (missing !== null) throw new Error(`Cannot change ${shownAccount(request)}: ${missing}`);
    return plan;
  }

  async #grantFacts(request: AccountRequest): Promise<Pick<AccountFacts, "server">> {
    if (request.kind !== "create" || request.grants.kind === "everything") return {};
    const sharing = await this.#ask(sharingHostsQuery(request, grantedEverywhere(request.grants)));
    const databases = await this.#ask("SHOW DATABASES");
    const globals = await this.globals(["partial_revokes"]);
    return {
      server: {
        databases: databases.map((row) => text(row, "Database")),
        partialRevokes: globals.get("partial_revokes") === "ON",
        sharingHosts: sharing.map((row) => text(row, "host")),
      },
    };
  }

  async #ask(sql: string) {
    const deadlineMs = this.#parts.statementMs();
    return await this.#parts.sessions.withFresh((connection) =>
      connection.query(sql, { deadlineMs })
    );
  }

  #runner(signal: AbortSignal): StatementRunner {
    const { sessions, statementMs } = this.#parts;
    return new StatementRunner({
      sessions,
      statementMs: statementMs(),
      signal,
      commitTimeout: { kind: "bounded", deadlineMs: changeMs },
      warn: () => {},
    });
  }
}

function requirePlan(
  request: AccountRequest,
  plan: AccountPlan,
): AccountPlan & { readonly kind: "run" } {
  if (plan.kind === "run") return plan;
  throw new Error(`Cannot change ${shownAccount(request)}: ${plan.reason}`);
}
