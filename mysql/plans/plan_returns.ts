/**
 * Decides which sessions of a read-only server are still returning a connection to their pool.
 *
 * The pool of Connector/Python pings and resets a connection when the application returns it, and
 * raises an error if that fails. If such a session is closed between a commit and its return, the
 * application gets an error for a committed write.
 */

/** A command that a client has sent, from `returnsSql.commands`. */
export interface ClientCommand {
  /** The name of its instrument, such as "statement/sql/commit". */
  readonly name: string;
  readonly text: string;
  readonly errno: number;
  /** The time since it ended; 0 while it runs. */
  readonly ageMs: number;
}

/** The time after a commit for which its session is awaited. Writes are down meanwhile. */
export const returnMs = 500;
/** After a reset, the driver sets autocommit, and then any other variables that are configured. */
const quietMs = 20;
const readOnlyErrors = [1290, 1836];

const ping = "statement/com/Ping";
const reset = "statement/com/Reset Connection";
/** The end of an event name such as `statement/sql/select` or `statement/com/Ping`. */
const harmless = /\/(?:select|set_option|show_\w+|do|begin|rollback|change_db|com\/(?!Execute).*)$/;

/** `commands` are the last ones of a session, the oldest first. */
export function isReturning(commands: readonly ClientCommand[]): boolean {
  const index = commands.findLastIndex(({ name, errno }) => errno === 0 && !harmless.test(name));
  if (index < 0 || commands[index]!.ageMs >= returnMs) return false;
  const later = commands.slice(index + 1);
  // The request has failed already.
  if (later.some(({ errno }) => readOnlyErrors.includes(errno))) return false;
  const resetAt = later.findIndex(({ name }) => name === reset);
  if (resetAt < 0) return true;
  const setup = later.slice(resetAt);
  // The next request has the connection.
  if (setup.some(({ name }) => name === ping)) return false;
  return !setup.some(({ text }) => /autocommit/i.test(text)) || setup.at(-1)!.ageMs < quietMs;
}

const ownThread = "= (SELECT THREAD_ID FROM performance_schema.threads " +
  "WHERE PROCESSLIST_ID = CONNECTION_ID())";

function commandsIn(table: "current" | "history", threads: string): string {
  return "THREAD_ID AS thread, EVENT_ID AS event, EVENT_NAME AS name, LEFT(SQL_TEXT, 40) AS text, " +
    "MYSQL_ERRNO AS errno, TIMER_END DIV 1000000000 AS ms " +
    `FROM performance_schema.events_statements_${table} ` +
    `WHERE THREAD_ID ${threads} AND NESTING_EVENT_LEVEL = 0`;
}

export const returnsSql = {
  /** The C extension and the pure driver name themselves in different attributes. */
  sessions: "SELECT PROCESSLIST_ID AS Id FROM performance_schema.session_connect_attrs " +
    "WHERE ATTR_NAME IN ('_client_name', '_connector_name') " +
    "AND ATTR_VALUE = 'mysql-connector-python'",
  threads: "SELECT PROCESSLIST_ID AS Id, THREAD_ID AS thread FROM performance_schema.threads " +
    "WHERE PROCESSLIST_ID IS NOT NULL",
  /** A command that ends meanwhile is listed twice. The row of this query has the present time. */
  commands: (threads: readonly number[]) =>
    "SELECT " + [
      commandsIn("current", `IN (${threads.join()})`),
      commandsIn("history", `IN (${threads.join()})`),
      commandsIn("current", ownThread),
    ].join(" UNION ALL SELECT "),
} as const;
