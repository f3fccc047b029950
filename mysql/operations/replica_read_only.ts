/**
 * Turns super_read_only on for a replica without waiting for its applier.
 *
 * The statement needs the global read lock, so it waits for the statement that the applier is running.
 * That can take hours. If the statement was only partly received, it lasts until there is a new primary,
 * whose election may need this replica. A waiting request already blocks new statements that change data.
 * It is therefore left waiting, the sessions of those statements are closed, and the server counts as
 * read-only. What a privileged session commits nevertheless is found as an errant transaction.
 */
import { endOf, TimeLeft } from "../../lib/real_clock.ts";
import { killSessions, sendKill } from "../client/kill.ts";
import type { Sessions } from "../client/sessions.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { isEmpty } from "../gtid.ts";
import { deadlinesMs } from "../plans/plan.ts";
import {
  blockedWriters,
  fenceSessionOf,
  fenceSql,
  hasBlockedWorker,
  isDeadlockedWithApplier,
} from "../plans/plan_fence.ts";
import { ApplierBusy, readApplying } from "../replication/busy_applier.ts";
import type { Query } from "../sql/rows.ts";
import { type DemoteRequest, requestMsMax } from "./demote.ts";

/** How long a request may wait for the applier before the agent continues without it. */
export const applierWaitMs = 250;

export class ReplicaReadOnly {
  readonly #sessions: Sessions;
  readonly #request: DemoteRequest;
  #waiting: Promise<void> | null = null;
  #blocksWorker = false;

  constructor(sessions: Sessions, request: DemoteRequest) {
    this.#sessions = sessions;
    this.#request = request;
  }

  /** The end of a request that was left waiting for the applier; null if there is none. */
  get waiting(): Promise<void> | null {
    return this.#waiting;
  }

  /** Whether one worker of the applier waits behind the request, which waits for another. */
  get blocksWorker(): boolean {
    return this.#blocksWorker;
  }

  /** @throws {ApplierBusy} while a request waits, because it blocks the agent's writes too. */
  requireNoRequest(): void {
    if (this.#waiting !== null) throw new ApplierBusy("");
  }

  /** @throws {Error} if the statement fails, or waits for anything but the applier. */
  async turnOn(query: Query, deadlineMs: number): Promise<void> {
    const time = new TimeLeft(deadlineMs);
    await this.#send();
    do {
      await endOf(this.#request.ended, applierWaitMs);
      if (this.#request.state === "completed") return;
      if (this.#request.state === "none") break;
      if (!isEmpty(await readApplying(query))) return this.leaveWaiting();
    } while (!time.over);
    throw new Error("Cannot turn super_read_only back on: the statement failed or is blocked");
  }

  /** Call it if only the applier delays the pending request. If that fails, the next poll causes a fence. */
  leaveWaiting(): void {
    this.#waiting ??= this.#watch().finally(() => this.#waiting = null);
  }

  /** Reads facts, in which a waiting request counts as completed. */
  async read(readFacts: () => Promise<ServerFacts>): Promise<ServerFacts> {
    const waitedBefore = this.#waiting !== null;
    const facts = await readFacts();
    const blocksWrites = waitedBefore || this.#waiting !== null;
    if (!blocksWrites) return facts;
    return { ...facts, readOnly: true, superReadOnly: true, readOnlyPending: true };
  }

  async #send(): Promise<void> {
    this.#request.send(await this.#sessions.get("request"), requestMsMax);
  }

  async #watch(): Promise<void> {
    while (this.#request.state === "pending") {
      // After an error, the next round checks again.
      await this.#checkSessions().catch(() => {});
      await endOf(this.#request.ended, applierWaitMs);
    }
    this.#blocksWorker = false;
  }

  async #checkSessions(): Promise<void> {
    const sessions = (await this.#sessions.diagnose(fenceSql.sessions)).map(fenceSessionOf);
    const connection = await this.#sessions.get("diagnostics");
    const limits = { deadlineMs: deadlinesMs.thread };
    // MySQL lets some of them run when it grants the lock, and all if the request is canceled.
    const writers = blockedWriters({ sessions, agentConnectionIds: this.#sessions.ids });
    await killSessions(connection, writers, limits);
    this.#blocksWorker = hasBlockedWorker(sessions);
    const id = this.#request.sessionId;
    if (!isDeadlockedWithApplier(sessions, id)) return;
    await sendKill(connection, { id, what: "query", ...limits });
    await endOf(this.#request.ended, limits.deadlineMs);
    await this.#send();
  }
}
