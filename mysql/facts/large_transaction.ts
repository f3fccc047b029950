/**
 * A client's transaction that would stretch a switchover: a planned close waits for its statement, and the
 * next leader has to apply it while nobody can write.
 */
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { plural } from "../../lib/plural.ts";
import { integer, rowsOf, text } from "../sql/rows.ts";

/** Some seconds' worth for whoever applies them. */
const rowsMax = 20_000;
/** A statement that writes for so long already may go on for any time. */
const secondsMax = 2;

const whose = "PROCESSLIST_ID AS id, PROCESSLIST_USER AS user, PROCESSLIST_HOST AS host";

const query = `SELECT ${whose}, ` +
  "trx_rows_modified AS changed FROM information_schema.INNODB_TRX " +
  "JOIN performance_schema.threads ON PROCESSLIST_ID = trx_mysql_thread_id " +
  `WHERE trx_rows_modified > ${rowsMax} OR (trx_rows_modified > 0 AND trx_query IS NOT NULL ` +
  `AND PROCESSLIST_TIME > ${secondsMax}) ORDER BY trx_rows_modified DESC LIMIT 1`;

/** What changes a table in place counts no rows. The text stays in the server: it may hold a secret. */
const definitionQuery = `SELECT ${whose}, ` +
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

/** Who has such a transaction or a long DDL under way, and what to do about it; null for nobody. */
export async function largeTransaction(
  connection: Pick<Connection, "query">,
  deadlineMs: number,
): Promise<string | null> {
  const ask = (sql: string) =>
    connection.query(sql, { deadlineMs }).then(rowsOf, (error) => {
      // An account with few privileges may not ask; a planned close is possible all the same.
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
    } s, and nobody could write until it ends`
    : `a transaction of ${who} has changed ${
      plural(integer(row, "changed"), "row")
    } and goes on, ` +
      "and nobody could write while the next leader applies them";
  return `${what}: wait for its end, or end it with KILL ${integer(row, "id")}`;
}
