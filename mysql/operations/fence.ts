/** Fences a primary: runs `plan_fence.ts` to completion over connections opened in advance. */

import { type DemoteRequest, isAlreadyReadOnly, readDemoteSnapshot } from "./demote.ts";
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { FenceResult } from "../database_types.ts";
import type { SemiSyncNames } from "../sql/dialect.ts";
import { messageOf } from "../../lib/text.ts";
import {
  fence,
  type FenceAction,
  type FenceFacts,
  type FenceMemory,
  fenceSql,
  fenceStart,
  type Waiting,
} from "../plans/plan_fence.ts";
import { killSessions } from "../client/orphaned_sessions.ts";
import { seesSessions } from "../accounts/privileges.ts";
import type { Sessions } from "../client/sessions.ts";
import { pause, TimeLeft, within } from "../../lib/real_clock.ts";

export interface FenceParts {
  readonly sessions: Sessions;
  readonly request: DemoteRequest;
  readonly deadlineMs: number;
  readonly waiting: Waiting;
  /** Its sessions are closed even if an operator has made it read-only already. */
  readonly wasPrimary?: boolean;
}

/** Turning semi-sync off waits for a server thread that wakes up once a second. */
const releaseMs = 3_000;
/** A pending request wakes the loop when it ends, so faster polling is unnecessary. */
const pollMs = 3;

const noProcessPrivilege =
  "the agent's account lacks the PROCESS privilege, so it cannot find and kill client sessions";

/** Makes the server read-only without confirming an unacknowledged commit. Never throws. */
export async function runFence(parts: FenceParts): Promise<FenceResult> {
  const fenceRun = new FenceRun(parts);
  try {
    return await fenceRun.run();
  } catch (error) {
    return { kind: "mustKill", reason: messageOf(error) };
  }
}

class FenceRun {
  readonly #parts: FenceParts;
  #time: TimeLeft;
  readonly #killed = new Set<number>();
  #memory: FenceMemory = fenceStart;
  /** Whether the previous poll showed no orphaned session. */
  #noOrphans: boolean;

  constructor(parts: FenceParts) {
    this.#parts = parts;
    this.#time = new TimeLeft(parts.deadlineMs);
    this.#noOrphans = orphanIds(parts.sessions).size === 0;
  }

  async run(): Promise<FenceResult> {
    const { request } = this.#parts;
    request.renew();
    let connection = await this.#connection("fence");
    for (let first = true; this.#time.leftMs > 0; first = false) {
      // The connection may have been lost, or killed by an operator.
      if (!connection.usable) connection = await this.#connection("fence");
      const found = await this.#poll(connection);
      if (found === null) continue;
      const idle = this.#noOrphans && this.#parts.wasPrimary !== true;
      if (first && idle && isAlreadyReadOnly(found.seen)) return { kind: "closed" };
      if (first && !seesSessions(this.#parts.sessions.grants)) {
        return { kind: "mustKill", reason: noProcessPrivilege };
      }
      const ended = await this.#act(connection, found);
      if (ended !== null) return ended;
    }
    return {
      kind: "mustKill",
      reason: `it was not read-only within ${this.#parts.deadlineMs} ms`,
    };
  }

  async #act(
    connection: Connection,
    found: { readonly seen: FenceFacts; readonly spelling: SemiSyncNames },
  ): Promise<FenceResult | null> {
    const noOrphansBefore = this.#noOrphans;
    this.#noOrphans = this.#checkOrphans(found.seen);
    const step = fence(this.#memory, found.seen, this.#parts.waiting);
    this.#memory = step.memory;
    for (const action of step.actions) {
      if (action.kind === "mustKillServer") {
        return { kind: "mustKill", reason: action.reason, answers: true };
      }
      if (action.kind === "done") {
        // An abandoned statement could have changed the variable after it was read.
        if (!this.#noOrphans || !noOrphansBefore) continue;
        if (!action.admitClients) await this.#keepClientsOut(connection);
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
        return request.send(await this.#connection("request"), this.#time.leftMs);
      case "kill":
        await killSessions(connection, action.ids, { deadlineMs: this.#time.leftMs });
        for (const id of action.ids) this.#killed.add(id);
        return;
      case "semiSyncOff":
        return await this.#semiSyncOff(spelling);
      case "listFully":
        await connection.query(fenceSql.listFully, { deadlineMs: this.#time.leftMs });
        return;
      default: {
        const rest = pause(pollMs);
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
    // No client can receive a commit confirmation any more, so the fence's deadline is met. The
    // rest is cleanup.
    this.#time = new TimeLeft(Math.max(releaseMs, this.#time.leftMs));
    const release = await this.#connection("release");
    const sql = `SET GLOBAL rpl_semi_sync_${spelling}_enabled = OFF`;
    const run = () => release.query(sql, { deadlineMs: this.#time.leftMs });
    await this.#parts.sessions.stalls.during(run);
  }

  /** Prepared XA transactions exist, and XA COMMIT ignores super_read_only. */
  async #keepClientsOut(connection: Connection): Promise<void> {
    await connection.query("SET GLOBAL offline_mode = ON", { deadlineMs: this.#time.leftMs });
  }

  #checkOrphans(seen: FenceFacts): boolean {
    const orphans = orphanIds(this.#parts.sessions);
    const present = new Set(seen.sessions.map(({ id }) => id).filter((id) => orphans.has(id)));
    this.#parts.sessions.forget([...orphans].filter((id) => !present.has(id)));
    return present.size === 0;
  }

  /** Null if the connection was lost and there is time to retry. */
  async #poll(connection: Connection) {
    const { sessions, request } = this.#parts;
    try {
      return await readDemoteSnapshot(connection, {
        deadlineMs: this.#time.leftMs,
        request,
        killedIds: this.#killed,
        agentConnectionIds: sessions.ids,
      });
    } catch (error) {
      if (error instanceof DatabaseError && error.kind === "lost" && this.#time.leftMs > 1) {
        return null;
      }
      throw error;
    }
  }

  #connection(name: "fence" | "request" | "release"): Promise<Connection> {
    const { sessions, deadlineMs } = this.#parts;
    const withinMs = Math.round(deadlineMs);
    const late = () => new Error(`Cannot connect to the server within ${withinMs} ms`);
    return within(this.#time.leftMs, sessions.get(name), late);
  }
}

function orphanIds(sessions: Sessions): ReadonlySet<number> {
  return new Set([...sessions.orphans, ...sessions.waiting]);
}
