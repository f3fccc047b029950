/** Finds client sessions that would delay a switchover, or that block writes. */
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { plural } from "../../lib/text.ts";
import { integer, type Query, rowsOf, text } from "../sql/rows.ts";

/** Several seconds of work for an applier. */
const rowsMax = 20_000;
/** A write that has already run this long may run much longer. */
const secondsMax = 2;

const sessionColumns = "PROCESSLIST_ID AS id, PROCESSLIST_USER AS user, PROCESSLIST_HOST AS host";

const query = `SELECT ${sessionColumns}, ` +
  "trx_rows_modified AS changed FROM information_schema.INNODB_TRX " +
  "JOIN performance_schema.threads ON PROCESSLIST_ID = trx_mysql_thread_id " +
  `WHERE trx_rows_modified > ${rowsMax} OR (trx_rows_modified > 0 AND trx_query IS NOT NULL ` +
  `AND PROCESSLIST_TIME > ${secondsMax}) ORDER BY trx_rows_modified DESC LIMIT 1`;

/** In-place DDL counts no rows. The statement text is not read, since it may contain a secret. */
const definitionQuery = `SELECT ${sessionColumns}, ` +
  "PROCESSLIST_TIME AS seconds FROM performance_schema.threads " +
  `WHERE PROCESSLIST_COMMAND = 'Query' AND PROCESSLIST_TIME > ${secondsMax} AND PROCESSLIST_INFO ` +
  "REGEXP '^[[:space:]]*(ALTER|CREATE|DROP|OPTIMIZE|RENAME|TRUNCATE)[[:space:]]' LIMIT 1";

/** Why a switchover would be refused for prepared XA transactions; null if there are none. */
export async function preparedXa(
  connection: Pick<Connection, "query">,
  deadlineMs: number,
): Promise<string | null> {
  const { length } = rowsOf(await connection.query("XA RECOVER", { deadlineMs }));
  if (length === 0) return null;
  const pending = plural(length, "prepared XA transaction is", "prepared XA transactions are");
  return `${pending} pending: run XA COMMIT or XA ROLLBACK for what XA RECOVER lists`;
}

/**
 * Finds client transactions that would lengthen a switchover. The demotion waits for their
 * statements, and the new primary must apply them during the write downtime.
 *
 * Describes a large transaction or long-running DDL, with the remedy; null if there is none.
 */
export async function largeTransaction(
  connection: Pick<Connection, "query">,
  deadlineMs: number,
): Promise<string | null> {
  const ask = (sql: string) =>
    connection.query(sql, { deadlineMs }).then(rowsOf, (error) => {
      // An account without the privilege for this check can still demote.
      if (error instanceof DatabaseError && error.kind === "sql") return [];
      throw error;
    });
  const [[large], [definition]] = await Promise.all([ask(query), ask(definitionQuery)]);
  const row = large ?? definition;
  if (row === undefined) return null;
  const who = `${text(row, "user", "")}@${text(row, "host", "")}`;
  const what = large === undefined
    ? `a DDL statement of ${who} has run for ${
      integer(row, "seconds")
    } s, and writes would be blocked until it ends`
    : `a transaction of ${who} has changed ${
      plural(integer(row, "changed"), "row")
    } and is still open, ` +
      "and writes would be blocked while the new primary applies them";
  return `${what}: wait for it to finish, or run KILL ${integer(row, "id")}`;
}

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

/**
 * Finds a global read lock (FLUSH TABLES WITH READ LOCK), which blocks every write.
 *
 * Null if there is none.
 */
export async function findReadLock(query: Query): Promise<ReadLock | null> {
  const holders = await query(holdersQuery);
  if (holders.length === 0 && (await query(waitersQuery)).length === 0) return null;
  const rows = holders.length > 0 ? holders : await query(historyQuery);
  return {
    sessions: rows.map((row) => ({ id: integer(row, "id"), account: text(row, "account", "") })),
  };
}
