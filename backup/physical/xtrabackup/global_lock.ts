/**
 * Decides when xtrabackup may run FLUSH TABLES WITH READ LOCK on the donor. That statement waits for
 * every open table, and all writes queue behind it. It also deadlocks with parallel appliers that
 * preserve the commit order.
 *
 * The tool postpones it while it sees an old query, but recognizes only some statements, by their
 * first word. So the agent runs one that it does recognize, the "gate", and ends that when its own
 * check finds nothing that would block the lock and the applier is stopped.
 *
 * DDL that waits for the tool's backup lock can block the global read lock in turn. The copy is
 * then ended, and repeated after that DDL.
 */
import { backoffMs } from "../../../lib/backoff.ts";
import { after, pause, stopwatch } from "../../../lib/real_clock.ts";
import { Periodic } from "../../../lib/periodic.ts";
import { messageOf } from "../../../lib/text.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { mayLockAccount } from "../../../mysql/client/login.ts";
import { integer } from "../../../mysql/sql/rows.ts";
import type { CopyInterrupted } from "../copy_method.ts";
import { describeSession, preventsGlobalLock, readDdl } from "./blocked_ddl.ts";
import {
  awaitedSessionIn,
  locksInstance,
  type LockStage,
  lockStageIn,
  longQuerySeconds,
} from "./commands.ts";

export interface GlobalLockParts {
  readonly connect: () => Promise<Connection>;
  /** Keeps the applier stopped, if there is one, until the result is disposed of. */
  readonly pauseApplier: (() => Promise<AsyncDisposable>) | null;
  /** Gets the description of the session that the copy waits for. */
  readonly onWait: (session: string) => void;
  /** Gets the description of a statement that waits for the copy. */
  readonly onBlock: (statement: string) => void;
  /** True if the server has a table for which XtraBackup 8 takes the global read lock. */
  readonly isExpected: boolean;
  /** Must stop the tool. */
  readonly giveUp: (reason: string, retry: CopyInterrupted["retry"]) => void;
}

/** The wait for a session lasts as long as the copy has taken so far, within these limits. */
const waitMs = { min: 60_000, max: 300_000 };
/** How long other sessions may wait for a lock that is requested, and for one that is granted. */
const blockedMs = { requested: 2_000, granted: 10_000 };
/** A statement of this age may be one of a series, so the next one gets time to appear. */
const series = { seconds: 5, gapMs: 3_000 };
const pollMs = 200;
const ddlPollMs = 2_000;
const retryMsMax = 5_000;
const queryLimits = { deadlineMs: 10_000 };
const gateSeconds = 2_000_000;

const gateSql = `DO SLEEP(${gateSeconds}) /* xenon: postpones the lock of XtraBackup */`;
const lockSql = "FLUSH TABLES WITH READ LOCK";

/** An applier's TIME is its lag, so the age of its transaction counts. LOCK TABLES shows in table_handles. */
const blockerSql = "SELECT ID AS id, USER AS user, HOST AS host, TIME AS seconds " +
  "FROM information_schema.PROCESSLIST WHERE IF(USER = 'system user', " +
  "ID IN (SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX " +
  `WHERE trx_started <= NOW() - INTERVAL ${longQuerySeconds} SECOND) OR ` +
  `STATE IN ('altering table', 'copy to tmp table'), TIME >= ${longQuerySeconds} AND ` +
  `(INFO NOT IN ('${gateSql}', '${lockSql}') OR ID IN (SELECT PROCESSLIST_ID ` +
  "FROM performance_schema.table_handles JOIN performance_schema.threads " +
  "ON THREAD_ID = OWNER_THREAD_ID WHERE EXTERNAL_LOCK IS NOT NULL))) " +
  "AND COALESCE(STATE, '') NOT IN ('Waiting for global read lock', 'Waiting for table flush') " +
  `OR ${preventsGlobalLock} ORDER BY TIME DESC LIMIT 1`;

/** `request` is the tool's session until its lock is granted, and otherwise 0. */
const waitersSql = "SELECT COALESCE(MIN(IF(own, ID, NULL)), 0) AS request, " +
  "COALESCE(SUM(waits AND NOT own), 0) AS waiters, " +
  "COALESCE(SUM(waits AND USER <> 'system user'), 0) AS clients " +
  "FROM (SELECT ID, USER, STATE IN ('Waiting for global read lock', 'Waiting for commit lock', " +
  `'Waiting for table flush') AS waits, INFO <=> '${lockSql}' AND ID > ? AND ` +
  "USER = SUBSTRING_INDEX(USER(), '@', 1) AS own FROM information_schema.PROCESSLIST) AS sessions";

export class GlobalLock implements AsyncDisposable {
  readonly #parts: GlobalLockParts;
  readonly #gate: Gate;
  readonly #elapsed = stopwatch();
  #stage: LockStage | "copying" | "exited" = "copying";
  #watching = Promise.resolve();
  #applier: AsyncDisposable | null = null;
  /** A failed check is repeated, and the gate reports a server that has stopped. */
  readonly #ddlCheck = new Periodic({
    clock: { after },
    intervalMs: ddlPollMs,
    run: () => this.#checkDdl(),
  });
  #ddlSession: Connection | null = null;
  #blockedDdl: string | null = null;
  #backupLock: "none" | "requested" | "granted" = "none";
  /** The tool can wait for a statement that the agent does not count as a blocker. */
  #awaited = "a query";

  private constructor(parts: GlobalLockParts, gate: Gate) {
    this.#parts = parts;
    this.#gate = gate;
  }

  /** Call it before the tool starts. */
  static async open(parts: GlobalLockParts): Promise<GlobalLock> {
    const gate = new Gate(parts);
    await gate.close();
    return new GlobalLock(parts, gate);
  }

  /** The tool connects later, so its session has a higher ID. */
  get gateId(): number {
    return this.#gate.firstId;
  }

  /** Takes each line of the tool's output. */
  observe(line: string): void {
    const stage = lockStageIn(line);
    const session = awaitedSessionIn(line);
    if (locksInstance(line)) this.#backupLock = "requested";
    if (session !== undefined) this.#awaited = `session ${session}`;
    if (stage !== undefined) this.#reached(stage);
    this.#ddlCheck.start();
  }

  /** Only DDL that two checks have found counts, because it may have a short timeout. */
  async #checkDdl(): Promise<void> {
    if (this.#backupLock === "requested") await this.#checkRequest();
    if (this.#backupLock === "requested") return;
    const before = this.#blockedDdl;
    const ddl = this.#blockedDdl = await readDdl((sql) => this.#queryDdl(sql), "waiting");
    if (ddl === null || ddl !== before) return;
    const deadlocking = await readDdl((sql) => this.#queryDdl(sql), "deadlocking");
    const willLock = this.#stage === "waiting" ||
      this.#stage === "copying" && this.#backupLock === "granted" && this.#parts.isExpected;
    if (willLock && deadlocking !== null) this.#yieldTo(deadlocking);
    else this.#parts.onBlock(ddl);
  }

  async #checkRequest(): Promise<void> {
    const ddl = await readDdl((sql) => this.#queryDdl(sql), "running");
    if (ddl === null || this.#stage !== "copying") this.#backupLock = "granted";
    else if (this.#elapsed() < waitMs.max) this.#parts.onWait(ddl);
    else {
      this.#parts.giveUp(
        `xtrabackup waited ${waitMs.max / 1_000} s for ${ddl}, which blocks its backup lock: ` +
          "repeat the command after that statement",
        "other",
      );
    }
  }

  async #queryDdl(sql: string) {
    await using stack = new AsyncDisposableStack();
    const known = this.#ddlSession;
    this.#ddlSession = null;
    const session = stack.use(
      known ?? await this.#parts.connect().catch((error) => {
        if (error instanceof DatabaseError && mayLockAccount(error)) this.#ddlCheck.stop();
        throw error;
      }),
    );
    const rows = await session.query(sql, queryLimits);
    if (this.#stage !== "exited") {
      stack.move();
      this.#ddlSession = session;
    }
    return rows;
  }

  #yieldTo(ddl: string): void {
    this.#parts.giveUp(
      `${ddl} waited for the backup lock, and would block the global read lock that xtrabackup ` +
        "takes for MyISAM tables: avoid DDL until the copy has ended",
      "same",
    );
  }

  #reached(stage: LockStage): void {
    const before = this.#stage;
    const order = ["copying", "waiting", "locking", "unlocked", "exited"];
    if (order.indexOf(stage) <= order.indexOf(before)) return;
    this.#stage = stage;
    if (before !== "copying" || stage === "unlocked") return;
    this.#watching = this.#watch().catch((error) => this.#parts.giveUp(messageOf(error), "other"));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const wasLocking = this.#stage === "locking";
    this.#stage = "exited";
    this.#ddlCheck.stop();
    await this.#ddlSession?.[Symbol.asyncDispose]();
    await this.#watching;
    if (wasLocking) await cancelRequest(this.#parts.connect, this.gateId).catch(() => {});
    await this.#gate.open();
  }

  async #watch(): Promise<void> {
    await using connection = await this.#parts.connect();
    try {
      await this.#waitForQuiet(connection);
      await this.#limitBlocking(connection);
    } finally {
      await this.#resumeApplier();
    }
  }

  async #waitForQuiet(connection: Connection): Promise<void> {
    const limitMs = Math.min(waitMs.max, Math.max(waitMs.min, this.#elapsed()));
    const waited = stopwatch();
    let quietAt = 0;
    for (; this.#stage === "waiting"; await pause(pollMs)) {
      const [blocker] = await connection.query(blockerSql, queryLimits);
      if (this.#stage !== "waiting") return;
      if (blocker !== undefined) {
        await this.#gate.close();
        await this.#resumeApplier();
        if (integer(blocker, "seconds") >= series.seconds) quietAt = waited() + series.gapMs;
        this.#parts.onWait(describeSession(blocker));
      } else if (waited() >= quietAt) {
        this.#applier ??= await this.#parts.pauseApplier?.() ?? null;
        await this.#gate.open();
      }
      if (waited() > limitMs && (blocker !== undefined || waited() > limitMs + 2 * series.gapMs)) {
        if (this.#blockedDdl !== null) return this.#yieldTo(this.#blockedDdl);
        const session = blocker === undefined ? this.#awaited : describeSession(blocker);
        throw new Error(
          `xtrabackup waited ${Math.round(limitMs / 1_000)} s for ${session}, whose statement or ` +
            "table lock would block its global read lock: end that session, or try again later",
        );
      }
    }
  }

  async #limitBlocking(connection: Connection): Promise<void> {
    const locking = stopwatch();
    for (let blocked = stopwatch(); this.#stage === "locking"; await pause(pollMs)) {
      const { request, waiters } = await readWaiters(connection, this.gateId);
      if (waiters === 0) blocked = stopwatch();
      if (request === 0) {
        if (blocked() < blockedMs.granted) continue;
        throw new Error(
          `xtrabackup's global read lock blocked writes for ${blockedMs.granted / 1_000} s while ` +
            'it copied the files outside InnoDB: copy from a replica, or after "xenon cluster read-only"',
        );
      }
      if (blocked() < blockedMs.requested && locking() < waitMs.min) continue;
      const ddl = await readDdl((sql) => connection.query(sql, queryLimits), "waiting");
      if (ddl !== null) return this.#yieldTo(ddl);
      const [blocker] = await connection.query(blockerSql, queryLimits);
      const session = blocker === undefined ? "another session" : describeSession(blocker);
      throw new Error(
        `xtrabackup's global read lock was canceled, because it waited for ${session}: ` +
          "if queries still wait for a table flush, end that session",
      );
    }
  }

  async #resumeApplier(): Promise<void> {
    const applier = this.#applier;
    this.#applier = null;
    await applier?.[Symbol.asyncDispose]();
  }
}

/** The tool's request for the lock stays in the server's queue after the tool has exited. */
export async function cancelRequest(
  connect: GlobalLockParts["connect"],
  gateId: number,
): Promise<void> {
  await using connection = await connect();
  const { request } = await readWaiters(connection, gateId);
  if (request > 0) await connection.query(`KILL ${request}`, queryLimits);
}

async function readWaiters(connection: Connection, gateId: number) {
  const [row = {}] = await connection.query(waitersSql, { ...queryLimits, values: [gateId] });
  const request = integer(row, "request");
  // An applier can deadlock with the request, but a granted lock only delays it.
  return { request, waiters: integer(row, request > 0 ? "waiters" : "clients") };
}

/** A statement that uses no table and takes no lock. It is repeated if a query killer ends it. */
class Gate {
  readonly #parts: GlobalLockParts;
  #session: Connection | null = null;
  #isWanted = false;
  firstId = 0;

  constructor(parts: GlobalLockParts) {
    this.#parts = parts;
  }

  async close(): Promise<void> {
    this.#isWanted = true;
    if (this.#session !== null) return;
    await using stack = new AsyncDisposableStack();
    const session = stack.use(await this.#parts.connect());
    // The process list computes a statement's age from the session's timestamp.
    await session.query(`SET timestamp = UNIX_TIMESTAMP() - ${longQuerySeconds}`, queryLimits);
    if (!this.#isWanted || this.#session !== null) return;
    stack.move();
    this.#session = session;
    this.firstId ||= session.id;
    const repeat = async () => {
      if (this.#session !== session) return;
      this.#session = null;
      session.destroy();
      await this.#restore();
    };
    session.query(gateSql, { deadlineMs: 1_000 * gateSeconds }).then(repeat, repeat);
  }

  /** Tries again, because a server that is busy or still exiting fails a login in other ways. */
  async #restore(): Promise<void> {
    for (let failures = 0;; failures++) {
      await pause(backoffMs({ firstMs: pollMs, maxMs: retryMsMax }, failures));
      try {
        if (this.#isWanted) await this.close();
        return;
      } catch (error) {
        // Without the gate, the tool's own check and the limits on blocking remain.
        if (!(error instanceof DatabaseError) || mayLockAccount(error)) return;
        if (["refused", "unreachable"].includes(error.kind)) {
          // The tool would copy all files before it notices.
          return this.#parts.giveUp("its MySQL server has stopped", "any");
        }
      }
    }
  }

  /** Never rejects. Without the KILL, the server ends the statement within five seconds. */
  async open(): Promise<void> {
    const session = this.#session;
    this.#isWanted = false;
    this.#session = null;
    if (session === null) return;
    session.destroy();
    await using connection = await this.#parts.connect().catch(() => null);
    await connection?.query(`KILL ${session.id}`, queryLimits).catch(() => {});
  }
}
