/** The system variables of a fake server: those that the agent reads, with MySQL's defaults. */
import { ServerError, unsupported } from "./errors.ts";

type Variables = ReadonlyMap<string, string>;

/** The option file sets the others. */
export const defaults: Readonly<Record<string, string>> = {
  binlog_error_action: "ABORT_SERVER",
  binlog_expire_logs_seconds: "2592000",
  binlog_format: "ROW",
  binlog_group_commit_sync_delay: "0",
  binlog_group_commit_sync_no_delay_count: "0",
  binlog_row_image: "FULL",
  character_set_filesystem: "binary",
  character_set_server: "utf8mb4",
  collation_server: "utf8mb4_0900_ai_ci",
  default_password_lifetime: "0",
  div_precision_increment: "4",
  event_scheduler: "ON",
  gtid_purged: "",
  init_connect: "",
  innodb_data_file_path: "ibdata1:12M:autoextend",
  innodb_fast_shutdown: "1",
  innodb_flush_log_at_trx_commit: "1",
  innodb_force_recovery: "0",
  innodb_log_checksums: "ON",
  innodb_page_size: "16384",
  innodb_read_only: "OFF",
  long_query_time: "10.000000",
  lower_case_table_names: "0",
  max_allowed_packet: "67108864",
  max_binlog_size: "1073741824",
  max_relay_log_size: "0",
  net_read_timeout: "30",
  net_retry_count: "10",
  offline_mode: "OFF",
  partial_revokes: "OFF",
  performance_schema_session_connect_attrs_size: "512",
  performance_schema_show_processlist: "OFF",
  persisted_globals_load: "ON",
  protocol_compression_algorithms: "zlib,zstd,uncompressed",
  read_only: "OFF",
  ssl_ca: "",
  ssl_cert: "",
  replica_exec_mode: "STRICT",
  replica_max_allowed_packet: "1073741824",
  replica_skip_errors: "OFF",
  replica_type_conversions: "",
  skip_networking: "OFF",
  sync_binlog: "1",
  sync_relay_log: "10000",
  system_time_zone: "UTC",
  thread_handling: "one-thread-per-connection",
  time_zone: "SYSTEM",
  version: "9.7.4",
  version_comment: "",
};

const ofPlugins = {
  rpl_semi_sync_source_enabled: "OFF",
  rpl_semi_sync_source_timeout: "10000",
  rpl_semi_sync_source_wait_for_replica_count: "1",
  rpl_semi_sync_source_wait_no_replica: "ON",
  rpl_semi_sync_source_wait_point: "AFTER_SYNC",
  rpl_semi_sync_replica_enabled: "OFF",
};

/** They can be ON or OFF, but are not boolean. */
const enumerations = new Set([
  "gtid_mode",
  "enforce_gtid_consistency",
  "event_scheduler",
  "replica_skip_errors",
]);

export function pluginVariables(plugin: string): readonly (readonly [string, string])[] {
  return Object.entries(ofPlugins).filter(([name]) => name.startsWith(plugin));
}

export function storedValue(variables: Variables, name: string): string {
  const value = variables.get(name);
  if (value !== undefined) return value;
  if (name.startsWith("rpl_semi_sync_")) throw new ServerError(1193, `Unknown variable '${name}'`);
  return unsupported(`the variable ${name}`);
}

/** The value of @@name. */
export function selectedValue(variables: Variables, name: string): string {
  const value = storedValue(variables, name);
  const isBoolean = (value === "ON" || value === "OFF") && !enumerations.has(name);
  return isBoolean ? String(Number(value === "ON")) : value;
}
