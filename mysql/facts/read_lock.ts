/** Finds a global read lock (FLUSH TABLES WITH READ LOCK), which blocks every write. */
import { integer, type Query, text } from "../sql/rows.ts";

export interface ReadLock {
  /** The sessions that hold or have requested it; empty if performance_schema does not tell. */
  readonly sessions: readonly { readonly id: number; readonly account: string }[];
}

const sessions = "SELECT PROCESSLIST_ID AS id, CONCAT(PROCESSLIST_USER, '@', PROCESSLIST_HOST) " +
  "AS account FROM performance_schema.threads WHERE PROCESSLIST_ID IS NOT NULL";

const holdersQuery = `${sessions} AND THREAD_ID IN (SELECT OWNER_THREAD_ID FROM ` +
  "performance_schema.metadata_locks WHERE OBJECT_TYPE = 'GLOBAL' AND LOCK_TYPE = 'SHARED') LIMIT 5";

const waitersQuery = `${sessions} AND PROCESSLIST_TIME > 1 AND PROCESSLIST_STATE IN ` +
  "('Waiting for global read lock', 'Waiting for commit lock') LIMIT 1";

/** For servers without the metadata lock instrument, which is off by default in 5.7. */
const historyQuery = `${sessions} AND THREAD_ID IN (SELECT THREAD_ID FROM ` +
  "performance_schema.events_statements_history WHERE MYSQL_ERRNO = 0 GROUP BY THREAD_ID HAVING " +
  "MAX(IF(DIGEST_TEXT REGEXP '^FLUSH .*TABLES? WITH READ LOCK', EVENT_ID, 0)) > " +
  "MAX(IF(EVENT_NAME = 'statement/sql/unlock_tables', EVENT_ID, 0))) LIMIT 5";

/** Null if there is none. */
export async function findReadLock(query: Query): Promise<ReadLock | null> {
  const holders = await query(holdersQuery);
  if (holders.length === 0 && (await query(waitersQuery)).length === 0) return null;
  const rows = holders.length > 0 ? holders : await query(historyQuery);
  return {
    sessions: rows.map((row) => ({ id: integer(row, "id"), account: text(row, "account", "") })),
  };
}
