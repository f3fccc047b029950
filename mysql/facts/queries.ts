/** The SQL of a poll. */

import { type Dialect, dialectOf } from "../sql/dialect.ts";
import { dialectOfFacts, type ServerFacts } from "./facts.ts";
import { quoteString } from "../sql/quote.ts";
import type { FactRows } from "./decode.ts";
import { skipSettingColumns } from "../replication/skip_settings.ts";
import type { Query, Row } from "../sql/rows.ts";
import type { Version } from "../version.ts";

type FactQueries = Readonly<Record<keyof FactRows, string>>;

/** The queries are read-only, and none fails if a plugin is missing. */
export function factQueries(dialect: Dialect): FactQueries {
  const skip = dialect.variables.skipReplicaStart;
  const columns = [
    ...plainVariables.map((name) => `@@GLOBAL.${name} AS ${name}`),
    `@@GLOBAL.${dialect.variables.logReplicaUpdates} AS log_replica_updates`,
    `${skip === undefined ? "NULL" : `@@GLOBAL.${skip}`} AS skip_replica_start`,
    `${dialect.hasFilterTables ? filterCount : "0"} AS filter_count`,
    ...skipSettingColumns(dialect.version),
  ];
  return {
    settings: `SELECT ${columns.join(", ")}`,
    semiSync: "SELECT VARIABLE_NAME AS name, VARIABLE_VALUE AS value " +
      "FROM performance_schema.global_variables WHERE VARIABLE_NAME LIKE 'rpl|_semi|_sync|_%' ESCAPE '|' " +
      "UNION ALL SELECT VARIABLE_NAME, VARIABLE_VALUE FROM performance_schema.global_status " +
      "WHERE VARIABLE_NAME LIKE 'Rpl|_semi|_sync|_%' ESCAPE '|' OR VARIABLE_NAME = 'Uptime' " +
      `UNION ALL ${serverTime}`,
    replication: dialect.showReplicaStatus,
    binaryLog: dialect.showBinaryLogStatus,
  };
}

/** Runs a poll on a single connection, for a server that the agent may not manage yet. */
export async function readFactRows(
  query: Query,
  version: Version,
): Promise<Record<keyof FactRows, readonly Row[]>> {
  const queries = factQueries(dialectOf(version));
  return {
    settings: await query(queries.settings),
    semiSync: await query(queries.semiSync),
    replication: await query(queries.replication),
    binaryLog: await query(queries.binaryLog),
  };
}

/** Within one statement, this time less Uptime is exactly the start time of the server. */
const serverTime = "SELECT 'now', UNIX_TIMESTAMP()";

const plainVariables = [
  "version",
  "version_comment",
  "server_uuid",
  "server_id",
  "gtid_executed",
  "gtid_owned",
  "gtid_purged",
  "read_only",
  "super_read_only",
  "offline_mode",
  "gtid_mode",
  "enforce_gtid_consistency",
  "log_bin",
  "log_bin_basename",
  "sync_binlog",
  "innodb_flush_log_at_trx_commit",
  "relay_log_recovery",
  "relay_log_basename",
  "sync_relay_log",
  "performance_schema",
  "performance_schema_session_connect_attrs_size",
  "datadir",
  "lower_case_table_names",
  "init_connect",
  "log_error_verbosity",
  "binlog_group_commit_sync_delay",
] as const;

const filterCount = "(SELECT COUNT(*) FROM performance_schema.replication_applier_filters) + " +
  "(SELECT COUNT(*) FROM performance_schema.replication_applier_global_filters)";

/**
 * Queries the semi-sync variables by name; null if a plugin is missing and might be installed
 * later.
 */
export function namedSemiSyncQuery(
  facts: Pick<ServerFacts, "version" | "semiSyncSource" | "semiSyncReplica">,
): string | null {
  if (!facts.semiSyncSource.installed || !facts.semiSyncReplica.installed) return null;
  const { semiSyncSource: source, semiSyncReplica: replica } = dialectOfFacts(facts);
  const { enabled, timeout, waitCount, waitNoReplica, waitPoint } = source;
  const variables = [enabled, timeout, waitCount, waitNoReplica, waitPoint, replica.enabled];
  const counters = [source.status, source.clients, source.waitSessions, replica.status, "Uptime"];
  return [
    ...variables.map((name) => `SELECT ${quoteString(name)} AS name, @@GLOBAL.${name} AS value`),
    "SELECT VARIABLE_NAME, VARIABLE_VALUE FROM performance_schema.global_status " +
    `WHERE VARIABLE_NAME IN (${counters.map(quoteString).join(", ")})`,
    serverTime,
  ].join(" UNION ALL ");
}

/**
 * The quick poll before a vote. If the source plugin was absent, it may be installed and enabled by
 * now.
 */
export function shortPoll(base: ServerFacts): string {
  const { enabled } = dialectOfFacts(base).semiSyncSource;
  return "SELECT @@GLOBAL.super_read_only AS super_read_only, " +
    "@@GLOBAL.read_only AS read_only, @@GLOBAL.gtid_executed AS gtid_executed, " +
    "@@GLOBAL.gtid_owned AS gtid_owned, " +
    `${base.semiSyncSource.installed ? `@@GLOBAL.${enabled}` : "1"} AS commits_may_wait, ` +
    "channel.CHANNEL_NAME IS NOT NULL AS configured, channel.SERVICE_STATE AS receiver, " +
    "channel.RECEIVED_TRANSACTION_SET AS received FROM (SELECT 1 AS one) AS always LEFT JOIN " +
    "performance_schema.replication_connection_status AS channel ON channel.CHANNEL_NAME = ''";
}
