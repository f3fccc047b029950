/**
 * Temporary accounts for the join preflight. Before a bootstrap or a join, the other nodes log in
 * with one, as replicas will later, when a failed login would mean a failed failover.
 *
 * The account has a random name, the replication password and no privileges. It is never written to
 * the binary log. The caller drops it after the test; `sweep` drops any that are left over.
 */

import { type ListenAddress, readListenAddress } from "../client/listen_address.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { statement } from "../plans/plan.ts";
import {
  accountRows,
  allAccountsQuery,
  isReplicationAccount,
  isUsable,
  whyNoPassword,
} from "./replication_account.ts";
import { flag, rowsOf, text } from "../sql/rows.ts";
import type { Sessions } from "../client/sessions.ts";
import type { StatementRunner } from "../operations/statement_runner.ts";
import { quoteAccount, quotePrefix, quoteString } from "../sql/quote.ts";
import { type LoginProbeResult, probeLogin, probeTransport } from "../client/login_probe.ts";
import type { MemberTransports } from "../replication/source_tls.ts";
import { unlogged } from "../plans/statements.ts";
import { unlessApplierBusy } from "../replication/busy_applier.ts";
import type { Endpoint } from "../client/client.ts";
import type { SourceName } from "./replica_accounts.ts";
import { createOwnAccounts } from "./own_accounts.ts";

export interface TemporaryAccountsParts {
  readonly sessions: Sessions;
  readonly statementMs: () => number;
  /** How the agent reaches its own server. */
  readonly endpoint: Endpoint;
  /** The replication credentials. */
  readonly replication: Pick<Endpoint, "user" | "password"> & {
    readonly members: MemberTransports;
  };
  /** Runs in the change queue, with facts read inside it. */
  readonly changed: <T>(
    name: string,
    work: (runner: StatementRunner, facts: ServerFacts) => Promise<T>,
  ) => Promise<T>;
}

const prefix = "xenon_trial_";
const anyHost = "%";
const leftoversMax = 100;
/** An older account is a leftover. */
const lifetimeMs = 60_000;

export class TemporaryAccounts {
  readonly #parts: TemporaryAccountsParts;
  /** The accounts in use, with their creation times. */
  readonly #present = new Map<string, number>();
  /** When to repeat a sweep that had to wait for the applier. */
  #sweepAt = Infinity;

  constructor(parts: TemporaryAccountsParts) {
    this.#parts = parts;
  }

  /**
   * Creates an account and returns its name. A read-only member, or a writable one with `existing`,
   * is not changed: an existing replication account is returned instead, or null if there is none.
   * Nor is another read-only server that has such an account.
   *
   * @throws {Error} with the reason, such as a password that the server's policy refuses.
   */
  async create(
    { member, existing = false }: { readonly member: boolean; readonly existing?: boolean },
  ): Promise<string | null> {
    const reason = whyNoPassword(this.#parts.replication.password);
    if (reason !== null) throw new Error(`replication.passwd: ${reason}`);
    return await this.#parts.changed("create a temporary account", async (runner, facts) => {
      if (member && (facts.readOnly || existing)) return await this.#presentAccount();
      // While super_read_only is off, a privileged client could commit an errant transaction.
      const working = facts.superReadOnly ? await this.#workingAccount() : null;
      if (working !== null) return working;
      // Setting super_read_only again would have to wait for the statement that the applier is running.
      if (facts.superReadOnly && (facts.replication?.lagSeconds ?? 0) > 0) return null;
      const user = prefix + crypto.randomUUID().replaceAll("-", "").slice(0, 16);
      const create = createOwnAccounts({
        users: [user],
        host: anyHost,
        credentials: { password: this.#parts.replication.password },
        grants: [],
        what: "a temporary account with replication.passwd",
      }, ownSession);
      if (!await unlessApplierBusy(runner.run(unlogged(facts, create)))) return null;
      this.#present.set(user, performance.now());
      return user;
    });
  }

  /** Drops an account that `create` made, unless the applier is busy. Ignores any other account. */
  async drop(user: string): Promise<void> {
    if (!this.#present.has(user)) return;
    await this.#parts.changed(
      "drop a temporary account",
      (runner, facts) => drop(runner, facts, [user]),
    );
    this.#present.delete(user);
  }

  /** Drops leftover accounts. Must be called in the change queue. */
  async sweep(runner: StatementRunner): Promise<void> {
    const sql = "SELECT User AS user, @@GLOBAL.super_read_only AS closed FROM mysql.user " +
      `WHERE User LIKE ${quotePrefix(prefix)} ` +
      `AND Host = ${quoteString(anyHost)} LIMIT ${leftoversMax}`;
    const rows = await this.#ask(sql);
    const users = rows.map((row) => text(row, "user"));
    const longAgo = performance.now() - lifetimeMs;
    const left = users.filter((user) => (this.#present.get(user) ?? -Infinity) < longAgo);
    const superReadOnly = rows.every((row) => flag(row, "closed"));
    const isDone = left.length === 0 || await drop(runner, { superReadOnly }, left);
    this.#sweepAt = isDone ? Infinity : performance.now() + lifetimeMs;
  }

  async repeatSweep(): Promise<void> {
    if (performance.now() < this.#sweepAt) return;
    this.#sweepAt = performance.now() + lifetimeMs;
    await this.#parts.changed("drop temporary accounts", (runner) => this.sweep(runner));
  }

  /** Logs in to another server as a replica would. Never rejects. */
  async probeLogin(
    { host, port, user }: SourceName,
    deadlineMs: number,
  ): Promise<LoginProbeResult> {
    const { password, members } = this.#parts.replication;
    const transport = await probeTransport(members, { host, port });
    if ("kind" in transport) return transport;
    return await probeLogin({ host, port, user, password, transport, deadlineMs });
  }

  /** The address on which this server listens. */
  listenAddress(): Promise<ListenAddress> {
    return readListenAddress((sql) => this.#ask(sql));
  }

  /** A replication account that has the configured password, as on a former member or a clone. */
  async #workingAccount(): Promise<string | null> {
    const { endpoint, replication: { user: shared, password }, statementMs } = this.#parts;
    const user = await this.#presentAccount();
    // An account with the shared name may be the operator's, which a failed login could lock.
    if (user === null || user === shared) return null;
    const login = { ...endpoint, user, preferredUser: user, password, deadlineMs: statementMs() };
    return (await probeLogin(login)).kind === "in" ? user : null;
  }

  async #presentAccount(): Promise<string | null> {
    const { user: shared } = this.#parts.replication;
    const rows = accountRows(await this.#ask(allAccountsQuery(shared)));
    const names = rows.map(({ user }) => user).filter((name) =>
      isReplicationAccount(shared, name) && isUsable(rows, name)
    );
    // Prefer a member's account to one with the configured name, which may be the operator's.
    return names.find((name) => name !== shared) ?? names[0] ?? null;
  }

  async #ask(sql: string) {
    const { sessions, statementMs } = this.#parts;
    const work = await sessions.get("work");
    return rowsOf(await work.query(sql, { deadlineMs: statementMs() }));
  }
}

/** A separate connection, because `sql_log_bin` is per session. */
const ownSession = { connection: "marker" } as const;

/** False if nothing was changed, because the applier is in a long transaction. */
function drop(
  runner: StatementRunner,
  facts: Pick<ServerFacts, "superReadOnly">,
  users: readonly string[],
): Promise<boolean> {
  const names = users.map((user) => quoteAccount(user, anyHost)).join(", ");
  const dropUsers = statement(
    `DROP USER IF EXISTS ${names}`,
    "drop temporary accounts",
    ownSession,
  );
  return unlessApplierBusy(runner.run(unlogged(facts, [dropUsers])));
}
