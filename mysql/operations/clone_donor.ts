/**
 * Prepares a server to be a clone donor: loads the clone plugin and, on the primary, creates the
 * account that recipients log in with. Manual:
 * https://dev.mysql.com/doc/refman/9.7/en/clone-plugin-remote.html
 */
import { clonePrivileges, tablePrivileges } from "../accounts/clone_privileges.ts";
import { createOwnAccounts } from "../accounts/own_accounts.ts";
import { showAccount } from "../accounts/login_cache.ts";
import { accountsQuery, anyHost, dropAccounts } from "../accounts/replication_account.ts";
import { quoteAccount } from "../sql/quote.ts";
import { missingAcknowledgers } from "../replication/acknowledgers.ts";
import { DatabaseError, secretReason } from "../client/client_error.ts";
import { applierHasFailed, type ServerFacts } from "../facts/facts.ts";
import { flag, rowsOf, text } from "../sql/rows.ts";
import type { Statement } from "../plans/plan.ts";
import type { Sessions } from "../client/sessions.ts";
import { has } from "../capabilities.ts";
import { StatementRunner } from "./statement_runner.ts";
import { parseVersion } from "../version.ts";
import {
  alreadyInstalled,
  disableBinaryLog,
  installPlugin,
  superReadOnlyOff,
  superReadOnlyOn,
  threadStatement,
} from "../plans/statements.ts";
import { unlessApplierBusy } from "../replication/busy_applier.ts";
import { isApplierHeld } from "../replication/operator_holds.ts";
import { cloneLibrary, libraryProblem } from "../server/server_directories.ts";
import type { Executor } from "./executor.ts";

export interface CloneDonorParts {
  readonly sessions: Sessions;
  readonly executor: Executor;
  readonly statementMs: () => number;
  /** Aborted by the next fence. */
  readonly unfenced: () => AbortSignal;
  /** Runs statements in the change queue. */
  readonly queued: (name: string, statements: readonly Statement[]) => Promise<void>;
  /** Polls the server; rejects if it does not respond. */
  readonly facts: () => Promise<ServerFacts>;
}

/** Timeout for an account change, including its acknowledgement. */
const accountChangeMs = 8_000;
/**
 * A busy donor can be slow. The agent's usual timeout is tuned for failovers and too short here.
 */
const connectMs = 5_000;

export class CloneDonor {
  readonly #parts: CloneDonorParts;

  constructor(parts: CloneDonorParts) {
    this.#parts = parts;
  }

  /**
   * Loads the plugin if necessary. On a replica, super_read_only is off meanwhile; read_only stays
   * on. False if nothing was changed, because the applier is in a long transaction.
   */
  loadPlugin(): Promise<boolean> {
    return unlessApplierBusy(this.#loadPlugin());
  }

  async #loadPlugin(): Promise<void> {
    const [row = {}] = await this.ask(
      "SELECT @@version AS version, @@GLOBAL.super_read_only AS closed, " +
        `@@GLOBAL.plugin_dir AS plugin_dir, ${isLoaded} AS loaded`,
    );
    if (flag(row, "loaded")) return;
    const read = parseVersion(text(row, "version"));
    if (!read.ok || !has(read.version, "the plugin clone")) {
      const version = text(row, "version");
      throw new Error(`cloning requires MySQL 8.0.17 or later, but this server is ${version}`);
    }
    const lacking = await libraryProblem(text(row, "plugin_dir", ""));
    if (lacking !== null) throw new Error(`its ${lacking}`);
    const load = "load the clone plugin";
    if (this.#parts.executor.leadsReadOnly) return await this.#runReadOnly([installClone]);
    // The promotion occupies the queue until a replica acknowledges, and that replica needs this copy.
    if (await this.awaitsReplica()) return await this.#runUnlogged([installClone]);
    if (!flag(row, "closed")) return await this.#parts.queued(load, [installClone]);
    // The same batch restores super_read_only, even if the library cannot be loaded.
    await this.#parts.queued(load, [
      superReadOnlyOff,
      { ...installClone, mayFail: true },
      superReadOnlyOn,
    ]);
    const [after = {}] = await this.ask(`SELECT ${isLoaded} AS loaded`);
    if (!flag(after, "loaded")) {
      throw new Error(`Cannot ${load}: see plugin_dir and the server's error log`);
    }
  }

  /**
   * Creates the clone account, or resets its password. Runs only on the primary; replicas get the
   * account by replication, or with the clone if none is connected.
   *
   * @throws {Error} with the reason.
   */
  async admit(account: { readonly user: string; readonly password: string }): Promise<void> {
    const { sessions, statementMs, unfenced, facts, executor } = this.#parts;
    const created = accountStatements(account, await facts());
    const statements = [...await this.#dropRemains(account.user), ...created];
    if (executor.leadsReadOnly) return await this.#runReadOnly(statements);
    if (await this.awaitsReplica()) return await this.#runUnlogged(statements);
    const [row = {}] = await this.ask("SELECT @@GLOBAL.read_only AS closed");
    if (flag(row, "closed")) {
      throw new Error("Cannot create the clone account because this server is read-only");
    }
    const missing = missingAcknowledgers((await facts()).semiSyncSource);
    if (missing !== null) return await this.#runUnlogged(statements);
    const signal = AbortSignal.any([unfenced(), AbortSignal.timeout(3 * accountChangeMs)]);
    await using runner = new StatementRunner({
      sessions,
      statementMs: statementMs(),
      signal,
      commitTimeout: { kind: "bounded", deadlineMs: accountChangeMs },
      warn: () => {},
    });
    await runner.run(statements);
  }

  /** See `dropAccounts`. */
  async #dropRemains(user: string): Promise<readonly Statement[]> {
    const ask = (sql: string) => this.ask(sql, accountChangeMs);
    if ((await ask(accountsQuery([user]))).length > 0) return [];
    const shown = await showAccount(ask, `SHOW CREATE USER ${quoteAccount(user, anyHost)}`);
    if (shown === null) return [];
    return dropAccounts([user], { deadline: "acknowledged", connection: "marker" });
  }

  /** Is this an elected leader whose term marker waits for an acknowledgement? */
  async awaitsReplica(): Promise<boolean> {
    const { readOnly, semiSyncSource, upstream } = await this.#parts.facts();
    // On a standby, each commit of the applier waits briefly.
    if (upstream !== undefined && missingAcknowledgers(semiSyncSource) === null) return false;
    return readOnly && semiSyncSource.waitSessions > 0;
  }

  /** Is this a writable primary whose clients wait for a replica that is not connected? */
  async commitsAreBlocked(): Promise<boolean> {
    const { readOnly, semiSyncSource } = await this.#parts.facts();
    return !readOnly && semiSyncSource.waitSessions > 0 &&
      missingAcknowledgers(semiSyncSource) !== null;
  }

  /** Stops a running applier until the result is disposed of. The receiver keeps acknowledging. */
  async pauseApplier(): Promise<AsyncDisposable> {
    const { sessions: { threads }, facts, queued } = this.#parts;
    const before = await facts();
    await using undo = new AsyncDisposableStack();
    // An operator's UNTIL condition would be lost.
    if (before.replication?.applier !== "running" || isApplierHeld(before)) return undo.move();
    const resume = async () => {
      if (threads !== undefined) threads.isApplierPaused = false;
      const now = await facts();
      const { replication } = now;
      if (replication?.applier !== "stopped" || before.readOnly && !now.readOnly) return;
      if (isApplierHeld(now) || applierHasFailed(replication)) return;
      await queued("start the applier", [threadStatement(now, "startApplier")]);
    };
    // After a failure, the reconciler starts it.
    undo.defer(() => resume().catch(() => {}));
    if (threads !== undefined) threads.isApplierPaused = true;
    await queued("stop the applier", [threadStatement(before, "stopApplier")]);
    return undo.move();
  }

  /** On the primary of a read-only cluster. The queue keeps it from becoming writable meanwhile. */
  async #runReadOnly(statements: readonly Statement[]): Promise<void> {
    const { executor, facts, unfenced } = this.#parts;
    const { semiSyncSource } = await facts();
    const alone = missingAcknowledgers(semiSyncSource) !== null;
    const all = [...alone ? [disableBinaryLog] : [], ...statements];
    const commitTimeout = { kind: "bounded", deadlineMs: accountChangeMs } as const;
    if (alone && semiSyncSource.waitSessions > 0) {
      // The waiting commit may occupy the queue.
      await using runner = executor.runner({ commitTimeout, signal: unfenced() });
      return await runner.run(all);
    }
    await executor.change("prepare for a clone", { commitTimeout }, (runner) => runner.run(all));
  }

  /** Statements that are not written to the binary log get no GTID and need no acknowledgement. */
  async #runUnlogged(statements: readonly Statement[]): Promise<void> {
    const { sessions } = this.#parts;
    const connection = await sessions.fresh(connectMs);
    try {
      await connection.query(disableBinaryLog.sql, { deadlineMs: accountChangeMs });
      for (const { sql, what, secret } of statements) {
        await connection.query(sql, { deadlineMs: accountChangeMs }).catch((error) => {
          if (error instanceof DatabaseError && alreadyInstalled.includes(error.errno)) return;
          throw new Error(`Cannot ${what}: ${secret ? secretReason(error) : error.message}`);
        });
      }
    } finally {
      sessions.release(connection);
    }
  }

  /** Runs one query on a separate connection. */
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

const installClone = installPlugin({ plugin: "clone", library: cloneLibrary });

function accountStatements(
  { user, password }: { readonly user: string; readonly password: string },
  { version }: ServerFacts,
): readonly Statement[] {
  // On MySQL 5.7, the account serves only to repair tables.
  const isModern = has(version, "dynamic privileges");
  return createOwnAccounts({
    users: [user],
    host: "%",
    // The server's default may be mysql_native_password, which an upgrade disables.
    credentials: { password, ...isModern && { plugin: "caching_sha2_password" } },
    grants: [{ privileges: `${(isModern ? clonePrivileges : tablePrivileges).join(", ")} ON *.*` }],
    // The plugin is set in any case, so the placeholder also suits a missing account.
    existing: { version, rows: [{ user, native: false }] },
    what: "the clone account",
  }, { deadline: "acknowledged", connection: "marker" });
}
