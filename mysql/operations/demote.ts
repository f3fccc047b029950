/**
 * Demotes the primary for a switchover, and makes it writable again if that fails. Also holds the
 * status query and the super_read_only request that fencing shares. `plan_fence.ts` makes the
 * decisions; all connections are opened in advance.
 */

import type { Connection } from "../client/client.ts";
import { killAndVerify } from "../client/kill.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { AfterDrain, Drain } from "../database_types.ts";
import {
  awaitStatements,
  awaitTransactions,
  closeSessions,
  closeXaSessions,
  type DrainParts,
  findIdlePool,
  findResettingSessions,
  type KnownSessions,
  mustCloseAll,
  recordsTransactions,
  withAgentHost,
} from "./drain.ts";
import { awaitLockQueues } from "./lock_queue.ts";
import type { SemiSyncNames } from "../sql/dialect.ts";
import { largeTransaction, writeLocks } from "../facts/blockers.ts";
import { killOrphanedSessions } from "../client/orphaned_sessions.ts";
import {
  type DemoteFacts,
  type FenceFacts,
  fenceSessionOf,
  fenceSql,
  ownedByClients,
  planDemote,
  planUndoDemote,
} from "../plans/plan_fence.ts";
import { flag, flagOf, type Row, rowsOf, text } from "../sql/rows.ts";
import type { Sessions } from "../client/sessions.ts";
import { messageOf } from "../../lib/text.ts";
import { endOf, pause, TimeLeft } from "../../lib/real_clock.ts";
import { drainSql, lastPhaseMs } from "../plans/plan_drain.ts";
import { purposeUuid } from "../sql/empty_transaction.ts";

/** The timeout of a request that must stay pending, because it blocks new writes meanwhile. */
export const requestMsMax = 86_400_000;

/**
 * The SET super_read_only statement. Only one runs at a time, since waiting commits can block it.
 */
export class DemoteRequest {
  #state: FenceFacts["request"] = "none";
  #ended: Promise<void> = Promise.resolve();
  #sessionId = 0;
  #sessions: readonly unknown[] | undefined;

  get state(): FenceFacts["request"] {
    return this.#state;
  }

  /** Resolves when the current request succeeds or fails. */
  get ended(): Promise<void> {
    return this.#ended;
  }

  /** The session that runs the request. */
  get sessionId(): number {
    return this.#sessionId;
  }

  /** Resets a completed request. A pending one is kept and reused. */
  renew(): void {
    if (this.#state === "completed") this.#state = "none";
  }

  /** The results of `listSql` after a completed request that was sent with it. */
  get sessions(): readonly unknown[] | undefined {
    return this.#sessions;
  }

  /** Sends the request unless one is pending. Does not wait. */
  send(connection: Connection, deadlineMs: number, listSql?: string): void {
    if (this.#state === "pending") return;
    this.#state = "pending";
    this.#sessionId = connection.id;
    const sql = fenceSql.requestSuperReadOnly + (listSql ? `; ${listSql}` : "");
    this.#ended = connection.query(sql, { deadlineMs }).then(
      (results) => {
        this.#state = "completed";
        this.#sessions = listSql ? results.slice(1) : undefined;
      },
      // The plan sees that no request is pending, and sends another.
      () => void (this.#state = "none"),
    );
  }
}

/** The facts for a fence, and the server's spelling of the semi-sync variables. */
export interface DemoteSnapshot {
  readonly facts: FenceFacts;
  readonly spelling: SemiSyncNames;
  /** A session or an applier is in a transaction that has a GTID. */
  readonly hasOwnedGtids: boolean;
}

/** Exact names use the index; a LIKE pattern would scan all variables. */
const switchesSql = "SELECT VARIABLE_NAME AS name, VARIABLE_VALUE AS value FROM " +
  "performance_schema.global_variables WHERE VARIABLE_NAME IN " +
  "('rpl_semi_sync_source_enabled', 'rpl_semi_sync_master_enabled', " +
  "'performance_schema_show_processlist')";

/** Reads the state of a server being fenced. super_read_only must be read before the sessions. */
export async function readDemoteSnapshot(
  connection: Connection,
  fence: Pick<FenceFacts, "killedIds" | "agentConnectionIds"> & {
    request: DemoteRequest;
  },
  limits: { readonly deadlineMs: number },
): Promise<DemoteSnapshot> {
  const request = fence.request.state;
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
  const older = switches.some((variable) => text(variable, "name").endsWith("master_enabled"));
  const sessions = rowsOf(list).map(fenceSessionOf);
  const isOn = (name: RegExp) =>
    switches.some((variable) =>
      name.test(text(variable, "name")) && flagOf(text(variable, "value"))
    );
  return {
    spelling: older ? "master" : "source",
    hasOwnedGtids: owned !== "",
    facts: {
      superReadOnly: flag(row, "super_read_only"),
      readOnly: flag(row, "read_only"),
      owned: ownedByClients(owned, sessions),
      hasLocalCommit: [uuid, purposeUuid(uuid)].some((source) => owned.includes(source)),
      request,
      requestId: fence.request.sessionId,
      listIncomplete: isOn(/processlist$/),
      sessions,
      killedIds: fence.killedIds,
      agentConnectionIds: fence.agentConnectionIds,
      semiSyncSourceEnabled: isOn(/_enabled$/),
      xaPending: prepared.length,
    },
  };
}

/** Fully read-only (both variables are ON), with no commit that could still be acknowledged. */
export function isAlreadyReadOnly(facts: FenceFacts): boolean {
  return facts.superReadOnly && facts.readOnly && facts.owned === "" &&
    !facts.semiSyncSourceEnabled &&
    facts.request !== "pending";
}

export interface DemoteParts extends Omit<DrainParts, "connection" | "check"> {
  readonly drain: Drain;
  /**
   * switchover: close the application sessions. readOnly: the server remains the primary, so they stay open.
   */
  readonly purpose: "switchover" | "readOnly";
  /** Applications may be connected although the server is read-only. */
  readonly isPrimary: boolean;
  readonly sessions: Sessions;
  readonly request: DemoteRequest;
  readonly signal: AbortSignal;
  /** Whether the same mysqld process is still running. A restarted one is never made writable. */
  readonly isElectedProcess: () => boolean;
  readonly deadlineMs: number;
  /** Receives the idle sessions that a successful demotion has left open. */
  readonly closeLater: (parts: DrainParts, ids: ReadonlySet<number>, drain: AfterDrain) => void;
}

/** A failed undo ends in a fence, so a slow server is waited for. The poll detects a frozen one. */
const undoMs = 300_000;
const pollMs = 50;

/**
 * Drains the primary for a switchover, makes it read-only and closes its application sessions. Returns
 * `gtid_executed`, which is final because no commit is waiting.
 *
 * @throws {Error} on timeout; the message says whether the server is writable again.
 */
export async function demotePrimary(parts: DemoteParts): Promise<string> {
  const { sessions, request, deadlineMs, statementMs } = parts;
  request.renew();
  // A slow query on the connection of the fence would delay it.
  const connection = await sessions.get("work");
  const check = () => throwIfSuperseded(parts);
  const draining = await withAgentHost({ ...parts, connection, check });
  const state = await readDemoteFacts(connection, request, deadlineMs + statementMs);
  // An interim leader was never writable, and its readers stay.
  const hasClients = !state.readOnly || parts.isPrimary;
  const drains = hasClients && state.xaPending === 0;
  // Before the drain, so that a statement that it waits for is not counted as idle time.
  const pool = drains && parts.purpose === "switchover" ? await findIdlePool(draining) : null;
  const mayUseXa = parts.purpose === "readOnly" ||
    drains && pool === null && await mustCloseAll(draining);
  const resetting = drains ? await drain(draining, parts) : new Map();
  try {
    return await stopWrites(draining, parts, { state, hasClients, mayUseXa, pool, resetting });
  } catch (cause) {
    throwIfSuperseded(parts);
    const failure = `${cannot(parts)}: ${messageOf(cause)}`;
    if (state.readOnly) throw new Error(failure, { cause });
    await undoDemote(parts);
    const blocker = await findBlocker(parts).catch(() => null);
    throw new Error(`${failure}${blocker ? `; ${blocker}` : ""}; it is writable again`, { cause });
  }
}

/** Runs after a failed demotion was undone, so that it does not lengthen the write downtime. */
async function findBlocker({ sessions, statementMs }: DemoteParts): Promise<string | null> {
  const connection = await sessions.get("work");
  const list = await connection.query(fenceSql.sessions, { deadlineMs: statementMs });
  return list.some((row) => text(row, "State", "").includes("semi-sync ACK"))
    ? "a commit is waiting for a replica's acknowledgement"
    : await writeLocks(connection, statementMs, pause) ??
      await largeTransaction(connection, statementMs, pause);
}

type DemoteState = DemoteFacts & { readonly executed: string };

/** What is known before writes stop. */
interface Preparation extends KnownSessions {
  readonly state: DemoteState;
  readonly hasClients: boolean;
  /** A session that stays open could then prepare and commit its transaction afterwards. */
  readonly mayUseXa: boolean;
}

async function stopWrites(
  draining: DrainParts,
  parts: DemoteParts,
  { state, hasClients, mayUseXa, ...known }: Preparation,
): Promise<string> {
  const { sessions, request, deadlineMs, statementMs } = parts;
  const closing = { ...draining, connection: await sessions.get("request") };
  const time = new TimeLeft(deadlineMs);
  let idle: ReadonlySet<number> = new Set();
  let action = planDemote(state, false);
  while (action.kind !== "done") {
    if (action.kind === "giveUp") throw new Error(action.reason);
    if (action.kind === "requestSuperReadOnly") {
      closing.connection = await sessions.get("request");
      throwIfSuperseded(parts);
      const listsSessions = hasClients && parts.purpose === "switchover";
      const listSql = listsSessions ? drainSql.sessionsAndXa(known.pool) : undefined;
      request.send(closing.connection, deadlineMs + undoMs, listSql);
      parts.drain.onReadOnly();
    }
    // Polling while the request is pending would only delay the poll that follows it.
    await endOf(request.ended, pollMs);
    await awaitLockQueues({ ...draining, statementMs: time.leftMs + statementMs }, {
      isPending: () => request.state === "pending",
      ended: request.ended,
      time,
      closesSessions: hasClients && parts.purpose === "switchover",
    });
    throwIfSuperseded(parts);
    // Each millisecond before this lets a pool send another write to the read-only server.
    if (hasClients && request.state === "completed") {
      hasClients = false;
      if (parts.purpose === "switchover") {
        idle = await closeSessions(closing, known, request.sessions, time);
      }
      if (mayUseXa) await closeXaSessions(closing);
    }
    state = await readDemoteFacts(draining.connection, request, time.leftMs + statementMs);
    action = planDemote(state, time.over);
  }
  if (idle.size > 0) parts.closeLater(closing, idle, parts.drain);
  return state.executed;
}

/** The server stays writable throughout. Returns the result of `findResettingSessions`. */
async function drain(
  draining: DrainParts,
  parts: DemoteParts,
): Promise<KnownSessions["resetting"]> {
  const { drain, deadlineMs } = parts;
  const queryMs = deadlineMs + parts.statementMs;
  const locks = () => writeLocks(draining.connection, queryMs, pause);
  const blocker = await locks() ??
    (parts.purpose === "switchover"
      ? await largeTransaction(draining.connection, queryMs, pause)
      : null);
  if (blocker !== null) throw new Error(`${cannot(parts)}: ${blocker}`);
  const requireStatementsEnded = async (limitMs: number) => {
    const reason = await awaitStatements(draining, new TimeLeft(limitMs));
    if (reason !== null) throw new Error(`${cannot(parts)}: ${await locks() ?? reason}`);
  };
  // New connections do not wait for a long statement that is already running.
  const total = new TimeLeft(deadlineMs + drain.timeoutMs);
  await requireStatementsEnded(deadlineMs);
  draining.check();
  const lastMs = lastPhaseMs(drain.timeoutMs);
  const time = new TimeLeft(drain.timeoutMs - lastMs);
  await drain.holdConnections();
  const recorded = await recordsTransactions(draining);
  await awaitTransactions(draining, time, { which: "current", recorded });
  // As late as possible, but not between the moment without a transaction and the end of writes.
  const resetting = parts.purpose === "switchover"
    ? await findResettingSessions(draining)
    : new Map();
  const allEnded = await awaitTransactions(draining, new TimeLeft(lastMs), {
    which: "all",
    recorded,
  });
  if (allEnded && recorded) return resetting;
  // An ordinary write must have time to end, however long the first wait took.
  await requireStatementsEnded(Math.max(total.leftMs, deadlineMs / 6));
  return resetting;
}

/**
 * Clients are blocked meanwhile, so this reads only what the plan needs. The GTID set is read last.
 */
async function readDemoteFacts(
  connection: Connection,
  { state: request }: DemoteRequest,
  deadlineMs: number,
): Promise<DemoteState> {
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

function cannot({ purpose }: DemoteParts): string {
  return purpose === "switchover"
    ? "Cannot demote the primary"
    : "Cannot stop writes on the primary";
}

async function undoDemote(parts: DemoteParts): Promise<void> {
  const time = new TimeLeft(undoMs);
  let cause: unknown;
  while (!time.over) {
    throwIfSuperseded(parts);
    try {
      if (await undoStep(parts, time.leftMs)) return;
    } catch (error) {
      cause = error;
      if (!(error instanceof DatabaseError) || error.kind !== "lost") break;
      await pause(pollMs);
    }
  }
  throw new Error(`${cannot(parts)} or make it writable again: it must be fenced`, { cause });
}

/** True if the server is writable. */
async function undoStep(parts: DemoteParts, deadlineMs: number): Promise<boolean> {
  const { sessions, request } = parts;
  const work = await sessions.get("work", deadlineMs);
  const action = planUndoDemote(await readDemoteFacts(work, request, deadlineMs));
  throwIfSuperseded(parts);
  if (action.kind === "run") await work.query(action.sql, { deadlineMs });
  if (action.kind === "killRequest") {
    await killAndVerify(work, { id: request.sessionId, what: "connection", deadlineMs });
    await request.ended;
    await killOrphanedSessions(sessions, deadlineMs);
  }
  return action.kind === "done";
}

/** Throws if a fence has started or the server has restarted. */
function throwIfSuperseded(parts: DemoteParts): void {
  if (!parts.isElectedProcess()) throw new Error(`${cannot(parts)}: it was restarted`);
  if (!parts.signal.aborted) return;
  throw new Error(`${cannot(parts)}: it is being fenced`, {
    cause: parts.signal.reason,
  });
}
