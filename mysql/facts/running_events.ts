/** The scheduled events that a change of primary would interrupt. */
import { integer, type Query, text } from "../sql/rows.ts";

/** The timer counts picoseconds. Without statement instruments, there are no rows. */
const longEvents = "SELECT PROCESSLIST_ID AS id, " +
  "MAX(IF(OBJECT_TYPE = 'EVENT', CONCAT(OBJECT_SCHEMA, '.', OBJECT_NAME), NULL)) AS name " +
  "FROM performance_schema.threads JOIN performance_schema.events_statements_current " +
  "USING (THREAD_ID) WHERE threads.NAME = 'thread/sql/event_worker' " +
  "GROUP BY PROCESSLIST_ID HAVING MAX(TIMER_WAIT) > 1000000000000 LIMIT 20";

export interface RunningEvent {
  readonly session: number;
  /** SCHEMA.NAME; empty between two of its statements. */
  readonly name: string;
}

/** Those that have run for more than a second. */
export async function runningEvents(query: Query): Promise<RunningEvent[]> {
  return (await query(longEvents))
    .map((row) => ({ session: integer(row, "id"), name: text(row, "name", "") }));
}
