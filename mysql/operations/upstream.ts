/**
 * Changes the upstream channel of a standby. Its applier is started several times a second, and
 * stopping its receiver can take as long as a connection attempt, so it has its own queue and session.
 */
import { helpUntil } from "../../lib/real_clock.ts";
import { copyOwnAccount } from "../accounts/agent_account.ts";
import { accountRows, accountsQuery } from "../accounts/replication_account.ts";
import { Connection } from "../client/client.ts";
import { DatabaseError, secretReason } from "../client/client_error.ts";
import { dialectOfFacts, type LogPosition, type ServerFacts } from "../facts/facts.ts";
import { pollServer } from "../facts/read_facts.ts";
import { deadlinesMs, type Statement } from "../plans/plan.ts";
import { removeChannel, startApplier, type UpstreamStatement } from "../plans/plan_upstream.ts";
import { missingAcknowledgers } from "../replication/acknowledgers.ts";
import { killPartialAppliers } from "../replication/partial_transaction.ts";
import { upstreamChannel } from "../sql/dialect.ts";
import { integer, text } from "../sql/rows.ts";
import type { Executor } from "./executor.ts";
import { WorkQueue } from "./work_queue.ts";
import { contains, parse } from "../gtid.ts";
import { guardRelayLog } from "../replication/relay_log_guard.ts";
import { quoteString } from "../sql/quote.ts";

export interface AppliedTransaction {
  readonly gtid: string;
  /** On the server where it originated, in ISO format. */
  readonly committedAt: string;
}

export interface LentChannel {
  run(statements: readonly Statement[]): Promise<void>;
  readFacts(): Promise<ServerFacts>;
}

/** An applier that needs longer to stop is in a large or partly received transaction, and is killed. */
const stopMs = 1_000;
const pageEvents = 500;

const lastAppliedQuery = "SELECT LAST_APPLIED_TRANSACTION AS gtid, " +
  "UNIX_TIMESTAMP(LAST_APPLIED_TRANSACTION_ORIGINAL_COMMIT_TIMESTAMP) AS seconds FROM " +
  "performance_schema.replication_applier_status_by_worker " +
  `WHERE CHANNEL_NAME = '${upstreamChannel}' HAVING seconds > 0 ORDER BY seconds DESC LIMIT 1`;

export class UpstreamChannel {
  readonly #executor: Executor;
  readonly #queue = new WorkQueue();
  #connection: Connection | null = null;
  /** The channel may exist although the last poll did not show it. */
  #used = false;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  /** On the primary: creates the agents' own account, unless a login with it already works. */
  async createAgentAccount(user: string): Promise<void> {
    const executor = this.#executor;
    const deadlineMs = deadlinesMs.thread;
    const login = { ...executor.settings.endpoint, preferredUser: user, connectMs: deadlineMs };
    await using connection = await Connection.connect(login);
    const query = (sql: string) => connection.query(sql, { deadlineMs });
    const [row = {}] = await query("SELECT USER() AS account");
    if (text(row, "account").startsWith(`${user}@`)) return;
    const missing = missingAcknowledgers((await executor.readFacts("diagnostics")).semiSyncSource);
    if (missing !== null) throw new Error(`Cannot create the account ${user}: ${missing}`);
    const statements = await copyOwnAccount(query, user);
    const commitTimeout = { kind: "bounded", deadlineMs } as const;
    await executor.change(
      "create an account",
      { commitTimeout },
      (runner) => runner.run(statements),
    );
  }

  /**
   * Closes the idle sessions that need dynamic privileges, which end when their account is dropped. The
   * next poll opens them with the agents' own account. False if this server does not have that yet.
   */
  async useAgentAccount(user: string): Promise<boolean> {
    const { sessions, queue, request, settings } = this.#executor;
    const limits = { deadlineMs: settings.statementMs };
    const rows = accountRows(
      await (await sessions.get("diagnostics")).query(accountsQuery([user]), limits),
    );
    const idle = queue.busyWith === null && request.state !== "pending";
    if (!idle || rows.every(({ locked }) => locked)) return false;
    await sessions.closeAll(["work", "fence", "request", "release", "spare"]);
    return true;
  }

  /** Runs the statements that `plan` returns for the current facts, and returns those facts. */
  change(plan: (facts: ServerFacts) => readonly UpstreamStatement[]): Promise<ServerFacts> {
    return this.#queue.run("change the upstream channel", async () => {
      this.#used = true;
      const facts = await this.#readFacts();
      for (const next of plan(facts)) {
        const limit = next.after === undefined ? undefined : await this.#locate(facts, next.after);
        if (limit !== null) await this.#run(limit ? startApplier(facts, limit) : next);
      }
      return facts;
    });
  }

  /** Gives `work` the sole use of the channel, and removes it afterwards. */
  async lend(work: (channel: LentChannel) => Promise<void>): Promise<void> {
    const run = async (statements: readonly Statement[]) => {
      this.#used = true;
      for (const next of statements) await this.#run(next);
    };
    const channel = { run, readFacts: () => this.#readFacts() };
    await this.#queue.run("apply a relay log", () => work(channel))
      .finally(() => this.remove("resent"));
  }

  /**
   * Precedes every change of the server's role. MySQL has one semi-sync state for all receivers, so
   * this one must be gone before another starts. Sends no statement unless the channel may exist.
   */
  async remove(relayLog: Statement["relayLog"] = "saved"): Promise<void> {
    const executor = this.#executor;
    if (!this.#used && executor.lastFacts?.upstream === undefined) return;
    await this.#queue.run("remove the upstream channel", async () => {
      const facts = await this.#readFacts();
      const deadlineMs = executor.settings.statementMs;
      const how = { version: facts.version, channel: upstreamChannel, deadlineMs };
      const kill = () => executor.sessions.withFresh((other) => killPartialAppliers(other, how));
      for (const next of removeChannel(facts)) {
        const running = this.#run({ ...next, relayLog });
        await helpUntil(running, kill, stopMs);
        await running;
      }
      await this.#connection?.close();
      this.#used = false;
    });
  }

  /** Null if the applier has applied nothing since its start, or the source records no commit times. */
  async lastApplied(): Promise<AppliedTransaction | null> {
    const { sessions, settings } = this.#executor;
    const connection = await sessions.get("diagnostics");
    const [row] = await connection.query(lastAppliedQuery, { deadlineMs: settings.statementMs });
    if (row === undefined) return null;
    const committedAt = new Date(1_000 * Number(text(row, "seconds"))).toISOString();
    return { gtid: text(row, "gtid"), committedAt };
  }

  async #session(): Promise<Connection> {
    if (!this.#connection?.usable) this.#connection = await this.#executor.sessions.dedicated();
    return this.#connection;
  }

  async #readFacts(): Promise<ServerFacts> {
    const from = { connection: await this.#session(), log: this.#executor.log };
    return await pollServer(from, deadlinesMs.thread);
  }

  /**
   * A position inside one of these received transactions, as late as one page of events allows. An
   * applier that reaches it finishes that transaction. Null if they were applied during the poll.
   */
  async #locate(facts: ServerFacts, gtids: string): Promise<LogPosition | null> {
    const connection = await this.#session();
    const query = (sql: string) =>
      connection.query(`${sql} FOR CHANNEL '${upstreamChannel}'`, {
        deadlineMs: deadlinesMs.thread,
        infoBytesMax: 256,
      });
    const [status = {}] = await query(dialectOfFacts(facts).showReplicaStatus);
    if (contains(parse(text(status, "Executed_Gtid_Set")), parse(gtids))) return null;
    let file = text(status, "Relay_Log_File");
    let from = integer(status, "Relay_Log_Pos");
    for (let skipped = 0;;) {
      const rows = await query(
        `SHOW RELAYLOG EVENTS IN ${quoteString(file)} FROM ${from} LIMIT ${skipped}, ${pageEvents}`,
      );
      const last = rows.findLast((row) =>
        text(row, "Event_type").startsWith("Gtid") &&
        contains(parse(gtids), parse(text(row, "Info").split("'")[1] ?? "?"))
      );
      if (last !== undefined) return { file, position: integer(last, "Pos") + 1 };
      skipped += pageEvents;
      if (rows.length >= pageEvents) continue;
      file = file.replace(/\d+$/, (number) => String(Number(number) + 1).padStart(6, "0"));
      from = skipped = 0;
    }
  }

  async #run(next: Statement): Promise<void> {
    const { sql, what, deadline, secret } = next;
    const { sessions, settings: { warn = () => {} } } = this.#executor;
    const connection = await this.#session();
    const deadlineMs = deadlinesMs[deadline];
    const query = (text: string) => connection.query(text, { deadlineMs });
    try {
      // A poll waits for these statements, which must not cause a failover.
      const send = () => sessions.stalls.during(() => query(sql), deadlineMs);
      await guardRelayLog({ ...next, query, warn }, send);
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      if (error.kind !== "sql") sessions.abandon(connection);
      throw new Error(`Cannot ${what}: ${secret ? secretReason(error) : error.message}`);
    }
  }
}
