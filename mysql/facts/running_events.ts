/** The scheduled events that a change of primary would interrupt. */
import { integer, type Query, text } from "../sql/rows.ts";

/** The timer counts picoseconds. Without statement instruments, there are no rows. */
const longEvents = "SELECT PROCESSLIST_ID AS id, " +
  "MAX(IF(OBJECT_TYPE = 'EVENT', CONCAT(OBJECT_SCHEMA, '.', OBJECT_NAME), NULL)) AS name " +
  "FROM performance_schema.threads JOIN performance_schema.events_statements_current " +
  "USING (THREAD_ID) WHERE threads.NAME = 'thread/sql/event_worker' " +
  "GROUP BY PROCESSLIST_ID HAVING MAX(TIMER_WAIT) > 1000000000000 LIMIT 5";

/** Describes those that have run for more than a second. */
export async function runningEvents(query: Query): Promise<string[]> {
  return (await query(longEvents)).map((row) => {
    const name = text(row, "name", "").replace(/\p{C}/gu, "?");
    return `${name === "" ? "an event" : `the event ${name}`} (session ${integer(row, "id")})`;
  });
}
