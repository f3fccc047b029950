/**
 * Keeps a shutdown from confirming commits that no replica has acknowledged.
 *
 * A server that is shutting down releases its waiting commits once too few semi-sync replicas are
 * connected, but keeps dump sessions for about 8 s. While replicas are missing, the agent therefore
 * opens semi-sync dump sessions that never acknowledge, which gives it time to kill the server.
 */
import { messageOf } from "../../lib/text.ts";
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { Sessions } from "../client/sessions.ts";
import type { DatabaseSettings } from "../database_types.ts";
import { dialectOfFacts, type ServerFacts } from "../facts/facts.ts";
import { type GuardPlan, planGuard } from "../plans/plan_shutdown_guard.ts";
import { guardMarker } from "../replication/acknowledgers.ts";
import { statusTable } from "../sql/performance_schema.ts";
import { quoteString } from "../sql/quote.ts";
import { text } from "../sql/rows.ts";
import { sendKill } from "../client/kill.ts";

/**
 * Without a UUID, MySQL would end other dump sessions with the same server ID. No heartbeats are
 * requested: older servers send them under a lock that commits need, and nothing reads them.
 */
const sessionSettings = [
  "SET SESSION net_write_timeout = 2000000",
  ...["replica", "slave"].map((term) => `@rpl_semi_sync_${term} = ${guardMarker}`),
  ...["replica", "slave"].map((term) => `@${term}_uuid = UUID()`),
  ...["source", "master"].map((term) => `@${term}_binlog_checksum = 'CRC32'`),
].join(", ");
/** ER_SOURCE_FATAL_ERROR_READING_BINLOG */
const fileMissing = 1236;
/** After this many failures in a row the agent warns, and retries less often. */
const failuresMax = 3;
const retryMs = 5_000;

export class ShutdownGuard {
  /** Opens the sessions even while the replicas are connected. */
  expectsLoss = false;
  readonly #settings: DatabaseSettings;
  readonly #sessions: Sessions;
  /** The running dumps, with the file at which each started. */
  readonly #dumps = new Map<Connection, string>();
  /** Also has sessions that are starting, and closed ones that the server still lists. */
  readonly #counted = new Set<Connection>();
  #plan: GuardPlan | null = null;
  #plannedAt = -Infinity;
  #work: Promise<void> | null = null;
  #failures = 0;
  #failedAt = -Infinity;

  constructor(settings: DatabaseSettings, sessions: Sessions) {
    this.#settings = settings;
    this.#sessions = sessions;
  }

  /** Takes a poll that has just started, and removes the guard's sessions from its client count. */
  async excludeFrom(
    poll: Promise<ServerFacts>,
    connection: Connection,
    deadlineMs: number,
  ): Promise<ServerFacts> {
    const hadSessions = this.#counted.size > 0;
    const facts = await poll;
    if (!hadSessions && this.#counted.size === 0) return facts;
    const started = [...this.#counted].filter((session) =>
      this.#dumps.has(session) || !session.usable
    );
    const asked = [...this.#counted];
    const [row = {}] = await connection.query(clientsQuery(facts, asked), { deadlineMs });
    const listed = text(row, "ids", "").split(",").map(Number);
    for (const session of started.filter(({ id }) => !listed.includes(id))) {
      session.destroy();
      this.#dumps.delete(session);
      this.#counted.delete(session);
    }
    // A session that was opened meanwhile may be in the count, and cannot be in the list.
    const own = [...this.#counted].filter((one) => listed.includes(one.id) || !asked.includes(one))
      .length;
    const clients = Math.max(0, Number(row.clients) - own);
    return { ...facts, semiSyncSource: { ...facts.semiSyncSource, clients } };
  }

  /** Opens or closes sessions in the background. They stay open while polls fail. */
  update(facts: ServerFacts, pollBegunAt: number): void {
    if (pollBegunAt < this.#plannedAt) return;
    const now = this.#plannedAt = performance.now();
    const plan = planGuard(this.#plan, facts, now, this.expectsLoss);
    this.#plan = this.#settings.isMember?.() ? plan : { ...plan, sessions: 0 };
    const backsOff = this.#failures >= failuresMax && now - this.#failedAt < retryMs;
    if (backsOff && this.#plan.sessions > 0) return;
    this.#work ??= this.#apply(this.#plan)
      .then(() => void (this.#failures = 0), (error) => this.#failed(error))
      .finally(() => this.#work = null);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#dumps.keys()].map((session) => this.#end(session)));
  }

  /** A session keeps its file from being purged, so it is replaced after a rotation. */
  async #apply({ sessions, file }: GuardPlan): Promise<void> {
    const all = [...this.#dumps.keys()];
    const kept = all.filter((session) => this.#dumps.get(session) === file).slice(0, sessions);
    for (let open = kept.length; open < sessions; open++) await this.#start(file);
    for (const session of all) if (!kept.includes(session)) await this.#end(session);
  }

  async #start(file: string): Promise<void> {
    const limit = { deadlineMs: this.#settings.statementMs };
    const session = await this.#sessions.dedicated();
    this.#counted.add(session);
    try {
      await session.query(sessionSettings, limit);
      await session.startUnreadDump(file, limit);
      this.#dumps.set(session, file);
    } catch (error) {
      session.destroy();
      throw error;
    }
  }

  /**
   * An idle dump thread does not notice a closed socket. KILL CONNECTION would close the server's
   * end while the ack receiver thread still reads from it.
   */
  async #end(session: Connection): Promise<void> {
    this.#dumps.delete(session);
    const other = this.#sessions.anyOpen();
    const kill = { id: session.id, what: "query", deadlineMs: this.#settings.statementMs } as const;
    // If this fails, the thread has ended already, or does so at its next write.
    if (other) await sendKill(other, kill).catch(() => {});
    session.destroy();
  }

  #failed(error: unknown): void {
    // The file was purged. A new plan starts at the oldest one.
    if (error instanceof DatabaseError && error.errno === fileMissing) this.#plan = null;
    if (++this.#failures === failuresMax) {
      this.#settings.warn?.(
        'A shutdown would confirm waiting commits, so use only "xenon mysql stop": ' +
          messageOf(error),
      );
    }
    this.#failedAt = performance.now();
  }
}

/** One statement, so that the count and the list are from nearly the same moment. */
function clientsQuery(facts: ServerFacts, sessions: readonly Connection[]): string {
  const name = quoteString(dialectOfFacts(facts).semiSyncSource.clients);
  return `SELECT (SELECT VARIABLE_VALUE FROM ${statusTable} WHERE VARIABLE_NAME = ${name}) ` +
    "AS clients, GROUP_CONCAT(PROCESSLIST_ID) AS ids FROM performance_schema.threads " +
    `WHERE PROCESSLIST_ID IN (${sessions.map(({ id }) => id).join() || 0}) ` +
    "AND PROCESSLIST_COMMAND = 'Binlog Dump'";
}
