/** Work that a replica does in the background, so that it is not part of any downtime. */
import { waitUnless } from "../../lib/clock.ts";
import { after, endOf } from "../../lib/real_clock.ts";
import { messageOf } from "../../lib/text.ts";
import type { Sessions } from "../client/sessions.ts";
import type { AfterDrain, DatabaseSettings } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { flushBinaryLogs } from "../plans/plan_promote.ts";
import { closeRemaining, type DrainParts } from "./drain.ts";

/** The successor's promotion needs this server first, and the active clients reconnect. */
const closeAfterMs = 1_500;
const clearedPollMs = 100;
const statementMs = 60_000;
/** Leaves time for the switchover within the unit's TimeoutStopSec. */
const finishMs = 8_000;
/** Beyond this many files their size grows in proportion, since MySQL opens each one to list them. */
const smallFilesMax = 500;
const rotationRetryMs = 60_000;
const flushMs = 1_000;
/** A former primary waits this long with its rotation, because the successor needs it first. */
const rotateAfterMs = 2_000;

export class ReplicaMaintenance {
  readonly #settings: DatabaseSettings;
  readonly #sessions: Sessions;
  #closing: { readonly abort: AbortController; readonly ended: Promise<void> } | null = null;
  #rotation: Promise<void> | null = null;
  #flush: Promise<unknown> | null = null;
  #rotatedFile = "";
  #failedAt = -Infinity;
  #files = 0;
  /** The last file that this server wrote as the primary, and when it began to replicate. */
  #asPrimary: { readonly file: string; replicatesSince?: number } | null = null;

  constructor(settings: DatabaseSettings, sessions: Sessions) {
    this.#settings = settings;
    this.#sessions = sessions;
  }

  /**
   * Closes the sessions that a demotion has left open. It never reconnects, because a restarted
   * server reuses their IDs.
   */
  closeSessions(parts: DrainParts, ids: ReadonlySet<number>, drain: AfterDrain): void {
    const abort = new AbortController();
    const check = () => abort.signal.throwIfAborted();
    const ended = closeIdle({ ...parts, check, statementMs }, ids, drain, abort.signal)
      .catch((error) => {
        if (abort.signal.aborted || !parts.connection.usable) return;
        parts.warn(`Cannot close the idle sessions of this former primary: ${messageOf(error)}`);
      })
      .finally(() => {
        if (this.#closing?.abort === abort) this.#closing = null;
      });
    this.#closing = { abort, ended };
  }

  get hasSessionsToClose(): boolean {
    return this.#closing !== null;
  }

  notePrimary({ binlogEnd }: ServerFacts): void {
    this.#asPrimary = binlogEnd && { file: binlogEnd.file };
  }

  /**
   * Keeps the current binary log file short. After a promotion, MySQL reads it from its start for a
   * replica that lacks one of its transactions, and writes wait meanwhile. A former primary rotates
   * at any size, because damage in that file may have been the reason for its replacement.
   */
  rotate(facts: ServerFacts): void {
    const { binlogEnd } = facts;
    const { replicaBinlogBytes = 0, now, warn } = this.#settings;
    if (binlogEnd === null || this.#rotation !== null) return;
    const bytesMax = replicaBinlogBytes * Math.max(1, this.#files / smallFilesMax);
    const isDue = this.#isFormerPrimaryDue(facts) || bytesMax > 0 && binlogEnd.position > bytesMax;
    if (!isDue || binlogEnd.file === this.#rotatedFile) return;
    if (now() - this.#failedAt < rotationRetryMs) return;
    // With an open connection the statement starts at once, and so before any promotion.
    if (this.#sessions.openNow("spare") === undefined) return;
    this.#rotation = this.#rotate(binlogEnd.file).catch((error) => {
      this.#failedAt = now();
      warn?.(`Cannot rotate the binary log, so a failover may take longer: ${messageOf(error)}`);
    }).finally(() => this.#rotation = null);
  }

  /**
   * Must precede a promotion: a KILL could cut off the reply to a commit, and a rotation would wait
   * for the term marker.
   */
  async stop(): Promise<void> {
    this.#closing?.abort.abort();
    await this.#closing?.ended;
    if (this.#flush !== null) await endOf(this.#flush, flushMs);
  }

  /** An agent that switches over in order to exit closes the sessions first. */
  async finish(): Promise<void> {
    if (this.#closing !== null) await endOf(this.#closing.ended, finishMs);
  }

  #isFormerPrimaryDue({ binlogEnd, replication }: ServerFacts): boolean {
    if (this.#asPrimary?.file !== binlogEnd?.file) this.#asPrimary = null;
    if (this.#asPrimary === null || replication?.receiver !== "running") return false;
    const now = this.#settings.now();
    return now - (this.#asPrimary.replicatesSince ??= now) >= rotateAfterMs;
  }

  async #rotate(file: string): Promise<void> {
    await using connection = await this.#sessions.dedicated();
    const limit = { deadlineMs: statementMs };
    const flush = async () => {
      // Percona Server then keeps a number of files, and small ones would hold much less.
      const [kept] = await connection.query("SHOW GLOBAL VARIABLES LIKE 'max_binlog_files'", limit);
      if (Number(kept?.Value ?? 0) === 0) await connection.query(flushBinaryLogs, limit);
    };
    await (this.#flush = flush().finally(() => this.#flush = null));
    // A poll may have read the position before the rotation.
    this.#rotatedFile = file;
    this.#files = (await connection.query("SHOW BINARY LOGS", limit)).length;
  }
}

/** Closes idle sessions after `closeAfterMs` and `socketsCleared`. */
async function closeIdle(
  parts: DrainParts,
  ids: ReadonlySet<number>,
  { socketsCleared }: AfterDrain,
  signal: AbortSignal,
): Promise<void> {
  let isCleared = socketsCleared === undefined;
  void socketsCleared?.then(() => isCleared = true);
  await waitUnless(signal, { after }, closeAfterMs);
  while (!isCleared) await waitUnless(signal, { after }, clearedPollMs);
  await closeRemaining(parts, ids);
}
