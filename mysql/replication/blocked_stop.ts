/** Finds a STOP REPLICA that does not end. It holds the channel's lock, which every other STOP needs. */
import { integer, type Query, text } from "../sql/rows.ts";
import { withoutComments } from "../sql/tokens.ts";

const secondsMax = 3;

const longStops = "SELECT PROCESSLIST_ID AS id, LEFT(PROCESSLIST_INFO, 1000) AS info " +
  "FROM performance_schema.threads WHERE PROCESSLIST_COMMAND = 'Query' AND " +
  `PROCESSLIST_TIME > ${secondsMax} AND UPPER(LEFT(PROCESSLIST_INFO, 1000)) LIKE '%STOP%' ` +
  "ORDER BY PROCESSLIST_TIME DESC LIMIT 100";

/** The session that has waited longest; null if there is none, or the server does not respond. */
export async function findBlockedStop(query: Query): Promise<number | null> {
  const rows = await query(longStops).catch(() => []);
  const row = rows.find((one) =>
    /^STOP (REPLICA|SLAVE)\b/i.test(withoutComments(text(one, "info")))
  );
  return row === undefined ? null : integer(row, "id");
}
