/**
 * Accounts for a trial: the other nodes log in with one before a cluster is founded or joined, as
 * replicas will later, when a failed login would mean a failed failover.
 *
 * Such an account has a name of its own and the password of the replicas, but no privileges. It never
 * gets into the binary log, and is dropped right after the trial: by whoever asked for it, else by this
 * agent after a while, else before the next work on the server (`sweep`).
 */

import { type ListenAddress, readListenAddress } from "../client/listen_address.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { type Statement, statement } from "../plans/plan.ts";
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
import { type LoginProbeResult, probeLogin } from "../client/login_probe.ts";

export interface TemporaryAccountsParts {
  readonly sessions: Sessions;
  readonly statementMs: () => number;
  /** Of the replicas. */
  readonly replication: { readonly user: string; readonly password: string };
  /** Runs in the one queue of changes, with facts that were read there. */
  readonly changed: <T>(
    name: string,
    work: (runner: StatementRunner, facts: ServerFacts) => Promise<T>,
  ) => Promise<T>;
}

/** A server that takes part in a trial, and the account to use there. */
export interface ProbedServer {
  readonly host: string;
  readonly port: number;
  readonly user: string;
}

const prefix = "xenon_trial_";
const anyHost = "%";
const leftoversMax = 100;
/** No trial takes so long. */
const trialMsMax = 60_000;

/** One server, as it is tried out by the others. */
export class TemporaryAccounts {
  readonly #parts: TemporaryAccountsParts;
  /** Of trials that go on, and when they began. */
  readonly #present = new Map<string, number>();

  constructor(parts: TemporaryAccountsParts) {
    this.#parts = parts;
  }

  /**
   * Makes an account and gives its name. A closed server that is a member already stays untouched, and so
   * does an open one where that is wished: an account that is there must do, and null means that there is none.
   *
   * @throws {Error} with the reason, such as a password that the server's policy refuses.
   */
  async admit(
    { member, existing = false }: { readonly member: boolean; readonly existing?: boolean },
  ): Promise<string | null> {
    const because = whyNoPassword(this.#parts.replication.password);
    if (because !== null) throw new Error(`replication.passwd: ${because}`);
    return await this.#parts.changed("admit for a trial", async (runner, facts) => {
      if (member && (facts.readOnly || existing)) return await this.#presentAccount();
      // Setting super_read_only again would have to wait for the statement that the applier is running.
      if (facts.superReadOnly && (facts.replication?.secondsBehind ?? 0) > 0) return null;
      const user = prefix + crypto.randomUUID().replaceAll("-", "").slice(0, 16);
      const account = quoteAccount(user, anyHost);
      const identified = `IDENTIFIED BY ${quoteString(this.#parts.replication.password)}`;
      const what = "make an account with replication.passwd";
      const create = statement(`CREATE USER ${account} ${identified}`, what, {
        ...apart,
        secret: true,
      });
      await unlogged(runner, facts, [create]);
      this.#present.set(user, performance.now());
      return user;
    });
  }

  /** Drops what `admit` made; anything else is left alone. */
  async dismiss(user: string): Promise<void> {
    if (!this.#present.has(user)) return;
    await this.#parts.changed("end a trial", (runner, facts) => drop(runner, facts, [user]));
    this.#present.delete(user);
  }

  /** Drops what an earlier agent left; to be called in the queue. */
  async sweep(runner: StatementRunner): Promise<void> {
    const sql = "SELECT User AS user, @@GLOBAL.super_read_only AS closed FROM mysql.user " +
      `WHERE User LIKE ${quotePrefix(prefix)} ` +
      `AND Host = ${quoteString(anyHost)} LIMIT ${leftoversMax}`;
    const rows = await this.#ask(sql);
    const users = rows.map((row) => text(row, "user"));
    const longAgo = performance.now() - trialMsMax;
    const left = users.filter((user) => (this.#present.get(user) ?? -Infinity) < longAgo);
    const superReadOnly = rows.every((row) => flag(row, "closed"));
    if (left.length > 0) await drop(runner, { superReadOnly }, left);
  }

  /** Logs in at another server as this one would replicate from there. Never rejects. */
  async visit({ host, port, user }: ProbedServer, deadlineMs: number): Promise<LoginProbeResult> {
    const { password } = this.#parts.replication;
    return await probeLogin({ host, port, user, password, deadlineMs });
  }

  /** Where this server takes logins. */
  door(): Promise<ListenAddress> {
    return readListenAddress((sql) => this.#ask(sql));
  }

  async #presentAccount(): Promise<string | null> {
    const { user: shared } = this.#parts.replication;
    const rows = accountRows(await this.#ask(allAccountsQuery(shared)));
    const names = rows.map(({ user }) => user).filter((name) =>
      isReplicationAccount(shared, name) && isUsable(rows, name)
    );
    // Those of members go before the one that they all shared at first.
    return names.find((name) => name !== shared) ?? names[0] ?? null;
  }

  async #ask(sql: string) {
    const { sessions, statementMs } = this.#parts;
    const work = await sessions.get("work");
    return rowsOf(await work.query(sql, { deadlineMs: statementMs() }));
  }
}

/** A session of its own, as `sql_log_bin` belongs to the session. */
const apart = { connection: "marker" } as const;

/** A closed server refuses accounts even there: it is opened for the agent alone meanwhile. */
async function unlogged(
  runner: StatementRunner,
  { superReadOnly }: Pick<ServerFacts, "superReadOnly">,
  statements: readonly Statement[],
): Promise<void> {
  const quiet = statement("SET SESSION sql_log_bin = 0", "leave trials out of the log", apart);
  if (!superReadOnly) return await runner.run([quiet, ...statements]);
  const admitAgent = "admit the agent, clients stay read-only";
  await runner.run([statement("SET GLOBAL super_read_only = OFF", admitAgent)]);
  try {
    await runner.run([quiet, ...statements]);
  } finally {
    await runner.run([statement("SET GLOBAL super_read_only = ON", "close the server again")]);
  }
}

function drop(
  runner: StatementRunner,
  facts: Pick<ServerFacts, "superReadOnly">,
  users: readonly string[],
): Promise<void> {
  const names = users.map((user) => quoteAccount(user, anyHost)).join(", ");
  return unlogged(runner, facts, [
    statement(`DROP USER IF EXISTS ${names}`, "drop the accounts of trials", apart),
  ]);
}
