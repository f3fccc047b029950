/** Finds client sessions that would delay a switchover. */
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { plural } from "../../lib/text.ts";
import { integer, type Query, rowsOf, text } from "../sql/rows.ts";
import { firstWord } from "../sql/tokens.ts";
import {
  blockingLocks,
  demotionLocks,
  describeLocks,
  lastingLocks,
  releaseLocks,
} from "./locks.ts";

/** Several seconds of work for an applier. */
const rowsMax = 20_000;
/** A write that has already run this long may run much longer. */
const secondsMax = 2;
const ddlVerbs = ["ALTER", "CREATE", "DROP", "OPTIMIZE", "RENAME", "TRUNCATE"];

const sessionColumns = "PROCESSLIST_ID AS id, PROCESSLIST_USER AS user, " +
  "PROCESSLIST_HOST AS host, PROCESSLIST_TIME AS seconds";

const query = `SELECT ${sessionColumns}, ` +
  "trx_rows_modified AS changed FROM information_schema.INNODB_TRX " +
  "JOIN performance_schema.threads ON PROCESSLIST_ID = trx_mysql_thread_id " +
  `WHERE trx_rows_modified > ${rowsMax} OR (trx_rows_modified > 0 AND trx_query IS NOT NULL ` +
  `AND PROCESSLIST_TIME > ${secondsMax}) ORDER BY trx_rows_modified DESC LIMIT 1`;

/** In-place DDL counts no rows. The statement is never shown, since it may contain a secret. */
const longStatementsQuery = `SELECT ${sessionColumns}, LEFT(PROCESSLIST_INFO, 1000) AS info ` +
  "FROM performance_schema.threads WHERE PROCESSLIST_COMMAND = 'Query' AND " +
  `PROCESSLIST_TIME > ${secondsMax} AND PROCESSLIST_INFO REGEXP '${ddlVerbs.join("|")}' LIMIT 500`;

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
 * Describes a large transaction or a long-running write, with the remedy; null if there is none.
 */
export async function largeTransaction(
  connection: Pick<Connection, "query">,
  deadlineMs: number,
): Promise<string | null> {
  const ask = optionalQuery(connection, deadlineMs);
  const [[large], long] = await Promise.all([ask(query), ask(longStatementsQuery)]);
  const row = large ?? long.find((one) => ddlVerbs.includes(firstWord(text(one, "info", ""))));
  if (row === undefined) return null;
  const who = `${text(row, "user", "")}@${text(row, "host", "")}`;
  const advice = `wait for it to finish, or run KILL ${integer(row, "id")}`;
  const changed = large === undefined ? 0 : integer(large, "changed");
  if (changed > rowsMax) {
    return `a transaction of ${who} has changed ${changed} rows and is still open, ` +
      `and writes would be blocked while the new primary applies them: ${advice}`;
  }
  const statement = large === undefined ? "a DDL statement" : "a write";
  return `${statement} of ${who} has run for ${integer(row, "seconds")} s, ` +
    `and writes would be blocked until it ends: ${advice}`;
}

/** An application that locks tables only briefly does not prevent a switchover. */
const briefLockMs = 250;

/** Describes the locks for which super_read_only would wait, with the remedy; null if there are none. */
export async function writeLocks(
  connection: Pick<Connection, "query">,
  deadlineMs: number,
  pause: (ms: number) => Promise<void>,
): Promise<string | null> {
  const ask = optionalQuery(connection, deadlineMs);
  const read = async () => [...await demotionLocks(ask), ...await blockingLocks(ask, "writers")];
  const first = await read();
  const locks = first.length === 0 ? [] : lastingLocks(first, await pause(briefLockMs).then(read));
  return locks.length === 0
    ? null
    : `${describeLocks(locks)}, so the server cannot become read-only: ${releaseLocks(locks).fix}`;
}

/** An account without the privilege for these checks can still demote. */
function optionalQuery(connection: Pick<Connection, "query">, deadlineMs: number): Query {
  return (sql) =>
    connection.query(sql, { deadlineMs }).then(rowsOf, (error) => {
      if (error instanceof DatabaseError && error.kind === "sql") return [];
      throw error;
    });
}
