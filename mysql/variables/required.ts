/** The rows of the table that the agent enforces, and those that make a server ineligible. */
import {
  atLeastOf,
  behavior,
  byRole,
  checked,
  identity,
  managed,
  matches,
  perHost,
  type Row,
} from "./entry.ts";

export const enforced: readonly Row[] = [
  ["binlog_error_action", {
    reason: "after an error in the binary log, commits succeed without reaching it or any replica",
    value: "ABORT_SERVER",
    corrected: "member",
    polled: true,
    live: true,
    ...managed,
  }],
  ["innodb_log_checksums", {
    reason: "crash recovery can discard committed transactions",
    value: "ON",
    corrected: "member",
    persisted: true,
    polled: true,
    live: true,
  }],
  ["innodb_flush_log_at_trx_commit", {
    reason:
      "a host crash can lose rows of transactions that stay in the binary log and the GTID set",
    value: "1",
    corrected: "member",
    live: true,
    ...managed,
  }],
  ["protocol_compression_algorithms", {
    reason: "the agent and the replicas cannot log in",
    value: "zlib,zstd,uncompressed",
    safe: matches(/UNCOMPRESSED/),
    corrected: "member",
    persisted: true,
    polled: "the variable protocol_compression_algorithms",
    live: true,
  }],
  ["sync_binlog", {
    reason: "a host crash can lose commits, whose GTIDs are then used again",
    value: "1",
    corrected: "primary",
    live: true,
    ...byRole,
  }],
  ["log_error_verbosity", {
    reason:
      "the error log does not show whether a shutdown confirmed unacknowledged commits to clients",
    value: "2",
    safe: atLeastOf(2),
    corrected: "primary",
    live: true,
    ...byRole,
  }],
  ["log_warnings", { reason: "it changes log_error_verbosity", ...byRole }],
  ["read_only super_read_only offline_mode", {
    reason: "a server other than the elected primary can accept writes",
    reserved: true,
    ...byRole,
  }],
  [
    `rpl_semi_sync_source_enabled rpl_semi_sync_source_timeout rpl_semi_sync_source_wait_point
    rpl_semi_sync_source_wait_for_replica_count rpl_semi_sync_source_wait_no_replica
    rpl_semi_sync_replica_enabled`,
    { reason: "commits are confirmed before enough replicas have them", reserved: true, ...byRole },
  ],
  ["gtid_purged", {
    reason: "a rebuilt or restored server reports transactions that it lacks",
    reserved: true,
    ...byRole,
  }],
  ["skip_replica_start", {
    reason: "a restarted server acknowledges commits of a former primary",
    ...perHost,
  }],
  ["replica_net_timeout", {
    reason: "commits wait for a replica that has not noticed a lost connection",
    ...byRole,
  }],
  ["replica_parallel_workers", {
    reason: "this server can lag behind a busy primary, which delays a failover",
    value: "16",
    safe: atLeastOf(16),
    severity: "note",
    live: true,
    ...perHost,
  }],
  ["binlog_group_commit_sync_delay", {
    reason: "the primary cannot be throttled for lagging replicas",
    ...byRole,
  }],
  ["performance_schema_show_processlist", {
    reason: "a fence may not see every session",
    ...perHost,
  }],
  ["clone_valid_donor_list clone_ssl_ca", {
    reason: "a rebuild or backup cannot connect to its donor",
    ...byRole,
  }],
];

export const refused: readonly Row[] = [
  ["gtid_mode", {
    reason: "an election cannot compare the servers",
    value: "ON",
    fix: "set gtid_mode=ON in my.cnf " +
      '(outside a cluster, "xenon cluster add --enable-gtid" does it without a restart)',
    reserved: true,
    ...checked,
  }],
  ["enforce_gtid_consistency", {
    reason: "gtid_mode cannot be ON",
    value: "ON",
    fix: "set enforce_gtid_consistency=ON in my.cnf",
    ...checked,
  }],
  ["log_bin", {
    reason: "no replica can follow this server",
    value: "ON",
    fix: "set log_bin in my.cnf and restart",
  }],
  ["log_replica_updates", {
    reason: "after a promotion, this server cannot send what it received as a replica",
    value: "ON",
  }],
  ["performance_schema", {
    reason: "the sessions of a removed replica or of a previous agent cannot be found",
    value: "ON",
    fix: "set performance_schema=ON in my.cnf and restart; if it is not turned off there, MySQL " +
      "could not allocate its memory, so lower the performance_schema sizes",
  }],
  ["performance_schema_session_connect_attrs_size", {
    reason: "the sessions of a previous agent cannot be identified",
    value: "512",
    // The agent's attributes take 70 bytes; the rest is for later versions.
    safe: (value, other) =>
      Number(value) < 0 || Number(value) >= 128 || other("performance_schema") === "OFF",
    tuning: true,
  }],
  ["innodb_read_only", {
    reason: "the server cannot apply or commit transactions",
    value: "OFF",
    polled: true,
    ...checked,
  }],
  ["innodb_force_recovery", {
    reason: "the server cannot apply or commit transactions, and its data may be damaged",
    value: "0",
    polled: true,
  }],
  ["server_id server_uuid", {
    reason: "replicas with the same value disconnect each other or skip transactions",
    check: "server_id_twice",
    ...identity,
  }],
  ["lower_case_table_names", {
    reason: "table names mean something else than on the other members",
    check: "settings_differ",
    initial: "0",
  }],
  ["innodb_page_size", { reason: "a copy of another member does not start", initial: "16384" }],
  ["innodb_data_file_path", {
    reason: "a copy of another member does not start",
    initial: "ibdata1:12M:autoextend",
    unshared: "names a file or runs code",
    ...perHost,
  }],
  [
    `binlog_do_db binlog_ignore_db replicate_do_db replicate_do_table replicate_ignore_db
    replicate_ignore_table replicate_rewrite_db replicate_wild_do_table replicate_wild_ignore_table`,
    {
      reason: "members with equal GTID sets have different data",
      check: "replica_filtered",
      option: true,
      ...behavior,
    },
  ],
];
