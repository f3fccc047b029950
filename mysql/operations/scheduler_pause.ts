/**
 * Stops the event scheduler while super_read_only is off on a server that is not a writable primary.
 * MySQL would otherwise run its enabled events, which a former primary or a copy has, as errant transactions.
 */
import { databaseCauseOf, DatabaseError } from "../client/client_error.ts";
import { enabledEventsQuery, setScheduler } from "../plans/events.ts";
import { type Query, type Row, text } from "../sql/rows.ts";

/** The start time of the server, by which a restart is noticed. */
const startQuery = "SELECT UNIX_TIMESTAMP() - VARIABLE_VALUE AS started " +
  "FROM performance_schema.session_status WHERE VARIABLE_NAME = 'Uptime'";

/** ER_EVENTS_DB_ERROR: MySQL 5.7 found mysql.event damaged, and runs no events. */
const eventsUnavailable = 1577;

export class SchedulerPause {
  /** The start time of the server whose scheduler is stopped; null if none is. */
  #started: string | null = null;

  get isActive(): boolean {
    return this.#started !== null;
  }

  /** Changes nothing unless the scheduler is on, and an event is enabled. */
  async begin(query: Query): Promise<void> {
    if ((await listEvents(query, enabledEventsQuery)).length > 0) await this.stop(query);
  }

  /** For a scheduler that is on. */
  async stop(query: Query): Promise<void> {
    this.#started = await startOf(query);
    await query(setScheduler("OFF").sql);
  }

  /** Ends the pause, but leaves the scheduler off. */
  forget(): void {
    this.#started = null;
  }

  async end(query: Query): Promise<void> {
    if (this.#started === null) return;
    if (this.#started === await startOf(query)) await query(setScheduler("ON").sql);
    this.#started = null;
  }
}

/** Runs a query on the events. A server that cannot run events has none. */
export function listEvents(query: Query, sql: string): Promise<readonly Row[]> {
  return query(sql).catch((error) => {
    const { errno } = error instanceof DatabaseError ? error : databaseCauseOf(error) ?? {};
    if (errno !== eventsUnavailable) throw error;
    return [];
  });
}

async function startOf(query: Query): Promise<string> {
  return text((await query(startQuery))[0] ?? {}, "started", "");
}
