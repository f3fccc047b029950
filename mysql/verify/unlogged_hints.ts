/**
 * What performance_schema shows of sessions that may have written without the binary log. A digest
 * omits values, and tools set sql_log_bin without writing, so only a comparison proves anything.
 * Times are seconds since 1970.
 */
import { DatabaseError } from "../client/client_error.ts";
import { setSession } from "../client/session_settings.ts";
import { quoteTable, type TableName } from "../facts/engines.ts";
import { systemSchemas, systemSchemasSql } from "../facts/tables.ts";
import { ownLogBinAlias } from "../sql/binary_logging.ts";
import { quoteString } from "../sql/quote.ts";
import { flag, integer, type Query, text } from "../sql/rows.ts";

const digests = "performance_schema.events_statements_summary_by_digest";
const setsLogBin = `DIGEST_TEXT LIKE 'SET %' AND DIGEST_TEXT NOT LIKE '% ${ownLogBinAlias} %' ` +
  "AND LOWER(DIGEST_TEXT) REGEXP 'sql_log_bin`? :?='";
const writeVerbs = "INSERT|REPLACE|UPDATE|DELETE|LOAD|TRUNCATE|CREATE|ALTER|RENAME|CALL|WITH";
const sessionsMax = 100;
export const writtenTablesMax = 2_000;
/** ER_QUERY_TIMEOUT, and ER_FILSORT_ABORT, which 5.7 may report instead. */
const timeoutErrors = [3024, 1028];

export interface Hint {
  /** None of the statements ran before this time. */
  readonly firstSeen: number;
  /** One of them is spelled as in the output of mysqldump. */
  readonly fromDump: boolean;
}

/** A value that changes with every SET statement. It is far cheaper to read than the digests. */
export async function readSetCount(query: Query): Promise<string> {
  const [row = {}] = await query(
    "SELECT COUNT_STAR AS count " +
      "FROM performance_schema.events_statements_summary_global_by_event_name " +
      "WHERE EVENT_NAME = 'statement/sql/set_option'",
  );
  return text(row, "count", "");
}

/** Null unless a session other than xenon's has set sql_log_bin since that time. */
export async function readHint(query: Query, since: number): Promise<Hint | null> {
  const [row = {}] = await query(
    "SELECT COUNT(*) AS count, FLOOR(UNIX_TIMESTAMP(MIN(FIRST_SEEN))) AS first_seen, " +
      "MAX(DIGEST_TEXT LIKE 'SET @@SESSION . `SQL_LOG_BIN` =%') AS from_dump " +
      `FROM ${digests} WHERE LAST_SEEN >= FROM_UNIXTIME(${since.toFixed(3)}) AND ${setsLogBin}`,
  );
  if (integer(row, "count") === 0) return null;
  return { firstSeen: integer(row, "first_seen"), fromDump: flag(row, "from_dump") };
}

/**
 * The threads that have set sql_log_bin in one of their last statements, and so may write later.
 * variables_by_thread has the value itself, but locks every session to copy all its variables.
 */
export async function readHintThreads(query: Query): Promise<readonly number[]> {
  const rows = await query(
    "SELECT DISTINCT THREAD_ID AS id FROM performance_schema.events_statements_history " +
      `WHERE ${setsLogBin} LIMIT ${sessionsMax}`,
  );
  return rows.map((row) => integer(row, "id"));
}

/** For each of these threads that still exists, a value that changes with each of its statements. */
export async function readActivity(
  query: Query,
  threads: readonly number[],
): Promise<ReadonlyMap<number, string>> {
  if (threads.length === 0) return new Map();
  const rows = await query(
    "SELECT THREAD_ID AS id, CONCAT_WS(' ', MAX(EVENT_ID), MAX(END_EVENT_ID)) AS activity " +
      "FROM performance_schema.events_statements_current " +
      `WHERE THREAD_ID IN (${threads.slice(0, sessionsMax).join(", ")}) GROUP BY THREAD_ID`,
  );
  return new Map(rows.map((row) => [integer(row, "id"), text(row, "activity")]));
}

/**
 * The tables that any session has written since that time; some names may not exist. Those of new
 * statements come first, because an application repeats old ones. Changes the session's settings.
 */
export async function readWrittenTables(query: Query, since: number): Promise<TableName[]> {
  const rows = await query(
    `SELECT SCHEMA_NAME AS db, LEFT(DIGEST_TEXT, 400) AS statement FROM ${digests} ` +
      `WHERE LAST_SEEN >= FROM_UNIXTIME(${since}) AND ` +
      `(DIGEST IS NULL OR DIGEST_TEXT REGEXP '^(${writeVerbs}) ' OR ${setsLogBin}) ` +
      `ORDER BY FIRST_SEEN DESC LIMIT ${writtenTablesMax}`,
  );
  const named = rows.flatMap((row) => targetsOf(text(row, "statement", ""), text(row, "db", "")));
  const schemas = [...named.map(({ schema }) => schema), ...rows.map((row) => text(row, "db", ""))];
  // One row without a text counts the statements for which the table had no room.
  const isComplete = rows.length < writtenTablesMax && rows.every((row) => row.statement !== null);
  const used = isComplete ? [...new Set(schemas)].filter(isUserSchema) : null;
  const all = [...named, ...await readUpdatedTables(query, since, used)]
    .filter(({ schema }) => isUserSchema(schema));
  return [...new Map(all.map((table) => [quoteTable(table), table])).values()];
}

function isUserSchema(schema: string): boolean {
  return schema !== "" && !systemSchemas.includes(schema);
}

/**
 * A digest quotes each name, and has spaces around the dot. Without the backticks, `INSERT INTO
 * shop . item` gives the groups `shop` and `item`.
 */
const targetPattern =
  /\b(?:INSERT|REPLACE|^UPDATE|IGNORE|INTO|TRUNCATE|TABLE|EXISTS|TO|CALL|DELETE FROM) `([^`]+)`(?: \. `([^`]+)`)?/g;

/** What the text of a digest names as the target of a write. `schema` is the default schema. */
function targetsOf(statement: string, schema: string): readonly TableName[] {
  return [...statement.matchAll(targetPattern)].map(([, first = "", second]) =>
    second === undefined ? { schema, name: first } : { schema: first, name: second }
  );
}

/**
 * Also finds writes through routines, views, joins and prepared statements. MySQL opens each table
 * for this, so it is given up after a second. Null selects all schemas.
 */
async function readUpdatedTables(query: Query, since: number, schemas: readonly string[] | null) {
  if (schemas?.length === 0) return [];
  await query(setSession([
    { name: "lock_wait_timeout", value: "1" },
    { name: "information_schema_stats_expiry", value: "0", since: 80003 },
  ]));
  const selection = schemas === null
    ? `NOT IN (${systemSchemasSql})`
    : `IN (${schemas.map((schema) => quoteString(schema)).join(", ")})`;
  const rows = await query(
    "SELECT /*+ MAX_EXECUTION_TIME(1000) */ TABLE_SCHEMA AS db, TABLE_NAME AS name " +
      `FROM information_schema.TABLES WHERE TABLE_SCHEMA ${selection} ` +
      `AND UPDATE_TIME >= FROM_UNIXTIME(${since}) LIMIT ${writtenTablesMax}`,
  ).catch((error) => {
    if (error instanceof DatabaseError && timeoutErrors.includes(error.errno)) return [];
    throw error;
  });
  return rows.map((row) => ({ schema: text(row, "db"), name: text(row, "name") }));
}

/** Whether the server would record a statement that it has not seen before. */
export async function recordsDigests(query: Query): Promise<boolean> {
  const [row = {}] = await query(
    "SELECT COUNT(*) = 2 AND @@GLOBAL.performance_schema_digests_size <> 0 AND " +
      `NOT EXISTS (SELECT 1 FROM ${digests} WHERE DIGEST IS NULL) AS records ` +
      "FROM performance_schema.setup_consumers WHERE ENABLED = 'YES' " +
      "AND NAME IN ('global_instrumentation', 'statements_digest')",
  );
  return flag(row, "records");
}
