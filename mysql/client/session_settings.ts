/**
 * The session variables of every connection that xenon opens. A session inherits the server's
 * global values, and init_connect may change them, so statements would otherwise fail, or return
 * other results, depending on the option file.
 */
import { DatabaseError } from "./client_error.ts";

export interface SessionSetting {
  readonly name: string;
  /** An SQL literal. */
  readonly value: string;
  /** The first release that has it, as in a versioned comment. MariaDB skips those too. */
  readonly since?: number;
}

const year = "31536000";
const unlimited = "18446744073709551615";

/**
 * None needs a privilege, because the replication account and an upstream's account have none.
 * div_precision_increment must not be among them: the generated columns of a table keep the value of
 * the session that opened it, also for the writes of other sessions.
 */
export const sessionSettings: readonly SessionSetting[] = [
  // How statements are read. A server may ignore the character set of the login.
  { name: "sql_mode", value: "'NO_ENGINE_SUBSTITUTION'" },
  { name: "character_set_client", value: "'utf8mb4'" },
  { name: "character_set_results", value: "'utf8mb4'" },
  { name: "collation_connection", value: "'utf8mb4_general_ci'" },
  { name: "time_zone", value: "'+00:00'" },
  { name: "sql_auto_is_null", value: "OFF" },
  // Transactions and locks.
  { name: "autocommit", value: "ON" },
  { name: "completion_type", value: "'NO_CHAIN'" },
  { name: "transaction_read_only", value: "OFF", since: 50720 },
  { name: "transaction_isolation", value: "'REPEATABLE-READ'", since: 50720 },
  { name: "innodb_table_locks", value: "ON" },
  { name: "unique_checks", value: "ON" },
  { name: "foreign_key_checks", value: "ON" },
  // Limits that abort a statement or truncate its result.
  { name: "max_execution_time", value: "0", since: 50708 },
  { name: "sql_select_limit", value: unlimited },
  { name: "max_join_size", value: unlimited },
  { name: "sql_big_selects", value: "ON" },
  { name: "sql_safe_updates", value: "OFF" },
  { name: "group_concat_max_len", value: "16777216" },
  { name: "max_sort_length", value: "1024" },
  { name: "sort_buffer_size", value: "262144" },
  // A fence needs its idle connections, and its super_read_only must outwait a rollback.
  { name: "wait_timeout", value: year },
  { name: "lock_wait_timeout", value: year },
  { name: "innodb_lock_wait_timeout", value: "50" },
  { name: "net_read_timeout", value: "30" },
  { name: "net_write_timeout", value: "60" },
  // These would copy a whole table, or a whole view of information_schema, to a temporary table.
  { name: "sql_buffer_result", value: "OFF" },
  { name: "optimizer_switch", value: "'derived_merge=on'", since: 50706 },
  // Output that is parsed or compared.
  { name: "lc_messages", value: "'en_US'" },
  { name: "sql_quote_show_create", value: "ON" },
  { name: "show_create_table_verbosity", value: "OFF", since: 80011 },
  { name: "terminology_use_previous", value: "'NONE'", since: 80026 },
  { name: "show_gipk_in_create_table_and_information_schema", value: "ON", since: 80030 },
];

/**
 * Added by a session that creates tables, which needs privileges. Such a table was accepted once,
 * perhaps under other settings. innodb_strict_mode stays, because appliers use their own value and
 * would stop.
 */
export const tableCreationSettings: readonly SessionSetting[] = [
  {
    name: "sql_mode",
    value: "'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION'",
  },
  { name: "foreign_key_checks", value: "OFF" },
  { name: "explicit_defaults_for_timestamp", value: "ON" },
  { name: "old_alter_table", value: "OFF" },
  { name: "lock_wait_timeout", value: "1" },
  { name: "sql_require_primary_key", value: "OFF", since: 80013 },
  { name: "sql_generate_invisible_primary_key", value: "OFF", since: 80030 },
  { name: "restrict_fk_on_non_standard_key", value: "OFF", since: 80400 },
];

/**
 * By thread_handling: Percona Server's thread pool, and MySQL Enterprise's. Neither serves its
 * low-priority queue while enough clients wait for row locks.
 */
export const threadPoolSettings: Readonly<Record<string, SessionSetting>> = {
  "pool-of-threads": { name: "thread_pool_high_prio_mode", value: "'statements'" },
  "loaded-dynamically": { name: "thread_pool_high_priority_connection", value: "1" },
};

/** One statement for any release. The first setting must exist in all of them. */
export function setSession(settings: readonly SessionSetting[]): string {
  const assignments = settings.map(({ name, value, since }, index) => {
    const assignment = `${index === 0 ? "" : ", "}${name} = ${value}`;
    return since === undefined ? assignment : ` /*!${since} ${assignment} */`;
  });
  return `SET SESSION ${assignments.join("")}`;
}

const sessionSql = setSession(sessionSettings);

/** Returns whether the server has a thread pool. */
export async function applySessionSettings(
  query: (sql: string) => Promise<readonly Readonly<Record<string, unknown>>[]>,
): Promise<boolean> {
  await query(sessionSql);
  const [row] = await query("SELECT @@GLOBAL.thread_handling AS handling");
  const priority = threadPoolSettings[String(row?.handling)];
  if (priority === undefined) return false;
  await query(setSession([priority])).catch((error) => {
    // Another pool has other variables, and a connection without priority is better than none.
    if (!(error instanceof DatabaseError && error.kind === "sql")) throw error;
  });
  return true;
}

/**
 * For a session that names each table in a statement of its own. Those would fill the table of
 * statement digests, which monitoring and the search for unlogged writes depend on. The change is not
 * replicated, and ends with the session. An account without the privilege stays instrumented.
 */
export async function keepOutOfDigests(query: (sql: string) => Promise<unknown>): Promise<void> {
  const sql = "UPDATE performance_schema.threads SET INSTRUMENTED = 'NO' " +
    "WHERE PROCESSLIST_ID = CONNECTION_ID()";
  await query(sql).catch((error) => {
    if (!(error instanceof DatabaseError && error.kind === "sql")) throw error;
  });
}
