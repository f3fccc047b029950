/**
 * Runs the statements of a plan, each on the right connection and with its timeout. Stops
 * immediately when the operation is canceled.
 */

import type { Connection, QueryOptions } from "../client/client.ts";
import { DatabaseError, secretReason } from "../client/client_error.ts";
import { type Deadline, deadlinesMs, type Statement, waitSliceSeconds } from "../plans/plan.ts";
import { ApplierBusy, findLongTransactions } from "../replication/busy_applier.ts";
import type { Query } from "../sql/rows.ts";
import type { ReplicaReadOnly } from "./replica_read_only.ts";
import type { SchedulerPause } from "./scheduler_pause.ts";
import { superReadOnlyOff, superReadOnlyOn } from "../plans/statements.ts";
import { killOrphanedSessions } from "../client/orphaned_sessions.ts";
import type { Sessions } from "../client/sessions.ts";
import { Periodic } from "../../lib/periodic.ts";
import { after, stopwatch } from "../../lib/real_clock.ts";
import type { Patience } from "../database_types.ts";
import type { DemoteRequest } from "./demote.ts";
import { exclusiveWrite } from "./exclusive_write.ts";
import { guardRelayLog } from "../replication/relay_log_guard.ts";

/** How long a commit may wait for its acknowledgements. */
export type CommitTimeout =
  /** Until the signal is aborted; `progress` is called every second. */
  | { readonly kind: "unbounded"; readonly progress: (message: string) => void }
  /** After `deadlineMs` the commit is left waiting and an error is thrown. */
  | { readonly kind: "bounded"; readonly deadlineMs: number };

export interface RunnerOptions {
  readonly sessions: Sessions;
  /** On abort, no further statement is sent and the running one is abandoned. */
  readonly signal: AbortSignal;
  /** Checked before each statement; false ends the operation. */
  readonly isElectedProcess?: () => boolean;
  /** Timeout of a quick statement. */
  readonly statementMs: number;
  readonly commitTimeout: CommitTimeout;
  readonly patience?: Patience | undefined;
  /** On the primary of a read-only cluster: turns super_read_only back on after `exclusiveWrite`. */
  readonly readOnlyRequest?: DemoteRequest;
  /** Runs `superReadOnlyOn` after super_read_only was turned off on a replica. */
  readonly replicaReadOnly?: ReplicaReadOnly;
  /** Begins before super_read_only is turned off. */
  readonly schedulerPause?: SchedulerPause;
  /** Reports the failure of a statement marked `mayFail`. */
  readonly warn: (message: string) => void;
  /** Called with the duration of each statement. */
  readonly timing?: (what: string, ms: number) => void;
}

export interface GuardedCall<T> {
  /** Completes "Cannot ..." if the operation is canceled. */
  readonly what: string;
  /** True for a commit that may wait for acknowledgements. */
  readonly waits?: boolean;
  readonly run: () => Promise<T>;
}

/** The longest timer, 24 days. A waiting commit ends by acknowledgement or abort. */
const longestMs = 2_147_483_647;
const optionPreventsStatement = 1290;

/** Runs statements for one operation. */
export class StatementRunner implements AsyncDisposable {
  readonly #options: RunnerOptions;
  #marker: Promise<Connection> | null = null;

  constructor(options: RunnerOptions) {
    this.#options = options;
  }

  /** Opens the term marker's connection in the background, to save time later. */
  prepareMarker(): void {
    this.#marker ??= this.#options.sessions.fresh();
    // The statement that uses the connection reports the error.
    this.#marker.catch(() => {});
  }

  /**
   * Runs statements one after the other.
   *
   * @throws {Error} "Cannot <what>: <why>". The remaining statements are not sent, except that
   * super_read_only is turned back on.
   * @throws {ApplierBusy} before any statement is sent; see `superReadOnlyOff`.
   */
  async run(statements: readonly Statement[]): Promise<void> {
    const turnsOff = statements.some(({ kind }) => kind === "superReadOnlyOff");
    const toggles = turnsOff && statements.includes(superReadOnlyOn);
    if (toggles) await this.#checkApplier(statements);
    // After a promotion, `EventScheduler` ends the pause.
    if (turnsOff) await this.#options.schedulerPause?.begin(this.query);
    for (const [index, next] of statements.entries()) {
      const firstOfMarker = statements[index - 1]?.connection !== "marker";
      if (next.connection === "marker" && firstOfMarker) await this.#forgetClosedMarker();
      try {
        await (toggles && next === superReadOnlyOn ? this.#restoreReadOnly() : this.#runOne(next));
      } catch (error) {
        // A canceled operation leaves that to the fence.
        const restores = toggles && statements.includes(superReadOnlyOn, index + 1) &&
          !this.#options.signal.aborted;
        if (restores) await this.#restoreReadOnly();
        throw error;
      }
      const lastOfMarker = statements[index + 1]?.connection !== "marker";
      if (next.connection === "marker" && lastOfMarker) await this.#releaseMarker();
    }
  }

  /** The same toggle around the work of another session. */
  async withoutSuperReadOnly(work: () => Promise<void>): Promise<void> {
    await this.#checkApplier([superReadOnlyOff]);
    await this.run([superReadOnlyOff]);
    try {
      await work();
    } finally {
      if (!this.#options.signal.aborted) await this.#restoreReadOnly();
    }
  }

  /** Runs a quick statement on the "work" connection, and returns its rows. */
  readonly query: Query = async (sql) => {
    const work = await this.#options.sessions.get("work");
    const run = () => work.query(sql, this.#limits("quick"));
    return await this.guarded(work, { what: "read the server's state", run });
  };

  /** Runs a call on a connection; an abort or a missed deadline abandons that connection. */
  async guarded<T>(connection: Connection, call: GuardedCall<T>): Promise<T> {
    const { sessions, signal, isElectedProcess } = this.#options;
    if (signal.aborted || isElectedProcess?.() === false) throw canceledError(call.what, signal);
    const abandon = () => sessions.abandon(connection, call.waits === true ? "waits" : "runs");
    signal.addEventListener("abort", abandon, { once: true });
    try {
      return await call.run();
    } catch (error) {
      if (error instanceof DatabaseError && error.kind !== "sql") abandon();
      if (signal.aborted) throw canceledError(call.what, signal);
      throw error;
    } finally {
      signal.removeEventListener("abort", abandon);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#releaseMarker();
  }

  async #checkApplier(statements: readonly Statement[]): Promise<void> {
    this.#options.replicaReadOnly?.requireNoRequest();
    if (statements.some(({ ignoresBusyApplier }) => ignoresBusyApplier)) return;
    const gtids = await findLongTransactions(this.query);
    if (gtids !== null) throw new ApplierBusy(gtids);
  }

  async #restoreReadOnly(): Promise<void> {
    const { replicaReadOnly, sessions, statementMs } = this.#options;
    if (replicaReadOnly === undefined) return await this.#runOne(superReadOnlyOn);
    // A write that has timed out would block the request.
    await killOrphanedSessions(sessions, statementMs);
    await replicaReadOnly.turnOn(this.query, statementMs);
  }

  async #runOne(next: Statement): Promise<void> {
    const { sessions, signal } = this.#options;
    if (signal.aborted) throw canceledError(next.what, signal);
    if (next.warning !== undefined) this.#options.warn(next.warning);
    const elapsedMs = stopwatch();
    if (next.connection === "marker") this.prepareMarker();
    try {
      const connection = await (next.connection === "marker" && this.#marker !== null
        ? this.#marker
        : sessions.get(next.connection === "marker" ? "work" : next.connection));
      const waits = next.deadline === "acknowledged";
      const query = (sql: string) =>
        connection.query(sql, { deadlineMs: deadlinesMs.thread });
      const guarded = { ...next, query, warn: this.#options.warn };
      const untracked = () => guardRelayLog(guarded, () => this.#send(connection, next));
      const send = () => sessions.threads?.track(next.kind, untracked) ?? untracked();
      const run = () => next.stalls ? sessions.stalls.during(send) : send();
      await this.#despiteReadOnly(connection, { what: next.what, waits, run });
    } catch (error) {
      // The statements that follow a tolerated error depend on their session, as on its sql_log_bin.
      const isTolerated = error instanceof DatabaseError &&
        (isOnlyWarning(next, error) || next.allowedErrors.includes(error.errno));
      if (next.connection === "marker" && !isTolerated) {
        await this.#dropMarker(next.deadline === "acknowledged");
      }
      this.#handleError(next, error);
    }
    this.#options.timing?.(next.what, elapsedMs());
  }

  async #despiteReadOnly(connection: Connection, call: GuardedCall<void>): Promise<void> {
    const { sessions, readOnlyRequest: request } = this.#options;
    const write = () => this.guarded(connection, call);
    try {
      await write();
    } catch (error) {
      const rejected = error instanceof DatabaseError && error.errno === optionPreventsStatement;
      if (!rejected || request === undefined) throw error;
      const query = (on: Connection, sql: string, extraMs = 0) => {
        const limits = this.#limits("thread");
        const run = () => on.query(sql, { ...limits, deadlineMs: limits.deadlineMs + extraMs });
        return this.guarded(on, { what: call.what, run });
      };
      await this.#options.schedulerPause?.begin(this.query);
      await exclusiveWrite({ sessions, request, connection, query }, write);
    }
  }

  async #send(connection: Connection, next: Statement): Promise<void> {
    const { commitTimeout } = this.#options;
    if (next.deadline !== "acknowledged" || commitTimeout.kind === "bounded") {
      await connection.query(next.sql, this.#limits(next.deadline));
      return;
    }
    commitTimeout.progress(next.what);
    const sliceMs = waitSliceSeconds * 1_000;
    using _slices = new Periodic({
      clock: { after },
      run: () => commitTimeout.progress(`still waiting: ${next.what}`),
      intervalMs: sliceMs,
    }).start();
    await connection.query(next.sql, { deadlineMs: longestMs });
  }

  #limits(deadline: Deadline): QueryOptions {
    const { commitTimeout, statementMs, patience } = this.#options;
    if (deadline === "acknowledged" && commitTimeout.kind === "bounded") {
      return { deadlineMs: commitTimeout.deadlineMs };
    }
    const usualMs = deadline === "quick" ? statementMs : deadlinesMs[deadline];
    const deadlineMs = Math.max(usualMs, patience?.ms ?? 0);
    // Only the work of this class grows with the data.
    return { deadlineMs, ...deadline === "thread" && patience && { extend: patience.hasWorked } };
  }

  #handleError(next: Statement, error: unknown): void {
    if (!(error instanceof DatabaseError)) throw error;
    if (next.allowedErrors.includes(error.errno)) return;
    const why = next.secret ? secretReason(error) : error.message;
    const message = `Cannot ${next.what}: ${why}`;
    if (!isOnlyWarning(next, error)) {
      const cause = next.secret ? new DatabaseError(why, { ...error, detail: why }) : error;
      throw new Error(message, { cause });
    }
    this.#options.warn(message);
  }

  /** It may have been killed since it was opened, also by a fence that ran during its login. */
  async #forgetClosedMarker(): Promise<void> {
    if (this.#marker === null) return;
    const [opened] = await Promise.allSettled([this.#marker]);
    if (opened.status === "fulfilled" && !opened.value.usable) await this.#releaseMarker();
  }

  async #releaseMarker(): Promise<void> {
    const marker = this.#marker;
    this.#marker = null;
    if (marker === null) return;
    const [opened] = await Promise.allSettled([marker]);
    if (opened.status === "fulfilled") this.#options.sessions.release(opened.value);
  }

  /** After a failure its session may still hold a GTID or wait for acknowledgements. */
  async #dropMarker(waits: boolean): Promise<void> {
    const marker = this.#marker;
    this.#marker = null;
    if (marker === null) return;
    const [opened] = await Promise.allSettled([marker]);
    if (opened.status === "rejected") return;
    this.#options.sessions.abandon(opened.value, waits ? "waits" : "runs");
  }
}

function canceledError(what: string, signal: AbortSignal): Error {
  return new Error(`Cannot ${what}: the operation was canceled`, { cause: signal.reason });
}

function isOnlyWarning({ mayFail, fatalErrors }: Statement, error: DatabaseError): boolean {
  return mayFail && error.kind === "sql" && !fatalErrors?.includes(error.errno);
}
