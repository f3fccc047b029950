/**
 * Selects the client sessions that block a promotion: FLUSH TABLES WITH READ LOCK, a backup, or a
 * dump whose open transaction blocks an ALTER. A client may hold a lock for hours, and the
 * promotion has priority.
 *
 * There are two checks. When the promotion makes no progress: is the applier or the agent waiting
 * for a lock? (A long transaction that is working does not count.) And before the applier is
 * stopped: does a client hold a global lock? A backup lock makes STOP REPLICA fail. A global read
 * lock lets the term marker through, but would block every write on the new primary.
 */

import { materialized } from "../sql/performance_schema.ts";
import { clientSessions, isSystem, type Session } from "./plan_fence.ts";
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";
import { plural } from "../../lib/text.ts";

/** A session with its State from SHOW PROCESSLIST. */
export interface BusySession extends Session {
  readonly state: string;
}

/** A server's sessions, and which of them are the agent's. */
export interface SessionFacts {
  readonly sessions: readonly BusySession[];
  readonly agentConnectionIds: ReadonlySet<number>;
}

/** One session waits for a row that another one has locked. */
export interface RowWait {
  readonly waiter: number;
  readonly blocker: number;
}

/** A session that holds or has requested a global lock. */
export interface ServerLock {
  readonly id: number;
  /** OBJECT_TYPE in performance_schema: "GLOBAL", "COMMIT" or "BACKUP LOCK". */
  readonly type: string;
}

/** The sessions to kill, and what they block the promotion with. */
export interface BlockingSession {
  readonly ids: readonly number[];
  readonly by: string;
}

/**
 * The states for metadata locks, table locks, the global read lock and the backup lock. An
 * applier's other waits (for an event, a preceding transaction or an acknowledgement) do not match.
 */
const lockWait = /^Waiting for (?:.+ lock|table flush)$/;

/**
 * The clients that block the applier or the agent, or null. For a metadata lock it selects all
 * clients, as a fence would, because not every server shows the holder and waits can form chains.
 */
export function waitsForClients(
  facts: SessionFacts & { readonly rowWaits: readonly RowWait[] },
): BlockingSession | null {
  const clients = clientSessions(facts).filter(({ command }) => command !== "Killed");
  const protectedSessions = facts.sessions.filter((session) =>
    isSystem(session) || facts.agentConnectionIds.has(session.id)
  );
  const waiting = protectedSessions.find(({ state }) => lockWait.test(state));
  if (waiting !== undefined) return blocking(clients, `a lock ("${waiting.state}")`);
  const protectedIds = new Set(protectedSessions.map(({ id }) => id));
  const blockers = new Set(
    facts.rowWaits.filter(({ waiter }) => protectedIds.has(waiter)).map(({ blocker }) => blocker),
  );
  return blocking(clients.filter(({ id }) => blockers.has(id)), "locked rows");
}

/** The clients that hold a global lock, or null. */
export function serverLockHolders(
  facts: SessionFacts & { readonly locks: readonly ServerLock[] },
): BlockingSession | null {
  const holders = new Set(facts.locks.map(({ id }) => id));
  // A killed session keeps its lock until it exits.
  const chosen = clientSessions(facts).filter(({ id }) => holders.has(id));
  const ids = new Set(chosen.map(({ id }) => id));
  const global = facts.locks.some(({ id, type }) => ids.has(id) && type !== "BACKUP LOCK");
  const what = global ? "a global read lock (FLUSH TABLES WITH READ LOCK)" : "a backup lock";
  return blocking(chosen, what);
}

/** The log message. */
export function killedMessage({ ids, by }: BlockingSession): string {
  return `killed ${plural(ids.length, "client session")} that blocked the promotion with ${by}`;
}

/** Global locks. Empty if the metadata lock instrument is off, the default in 5.7. */
export const serverLocksQuery = "SELECT t.PROCESSLIST_ID AS id, m.OBJECT_TYPE AS type " +
  "FROM performance_schema.metadata_locks AS m JOIN performance_schema.threads AS t " +
  "ON t.THREAD_ID = m.OWNER_THREAD_ID WHERE m.OBJECT_TYPE IN ('GLOBAL', 'COMMIT', 'BACKUP LOCK') " +
  "AND m.LOCK_TYPE = 'SHARED' AND t.PROCESSLIST_ID IS NOT NULL";

/** The query for row lock waits. A waiter's pair with the holder precedes those with other waiters. */
export function rowWaitsQuery(version: Version): string {
  if (!has(version, "the table data_lock_waits")) {
    return "SELECT r.trx_mysql_thread_id AS waiter, b.trx_mysql_thread_id AS blocker " +
      "FROM information_schema.INNODB_LOCK_WAITS AS w " +
      "JOIN information_schema.INNODB_TRX AS r ON r.trx_id = w.requesting_trx_id " +
      "JOIN information_schema.INNODB_TRX AS b ON b.trx_id = w.blocking_trx_id " +
      "ORDER BY b.trx_state = 'LOCK WAIT'";
  }
  // BLOCKING_THREAD_ID is the thread that created the lock. For a newly inserted row, that is the
  // first waiter, so a holder that has written is found by its transaction. INNODB_TRX is cached and
  // may lack that transaction, in which case the thread is the best information.
  const writers = materialized(
    "SELECT trx_id, trx_mysql_thread_id FROM information_schema.INNODB_TRX " +
      "WHERE trx_rows_modified > 0 AND trx_mysql_thread_id > 0",
  );
  const blocker = "COALESCE(x.trx_mysql_thread_id, b.PROCESSLIST_ID)";
  return `SELECT r.PROCESSLIST_ID AS waiter, ${blocker} AS blocker ` +
    "FROM performance_schema.data_lock_waits AS w " +
    "JOIN performance_schema.threads AS r ON r.THREAD_ID = w.REQUESTING_THREAD_ID " +
    "LEFT JOIN performance_schema.threads AS b ON b.THREAD_ID = w.BLOCKING_THREAD_ID " +
    `LEFT JOIN ${writers} AS x ON x.trx_id = w.BLOCKING_ENGINE_TRANSACTION_ID ` +
    `WHERE r.PROCESSLIST_ID IS NOT NULL AND ${blocker} IS NOT NULL`;
}

function blocking(clients: readonly Session[], by: string): BlockingSession | null {
  return clients.length === 0 ? null : { ids: clients.map(({ id }) => id), by };
}
