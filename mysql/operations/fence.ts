/** Fences a primary: runs `plan_fence.ts` to completion over connections opened in advance. */

import {
  type DemoteRequest,
  isAlreadyReadOnly,
  readDemoteSnapshot,
  requestMsMax,
} from "./demote.ts";
import { applierWaitMs, type ReplicaReadOnly } from "./replica_read_only.ts";
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { FenceResult } from "../database_types.ts";
import type { SemiSyncNames } from "../sql/dialect.ts";
import { messageOf, plural } from "../../lib/text.ts";
import {
  fence,
  type FenceAction,
  type FenceFacts,
  type FenceMemory,
  fenceSql,
  type FenceStage,
  fenceStart,
  stageOf,
  type Waiting,
} from "../plans/plan_fence.ts";
import { killSessions } from "../client/kill.ts";
import { seesSessions } from "../accounts/privileges.ts";
import type { Sessions } from "../client/sessions.ts";
import { endOf, pause, stopwatch, TimeLeft } from "../../lib/real_clock.ts";

export interface FenceParts {
  readonly sessions: Sessions;
  readonly request: DemoteRequest;
  /** Omitted by a process that ends with the fence, and so cannot leave a request waiting. */
  readonly replicaReadOnly?: ReplicaReadOnly;
  readonly waiting: Waiting;
  /** Its sessions are closed even if an operator has made it read-only already. */
  readonly wasPrimary?: boolean;
}

/** A slow statement is not abandoned, because a new login would be slower still. */
const limits = { deadlineMs: 3_600_000 };
/** A fence ends if no caller has waited for it for this long. */
const unattendedMs = 2_000;
/** A pending request wakes the loop when it ends, so faster polling is unnecessary. */
const pollMs = 3;
/** The interval grows to this during a long rollback. */
const pollMsMax = 250;

const orphansRun = "a canceled statement of the agent is still running";
const noProcessPrivilege =
  "the agent's account lacks the PROCESS privilege, so it cannot find and kill client sessions";

/** Makes the server read-only without confirming an unacknowledged commit. Starts at once. */
export class FenceRun {
  readonly #ended: Promise<FenceResult>;
  readonly #parts: FenceParts;
  readonly #elapsedMs = stopwatch();
  readonly #killed = new Set<number>();
  #attended = new TimeLeft(unattendedMs);
  #memory: FenceMemory = fenceStart;
  #stage: FenceStage = "started";
  #waitsFor = "the server has not responded yet";
  #result: FenceResult | null = null;
  /** Whether the previous poll showed no orphaned session. */
  #noOrphans: boolean;
  /** False if the server may have been a primary, or the request cannot be left waiting. */
  #maySkipApplier: boolean;
  /** On a replica, prepared XA transactions came by replication, and its readers stay. */
  #wasWritable = false;

  constructor(parts: FenceParts, onEnd: (result: FenceResult) => void = () => {}) {
    this.#parts = parts;
    this.#maySkipApplier = parts.wasPrimary !== true && parts.replicaReadOnly !== undefined;
    this.#noOrphans = orphanIds(parts.sessions).size === 0;
    this.#ended = this.#run().catch((cause): FenceResult => {
      const error = cause instanceof DatabaseError ? cause.kind : "sql";
      return { kind: "failed", stage: this.#stage, error, reason: messageOf(cause) };
    }).then((result) => {
      onEnd(result);
      return this.#result = result;
    });
  }

  /** The result, or the progress after `ms`. */
  async wait(ms: number): Promise<FenceResult> {
    this.#attended = new TimeLeft(Math.max(this.#attended.leftMs, ms + unattendedMs));
    await endOf(this.#ended, ms);
    return this.#result ?? this.#pending();
  }

  #pending(): FenceResult {
    const answeredAt = this.#parts.sessions.openNow("fence")?.answeredAt ?? -Infinity;
    const unresponsiveMs = performance.now() - answeredAt;
    return {
      kind: "pending",
      stage: this.#stage,
      reason: this.#waitsFor,
      unresponsiveMs,
    };
  }

  async #run(): Promise<FenceResult> {
    this.#parts.request.renew();
    while (!this.#attended.over) {
      try {
        const ended = await this.#round(await this.#connection("fence"));
        if (ended !== null) return ended;
      } catch (error) {
        // An operator may have killed the connection, and a login can time out under load.
        const kind = error instanceof DatabaseError ? error.kind : null;
        if (kind !== "lost" && kind !== "timeout") throw error;
        await this.#pause();
      }
    }
    return this.#pending();
  }

  async #round(connection: Connection): Promise<FenceResult | null> {
    const { sessions, request, replicaReadOnly, wasPrimary = false } = this.#parts;
    const fence = { request, killedIds: this.#killed, agentConnectionIds: sessions.ids };
    const found = await readDemoteSnapshot(connection, fence, limits);
    this.#maySkipApplier &&= !found.facts.semiSyncSourceEnabled;
    this.#wasWritable ||= wasPrimary || !found.facts.readOnly;
    const blocksWrites = this.#maySkipApplier && replicaReadOnly?.waiting !== null;
    const isReadOnly = blocksWrites || isAlreadyReadOnly(found.facts);
    if (this.#memory === fenceStart && !wasPrimary && isReadOnly) {
      return await this.#endOrphans(connection, found.facts);
    }
    if (!seesSessions(sessions.grants)) return { kind: "unsafe", reason: noProcessPrivilege };
    const applierBusy = this.#maySkipApplier && found.hasOwnedGtids &&
      this.#elapsedMs() > applierWaitMs;
    return await this.#act(connection, { ...found, facts: { ...found.facts, applierBusy } });
  }

  /** The readers of a server that was not writable stay connected. */
  async #endOrphans(connection: Connection, facts: FenceFacts): Promise<FenceResult | null> {
    if (this.#noOrphans) return { kind: "closed" };
    this.#stage = "sessionsClosed";
    this.#waitsFor = orphansRun;
    this.#noOrphans = this.#checkOrphans(facts);
    await killSessions(connection, [...orphanIds(this.#parts.sessions)], limits);
    if (!this.#noOrphans) await this.#pause();
    return null;
  }

  #pause(): Promise<void> {
    return pause(Math.min(pollMsMax, Math.max(pollMs, this.#elapsedMs() / 20)));
  }

  async #act(
    connection: Connection,
    found: { readonly facts: FenceFacts; readonly spelling: SemiSyncNames },
  ): Promise<FenceResult | null> {
    const noOrphansBefore = this.#noOrphans;
    this.#noOrphans = this.#checkOrphans(found.facts);
    const step = fence(this.#memory, found.facts, this.#parts.waiting);
    this.#memory = step.memory;
    this.#stage = stageOf(step.memory, found.facts);
    for (const action of step.actions) {
      if (action.kind === "unsafe") return action;
      if (action.kind === "done") {
        // An abandoned statement could have changed the variable after it was read.
        if (!this.#noOrphans || !noOrphansBefore) {
          this.#waitsFor = orphansRun;
          if (!this.#noOrphans) await this.#pause();
          continue;
        }
        if (!action.admitClients && this.#wasWritable) await this.#keepClientsOut(connection);
        if (found.facts.request === "pending") this.#parts.replicaReadOnly?.leaveWaiting();
        return { kind: "closed" };
      }
      await this.#do(connection, action, found.spelling);
    }
    return null;
  }

  async #do(connection: Connection, action: FenceAction, spelling: SemiSyncNames): Promise<void> {
    const { request } = this.#parts;
    switch (action.kind) {
      case "requestSuperReadOnly":
        return request.send(await this.#connection("request"), requestMsMax);
      case "kill":
        this.#waitsFor = `closing ${plural(action.ids.length, "client session")}`;
        await killSessions(connection, action.ids, limits);
        for (const id of action.ids) this.#killed.add(id);
        return;
      case "semiSyncOff":
        return await this.#semiSyncOff(spelling);
      case "listFully":
        await connection.query(fenceSql.listFully, limits);
        return;
      case "wait": {
        this.#waitsFor = action.reason;
        const rest = this.#pause();
        await (request.state === "pending" ? Promise.race([request.ended, rest]) : rest);
      }
    }
  }

  /**
   * Turns semi-sync off. Waiting commits end immediately, but the statement returns only when the
   * ack receiver thread wakes up, after up to a second, and blocks all variable reads until then.
   * Killing the dump threads would wake it, but was seen to break other clients' logins.
   */
  async #semiSyncOff(spelling: SemiSyncNames): Promise<void> {
    this.#waitsFor = "turning semi-sync off";
    const release = await this.#connection("release");
    const sql = `SET GLOBAL rpl_semi_sync_${spelling}_enabled = OFF`;
    const run = () => release.query(sql, limits);
    await this.#parts.sessions.stalls.during(run);
  }

  /** Prepared XA transactions exist, and XA COMMIT ignores super_read_only. */
  async #keepClientsOut(connection: Connection): Promise<void> {
    await connection.query("SET GLOBAL offline_mode = ON", limits);
  }

  #checkOrphans(facts: FenceFacts): boolean {
    const orphans = orphanIds(this.#parts.sessions);
    const present = new Set(facts.sessions.map(({ id }) => id).filter((id) => orphans.has(id)));
    this.#parts.sessions.forget([...orphans].filter((id) => !present.has(id)));
    return present.size === 0;
  }

  #connection(name: "fence" | "request" | "release"): Promise<Connection> {
    return this.#parts.sessions.get(name, limits.deadlineMs);
  }
}

function orphanIds(sessions: Sessions): ReadonlySet<number> {
  return new Set([...sessions.orphans, ...sessions.waiting]);
}
