/**
 * Closes a server for real: the hard fence, and the planned close of a switchover with its way back.
 *
 * The decisions are those of `plan_fence.ts`; here they meet connections that were opened beforehand.
 */

import { type Connection, killAndVerify } from "../client/client.ts";
import type { SemiSyncNames } from "../sql/dialect.ts";
import { largeTransaction } from "../facts/large_transaction.ts";
import { killOrphanedSessions, sessionOf } from "../client/orphaned_sessions.ts";
import {
  type DemoteFacts,
  type FenceFacts,
  fenceSql,
  ownedByClients,
  planDemote,
  planUndoDemote,
} from "../plans/plan_fence.ts";
import { flag, flagOf, type Row, rowsOf, text } from "../sql/rows.ts";
import { purposeUuid } from "../sql/purpose_uuid.ts";
import type { Sessions } from "../client/sessions.ts";
import { endOf, TimeLeft } from "../../lib/real_clock.ts";

/** The request for super_read_only: one at a time, as it may hang behind commits that wait. */
export class DemoteRequest {
  #state: FenceFacts["request"] = "none";
  #ended: Promise<void> = Promise.resolve();
  #sessionId = 0;

  get state(): FenceFacts["request"] {
    return this.#state;
  }

  /** Settled when the present request ends, well or badly; never rejected. */
  get ended(): Promise<void> {
    return this.#ended;
  }

  /** The session that holds the request. */
  get sessionId(): number {
    return this.#sessionId;
  }

  /** Forgets a request that ended; one that hangs stays and is joined. */
  renew(): void {
    if (this.#state === "completed") this.#state = "none";
  }

  /** Sends the request unless one hangs already, and does not wait for it. */
  send(connection: Connection, deadlineMs: number): void {
    if (this.#state === "pending") return;
    this.#state = "pending";
    this.#sessionId = connection.id;
    this.#ended = connection.query(fenceSql.requestSuperReadOnly, { deadlineMs }).then(
      () => void (this.#state = "completed"),
      // The plan sees that the request is gone, and asks for another one.
      () => void (this.#state = "none"),
    );
  }
}

/** What a fence looks at, with the spelling of the semi-sync names that it found. */
export interface DemoteSnapshot {
  readonly seen: FenceFacts;
  readonly words: SemiSyncNames;
}

/** Exact names are found by their index; a pattern would walk through all variables. */
const switchesSql = "SELECT VARIABLE_NAME AS name, VARIABLE_VALUE AS value FROM " +
  "performance_schema.global_variables WHERE VARIABLE_NAME IN " +
  "('rpl_semi_sync_source_enabled', 'rpl_semi_sync_master_enabled', " +
  "'performance_schema_show_processlist')";

export interface SnapshotOptions {
  readonly deadlineMs: number;
  readonly request: DemoteRequest;
  readonly killedIds: ReadonlySet<number>;
  readonly agentConnectionIds: ReadonlySet<number>;
}

/** One look at a server that is being closed; super_read_only is read before the sessions are. */
export async function readDemoteSnapshot(
  connection: Connection,
  options: SnapshotOptions,
): Promise<DemoteSnapshot> {
  const request = options.request.state;
  const limits = { deadlineMs: options.deadlineMs };
  const [flags, list, found, prepared] = await Promise.all([
    connection.query(fenceSql.look, limits),
    connection.query(fenceSql.sessions, limits),
    connection.query(switchesSql, limits),
    connection.query(fenceSql.xaRecover, limits),
  ]);
  const row: Row = rowsOf(flags)[0] ?? {};
  const owned = text(row, "gtid_owned");
  const uuid = text(row, "server_uuid").toLowerCase();
  const switches = rowsOf(found);
  const older = switches.some((one) => text(one, "name").endsWith("master_enabled"));
  const sessions = rowsOf(list).map((one) => ({
    ...sessionOf(one),
    state: text(one, "State", ""),
    info: text(one, "Info", ""),
  }));
  const isOn = (name: RegExp) =>
    switches.some((one) => name.test(text(one, "name")) && flagOf(text(one, "value")));
  return {
    words: older ? "master" : "source",
    seen: {
      superReadOnly: flag(row, "super_read_only"),
      readOnly: flag(row, "read_only"),
      owned: ownedByClients(owned, sessions),
      ownsOwn: [uuid, purposeUuid(uuid)].some((source) => owned.includes(source)),
      request,
      requestId: options.request.sessionId,
      listLacks: isOn(/processlist$/),
      sessions,
      killedIds: options.killedIds,
      agentConnectionIds: options.agentConnectionIds,
      semiSyncSourceEnabled: isOn(/_enabled$/),
      xaPending: prepared.length,
    },
  };
}

/** Closed already, with nothing that could still be acknowledged: super_read_only is complete at 1 and 1. */
export function isAlreadyReadOnly(seen: FenceFacts): boolean {
  return seen.superReadOnly && seen.readOnly && seen.owned === "" && !seen.semiSyncSourceEnabled &&
    seen.request !== "pending";
}

export interface DemoteParts {
  readonly sessions: Sessions;
  readonly request: DemoteRequest;
  readonly signal: AbortSignal;
  /** Does the run of the server that is being closed go on? Another run is never reopened. */
  readonly entitled: () => boolean;
  readonly deadlineMs: number;
}

/** Time for taking a close back: a kill, and two settings. */
const reopenMs = 2_000;
const pollMs = 50;

/**
 * Closes an open server for a switchover and gives its executed set, which is true then, as nobody waits.
 *
 * @throws {Error} when it cannot within the deadline; the sentence says whether it is open again.
 */
export async function demote(parts: DemoteParts): Promise<string> {
  const { sessions, request, deadlineMs } = parts;
  const time = new TimeLeft(deadlineMs);
  request.renew();
  const connection = await sessions.get("fence");
  const look = () => lookAtPlannedClose(connection, request, time.leftMs + reopenMs);
  const first = await look();
  const large = first.readOnly ? null : await largeTransaction(connection, time.leftMs + reopenMs);
  if (large !== null) throw new Error(`Cannot close the server: ${large}`);
  while (true) {
    stopWhenOver(parts);
    const seen = await look();
    const action = planDemote(seen, time.over);
    if (action.kind === "done") return seen.executed;
    if (action.kind === "giveUp") {
      if (first.readOnly) throw new Error(`Cannot close the server: ${action.because}`);
      await takeBack(parts, connection);
      throw new Error(`Cannot close the server: ${action.because}; it is open again`);
    }
    if (action.kind === "requestSuperReadOnly") {
      stopWhenOver(parts);
      request.send(await sessions.get("request"), deadlineMs + reopenMs);
    }
    // Looking on while the request hangs would only keep the look after its end waiting.
    await endOf(request.ended, pollMs);
  }
}

/** Clients wait meanwhile, so it asks for no more than the plan reads. The set is read last: it has all. */
async function lookAtPlannedClose(
  connection: Connection,
  { state: request }: DemoteRequest,
  deadlineMs: number,
): Promise<DemoteFacts & { readonly executed: string }> {
  const ask = (sql: string) => connection.query(sql, { deadlineMs });
  const [[flags = {}], prepared, [set = {}]] = await Promise.all([
    ask(fenceSql.look),
    ask(fenceSql.xaRecover),
    ask("SELECT @@GLOBAL.gtid_executed AS executed"),
  ]);
  return {
    superReadOnly: flag(flags, "super_read_only"),
    readOnly: flag(flags, "read_only"),
    owned: text(flags, "gtid_owned"),
    request,
    xaPending: prepared.length,
    executed: text(set, "executed"),
  };
}

async function takeBack(parts: DemoteParts, connection: Connection): Promise<void> {
  const { sessions, request } = parts;
  const time = new TimeLeft(reopenMs);
  try {
    while (!time.over) {
      const deadlineMs = time.leftMs;
      const seen = await lookAtPlannedClose(connection, request, deadlineMs);
      stopWhenOver(parts);
      const action = planUndoDemote(seen);
      if (action.kind === "done") return;
      if (action.kind === "run") {
        const work = await sessions.get("work");
        stopWhenOver(parts);
        await work.query(action.sql, { deadlineMs });
      } else {
        const id = request.sessionId;
        const result = await killAndVerify(connection, { id, what: "connection", deadlineMs });
        if (result.kind === "stillThere") throw new Error(`its request does not end`);
        await request.ended;
        await killOrphanedSessions(sessions, deadlineMs);
      }
    }
    throw new Error(`it took more than ${reopenMs} ms`);
  } catch (cause) {
    throw new Error("Cannot close the server, and could not open it again: fence it", { cause });
  }
}

/** A fence has taken over, or this is another run of the server: neither may be touched any more. */
function stopWhenOver(parts: DemoteParts): void {
  if (!parts.entitled()) throw new Error("Cannot close the server as planned: it was restarted");
  if (!parts.signal.aborted) return;
  throw new Error("Cannot close the server as planned: a fence has taken over", {
    cause: parts.signal.reason,
  });
}
