/** The rows of the table that doctor warns about. */
import {
  atLeastOf,
  atMostOf,
  behavior,
  checked,
  code,
  lacks,
  matches,
  path,
  perHost,
  type Row,
  security,
  unlimitedOr,
} from "./entry.ts";
import { logins } from "./warned_logins.ts";

const remove = "remove it from my.cnf and the persisted variables, and restart MySQL";
const isEmpty = matches(/^$/);
const isOff = matches(/^(OFF|FALSE|0)$/);

const durability: readonly Row[] = [
  ["innodb_doublewrite", {
    reason: "a host crash can leave damaged pages, unless the file system writes them atomically",
    value: "ON",
    safe: matches(/^(ON|DETECT_AND_RECOVER)$/),
  }],
  ["innodb_checksum_algorithm", {
    reason: "damaged pages go unnoticed, or the pages of another member are rejected",
    value: "crc32",
    safe: matches(/^(CRC32|STRICT_CRC32|INNODB)$/),
  }],
  ["innodb_checksums", { reason: "damaged pages go unnoticed", value: "ON" }],
  ["innodb_flush_method", {
    reason: "a host crash can lose committed transactions",
    value: "O_DIRECT",
    safe: matches(/^(|FSYNC|FDATASYNC|O_DSYNC|(ALL_)?O_DIRECT(_NO_FSYNC)?)$/),
    tuning: true,
  }],
  ["innodb_log_compressed_pages", {
    reason:
      "crash recovery with another zlib version, as in a backup, can damage compressed tables",
    value: "ON",
    live: true,
  }],
  ["innodb_fast_shutdown", {
    reason: "every shutdown is like a crash, after which an upgraded MySQL does not start",
    value: "1",
    safe: atMostOf(1),
    live: true,
  }],
  ["innodb_force_load_corrupted", { reason: "damaged tables are used", value: "OFF" }],
  ["innodb_corrupt_table_action", {
    reason: "the server keeps running with damaged tables, and no failover replaces it",
    value: "assert",
    live: true,
  }],
  ["innodb_use_global_flush_log_at_trx_commit", {
    reason: "a session can commit without flushing the redo log",
    value: "ON",
    live: true,
  }],
  ["sync_frm", { reason: "a host crash can lose table definitions", value: "ON", live: true }],
  ["delay_key_write", {
    reason: "a crash can damage every MyISAM table, before 8.0 also those with the accounts",
    value: "ON",
    safe: matches(/^(ON|OFF)$/),
    live: true,
  }],
  ["default_storage_engine", {
    reason: "new tables can differ between servers after a crash or a failover",
    value: "InnoDB",
    replayed: true,
    ...behavior,
  }],
  ["enforce_storage_engine", {
    reason: "new tables can differ between servers after a crash or a failover",
    safe: matches(/^(INNODB)?$/),
    fix: remove,
    ...behavior,
  }],
  ["disabled_storage_engines", {
    reason: "the applier cannot create InnoDB tables",
    safe: lacks(/INNODB/),
    fix: remove,
    ...behavior,
  }],
  ["daemon_memcached_option", {
    reason: "memcached clients can write on any member, without the binary log",
    safe: (_, other) => other("daemon_memcached_engine_lib_name") === "",
    fix: "uninstall the plugin daemon_memcached",
  }],
];

const binaryLog: readonly Row[] = [
  ["binlog_format", {
    reason: "some statements can produce different rows on replicas, and none can be rewound",
    value: "ROW",
    live: true,
    ...checked,
    ...behavior,
  }],
  ["binlog_checksum", {
    reason: "an event that a host crash has damaged is applied or archived unnoticed",
    value: "CRC32",
    live: true,
  }],
  ["log_bin_use_v1_row_events", {
    reason: "with binlog_row_value_options = PARTIAL_JSON, updates are logged as events that no " +
      "replica or restore can apply",
    value: "OFF",
    safe: (value, other) => value === "OFF" || other("binlog_row_value_options") === "",
    live: true,
  }],
  ["binlog_order_commits", {
    reason: "XtraBackup may record a position that does not match its copy",
    value: "ON",
    live: true,
    ...checked,
  }],
  ["binlog_expire_logs_seconds", {
    reason: "MySQL deletes binary logs that a restarted replica or the archive still needs",
    value: "2592000",
    safe: (value, other) =>
      unlimitedOr(3_600)(value, other) || other("binlog_expire_logs_auto_purge") === "OFF",
    live: true,
  }],
  ["max_binlog_files", {
    reason: "MySQL deletes binary logs that a replica or the archive may still need, and a " +
      "failover can take longer, because replicas do not rotate their logs early",
    value: "0",
    severity: "note",
  }],
  ["binlog_space_limit", {
    reason: "MySQL deletes binary logs that a replica or the archive may still need",
    value: "0",
    severity: "note",
  }],
  ["binlog_encryption encrypt_binlog", {
    reason: "binary logs cannot be archived, and a former primary cannot be rewound",
    safe: isOff,
    fix: "turn it off if the cluster needs those",
    severity: "note",
    ...security,
  }],
  ["log_error_suppression_list", {
    reason:
      "the error log does not show whether a shutdown confirmed unacknowledged commits to clients",
    safe: lacks(/11145|ER_SEMISYNC_FORCED_SHUTDOWN/),
    fix: "remove MY-011145 from it, also in my.cnf and the persisted variables",
    ...checked,
  }],
  ["log_error_services", {
    reason:
      "the error log does not show whether a shutdown confirmed unacknowledged commits to clients",
    safe: matches(/LOG_SINK_INTERNAL/),
    fix: "add log_sink_internal to it, also in my.cnf and the persisted variables",
    ...checked,
  }],
  ["log_error log_bin_basename log_bin_index", {
    reason: "a former primary cannot be rewound",
    check: "rewind",
    ...path,
  }],
];

const skips = { reason: "as a replica this server can lose changes silently" };

const replication: readonly Row[] = [
  ["max_binlog_cache_size max_binlog_stmt_cache_size", {
    reason: "after its next start, the applier stops at a larger transaction",
    value: "4294967296",
    safe: atLeastOf(2 ** 28),
    live: true,
    ...behavior,
  }],
  ["replica_pending_jobs_size_max", {
    reason: "a larger event delays a parallel applier, and on MySQL 5.7 stops it",
    value: "134217728",
    safe: atLeastOf(2 ** 24),
    live: true,
  }],
  ["replica_skip_errors", { ...skips, safe: matches(/^(OFF)?$/), check: "replica_skips_changes" }],
  ["replica_exec_mode", {
    ...skips,
    value: "STRICT",
    safe: lacks(/IDEMPOTENT/),
    check: "replica_skips_changes",
    ...checked,
  }],
  ["replica_type_conversions", {
    ...skips,
    value: "ALL_NON_LOSSY",
    safe: lacks(/ALL_LOSSY/),
    check: "replica_skips_changes",
    ...checked,
  }],
  ["relay_log_recovery", {
    reason: "each restart discards acknowledged transactions, which makes the server an " +
      "uncertain voter until it has caught up",
    value: "OFF",
    ...checked,
  }],
  ["sync_relay_log", {
    reason: "commits wait while this replica syncs every event; that protects writes only if " +
      "several hosts lose power together",
    value: "10000",
    safe: lacks(/^ON$|^1$/),
    severity: "note",
    live: true,
  }],
  ["relay_log_purge", {
    reason: "relay logs fill the disk unless a script removes them",
    value: "ON",
    severity: "note",
    live: true,
    ...checked,
  }],
  ["relay_log_space_limit", {
    reason: "a lagging or held replica stops acknowledging at that size, and commits can wait",
    value: "0",
    ...checked,
  }],
  ["replica_parallel_type", {
    reason: "parallel workers do not commit in the primary's order",
    value: "LOGICAL_CLOCK",
    ...checked,
    ...perHost,
  }],
  ["replica_preserve_commit_order", {
    reason: "parallel workers do not commit in the primary's order",
    value: "ON",
    ...checked,
    ...perHost,
  }],
  ["replica_sql_verify_checksum", {
    reason: "an event that a host crash has damaged in the relay log is applied",
    value: "ON",
    live: true,
  }],
  ["replica_max_allowed_packet", {
    reason: "a large row stops the receiver, and commits wait for it",
    value: "1073741824",
    safe: (value, other) =>
      Number(value) >= Math.min(2 ** 30, 2 * Number(other("max_allowed_packet"))),
    live: true,
    ...checked,
  }],
  ["replica_transaction_retries", {
    reason: "a deadlock between applier workers stops the applier",
    value: "10",
    safe: atLeastOf(1),
    live: true,
  }],
  ["replica_allow_higher_version_source", {
    reason: "during an upgrade, this server cannot replicate from an upgraded primary",
    value: "ON",
    severity: "note",
    live: true,
  }],
  ["rpl_stop_replica_timeout", {
    reason: "stopping an applier in a large transaction fails, which delays a failover",
    value: "31536000",
    safe: atLeastOf(60),
    live: true,
  }],
  ["server_id_bits", {
    reason: "servers with different IDs can be taken for the same one",
    value: "32",
  }],
  ["transaction_read_only", {
    reason: "applications and the applier cannot write",
    value: "OFF",
    severity: "error",
    session: true,
    ...checked,
    ...behavior,
  }],
  ["init_replica", {
    reason: "each start of the applier runs statements that can change data or its logging",
    safe: isEmpty,
    fix: remove,
    ...code,
  }],
  ["init_file", {
    reason: "each start runs statements that can turn super_read_only off, and change this " +
      "server's data alone",
    safe: isEmpty,
    fix: "make sure that the file changes no data and leaves read_only alone",
    severity: "note",
    ...path,
  }],
  ["init_connect", {
    reason:
      "the writes of clients may not reach the binary log, or may produce other rows on replicas",
    safe: lacks(/SQL_LOG_BIN|BINLOG_FORMAT|GTID_NEXT/),
    fix: "remove sql_log_bin, binlog_format and gtid_next from it",
    ...code,
    ...behavior,
  }],
  ["persisted_globals_load", {
    reason: "if started without the agent, the server may accept errant writes",
    value: "ON",
  }],
];

const jobs: readonly Row[] = [
  ["performance_schema_max_digest_length performance_schema_max_sql_text_length", {
    reason: "MySQL allocates gigabytes at startup, and turns performance_schema off if it cannot",
    value: "1024",
    safe: atMostOf(65_536),
    severity: "note",
    tuning: true,
  }],
  ["innodb_undo_tablespaces", {
    reason: "on 5.7, a copy of a member that has fewer does not start",
    check: "setting_differs",
    ...behavior,
  }],
  [
    `default_table_encryption innodb_encrypt_tables innodb_redo_log_encrypt
    innodb_sys_tablespace_encrypt innodb_undo_log_encrypt`,
    {
      reason: "a backup can be restored only with this server's keyring",
      safe: isOff,
      fix: "keep a copy of the keyring outside the cluster",
      severity: "note",
      ...security,
      ...behavior,
    },
  ],
  ["kill_idle_transaction innodb_kill_idle_transaction", {
    reason: "cluster verify can lose its snapshot while it waits for a replica",
    value: "0",
    severity: "note",
    live: true,
  }],
  ["performance_schema_max_thread_instances performance_schema_max_metadata_locks", {
    reason:
      "beyond that number, the agent does not see the sessions and locks that block a failover",
    value: "-1",
    safe: (value, other) => Number(value) < 0 || Number(value) > Number(other("max_connections")),
  }],
  ["performance_schema_max_thread_classes", {
    reason: "the agent may not see the sessions that block a failover",
    value: "100",
    safe: (value, other) => Number(value) >= (other("log_error_services") === "" ? 50 : 100),
  }],
  [
    `performance_schema_digests_size performance_schema_events_statements_history_long_size`,
    {
      reason: "MySQL allocates gigabytes at startup, and turns performance_schema off if it cannot",
      value: "10000",
      safe: atMostOf(200_000),
      severity: "note",
      tuning: true,
    },
  ],
];

/** Their presence in an option file is unsafe. */
const options: readonly Row[] = ([
  ["skip_grant_tables", {
    reason: "anyone can write on a replica, and no replication account can be created",
    severity: "error",
  }],
  ["abort_replica_event_count disconnect_replica_event_count max_binlog_dump_events", {
    reason: "replication is interrupted on purpose",
  }],
  ["sporadic_binlog_dump_fail", { reason: "replication is interrupted on purpose" }],
  ["tc_heuristic_recover", {
    reason: "crash recovery commits or rolls back transactions regardless of the binary log",
  }],
  ["bootstrap help initialize initialize_insecure validate_config", {
    reason: "mysqld exits at its next start",
  }],
  ["chroot", { reason: "the agent looks for MySQL's files in the wrong place" }],
] satisfies Row[]).map(([names, columns]) => [
  names,
  { ...columns, safe: isOff, fix: "remove it from my.cnf, and restart MySQL", option: true },
]);

export const warned: readonly Row[] = [
  ...durability,
  ...binaryLog,
  ...replication,
  ...logins,
  ...jobs,
  ...options,
];
