/**
 * The features that depend on the MySQL version, with the releases that added and removed each and
 * a reference. Other code calls `has` instead of comparing versions.
 */
import { atLeast, type Version } from "./version.ts";

type Release = `${number}.${number}.${number}`;

interface Span {
  /** The first release that has it. */
  readonly from: Release;
  /** The first release without it. */
  readonly until?: Release;
  readonly source: string;
}

const notes = (release: Release) => `Release Notes ${release}`;
const first = "5.7.9";
const gone = { from: first, until: "8.4.0", source: notes("8.4.0") } as const;

const spans = {
  "the minimum for xenon": { from: first, source: "the oldest release of this table" },

  // Statements, by their first words.
  "SHOW REPLICA STATUS": { from: "8.0.22", source: notes("8.0.22") },
  "SHOW SLAVE STATUS": gone,
  "SHOW REPLICAS": { from: "8.0.22", source: notes("8.0.22") },
  "SHOW SLAVE HOSTS": gone,
  "START REPLICA": { from: "8.0.22", source: notes("8.0.22") },
  "START SLAVE": gone,
  "STOP REPLICA": { from: "8.0.22", source: notes("8.0.22") },
  "STOP SLAVE": gone,
  "RESET REPLICA": { from: "8.0.22", source: notes("8.0.22") },
  "RESET SLAVE": gone,
  "CHANGE REPLICATION SOURCE TO": { from: "8.0.23", source: notes("8.0.23") },
  "CHANGE MASTER TO": gone,
  "SHOW BINARY LOG STATUS": { from: "8.2.0", source: notes("8.2.0") },
  "SHOW MASTER STATUS": gone,
  "RESET BINARY LOGS AND GTIDS": { from: "8.2.0", source: notes("8.2.0") },
  "RESET MASTER": gone,
  "SET PERSIST": { from: "8.0.11", source: "manual, Persisted System Variables" },

  // Clauses and limits.
  "GET_SOURCE_PUBLIC_KEY": { from: "8.0.4", source: `${notes("8.0.4")}, as GET_MASTER_PUBLIC_KEY` },
  "the reloading of certificates": { from: "8.0.16", source: notes("8.0.16") },
  "RETAIN CURRENT PASSWORD": { from: "8.0.14", source: notes("8.0.14") },
  "validating a buffer pool size without effect": {
    from: "8.0.33",
    source: "innodb_buffer_pool_size_validate in ha_innodb.cc; the oldest release that was run",
  },
  "DISABLE ON REPLICA": { from: "8.2.0", source: notes("8.2.0") },
  "account attributes": { from: "8.0.21", source: notes("8.0.21") },
  "host names of 255 bytes": { from: "8.0.17", source: `${notes("8.0.17")}, HOSTNAME_LENGTH` },
  "FOR SHARE NOWAIT": { from: "8.0.1", source: "manual, Locking Reads" },
  "the function JSON_STORAGE_SIZE": { from: "5.7.22", source: notes("5.7.22") },
  "the function JSON_TABLE": { from: "8.0.4", source: notes("8.0.4") },
  "commit times in the binary log": { from: "8.0.1", source: notes("8.0.1") },
  "utf8mb4_0900_ai_ci": { from: "8.0.1", source: notes("8.0.1") },
  "the mode NO_AUTO_CREATE_USER": { from: first, until: "8.0.11", source: notes("8.0.11") },
  "the password of a skipped CREATE USER in the binary log": {
    from: "8.0.11",
    until: "8.4.0",
    source: "seen on 8.0.33, and not on 8.4.2",
  },
  "tags in GTIDs": { from: "8.3.0", source: notes("8.3.0") },

  // Variables and options.
  "variables with replica and source": { from: "8.0.26", source: notes("8.0.26") },
  "the variable skip_slave_start": { from: "8.0.24", source: notes("8.0.24") },
  "event_scheduler is ON by default": { from: "8.0.11", source: notes("8.0.3") },
  "ordered parallel apply by default": {
    from: "8.0.27",
    source: `${notes("8.0.27")}, default of replica_parallel_type`,
  },
  "parallel apply of large events": {
    from: "5.7.20",
    source: "the oldest release tested; earlier ones may stop with error 1864",
  },
  "the variable innodb_redo_log_capacity": { from: "8.0.30", source: notes("8.0.30") },
  "the variable innodb_log_file_size": {
    from: first,
    until: "9.7.0",
    source: "absent from --verbose --help of 9.7.4; earlier 9.x releases were not checked",
  },
  "the variable slave_parallel_type": {
    from: first,
    until: "9.7.0",
    source: "absent from --verbose --help of 9.7.4; earlier 9.x releases were not checked",
  },
  "the variable protocol_compression_algorithms": { from: "8.0.18", source: notes("8.0.18") },
  "the variable transaction_read_only": { from: "5.7.20", source: notes("5.7.20") },
  "the variable performance_schema_show_processlist": {
    from: "8.0.22",
    source: notes("8.0.22"),
  },

  // Plugins and files.
  "the libraries semisync_source and semisync_replica": {
    from: "8.0.26",
    source: "plugin/semisync/semisync_source_plugin.cc",
  },
  "the libraries semisync_master and semisync_slave": {
    from: first,
    until: "9.5.0",
    source: "manual, Installing Semisynchronous Replication",
  },
  "the component classic_hashing": { from: "9.6.0", source: notes("9.6.0") },
  "the plugin clone": { from: "8.0.17", source: notes("8.0.17") },
  "mysql_native_password enabled by default": {
    from: first,
    until: "8.4.0",
    source: `${notes("8.4.0")}; the plugin is gone from 9.0.0 on`,
  },
  "mysqld-auto.cnf format 2": { from: "8.0.30", source: "sql/persisted_variable.cc" },
  "recovery of schema directories": { from: "9.1.0", source: notes("9.1.0") },
  "cascades in the binary log": {
    from: "9.6.0",
    source: "the row event flag USE_SQL_FOREIGN_KEY_F",
  },
  "GTIDs in the undo log": { from: "8.0.17", source: "storage/innobase/clone/clone0repl.cc" },

  // Tables.
  "the data dictionary": { from: "8.0.11", source: "manual, MySQL Data Dictionary" },
  "read-only schemas": { from: "8.0.22", source: "manual, ALTER DATABASE Statement" },
  "replication filter tables": {
    from: "8.0.11",
    source: "manual, The replication_applier_filters Table",
  },
  "the table data_lock_waits": { from: "8.0.1", source: notes("8.0.1") },
  "the table INNODB_LOCK_WAITS": { from: first, until: "8.0.1", source: notes("8.0.1") },
  "the table variables_info": { from: "8.0.11", source: "manual, The variables_info Table" },
  "the applier's current transaction": {
    from: "8.0.0",
    source: "manual, The replication_applier_status_by_worker Table",
  },
  "the table INNODB_TABLESPACES": {
    from: "8.0.11",
    source: "manual, INNODB_TABLESPACES",
  },
  "the table INNODB_SYS_TABLESPACES": {
    from: first,
    until: "8.0.11",
    source: "manual, INNODB_TABLESPACES",
  },
  "expressions in the data dictionary": {
    from: "8.0.16",
    source: "manual, The INFORMATION_SCHEMA CHECK_CONSTRAINTS Table",
  },
  "histograms": { from: "8.0.3", source: "manual, Optimizer Statistics" },
  "the table LIBRARIES": { from: "9.2.0", source: notes("9.2.0") },
  "error summary tables": { from: "8.0.11", source: "manual, Error Summary Tables" },
  "the table log_status": { from: "8.0.11", source: "manual, The log_status Table" },
  "the table keyring_component_status": {
    from: "8.0.24",
    source: "manual, The keyring_component_status Table",
  },

  // Privileges.
  "dynamic privileges": { from: "8.0.11", source: "manual, Static Versus Dynamic Privileges" },
  "partial revokes": { from: "8.0.16", source: notes("8.0.16") },
  "the privilege SYSTEM_USER": { from: "8.0.16", source: notes("8.0.16") },
} as const satisfies Readonly<Record<string, Span>>;

export type Capability = keyof typeof spans;

export const capabilities = Object.keys(spans) as readonly Capability[];

/** Whether a server of this version has the capability. */
export function has(version: Version, capability: Capability): boolean {
  const { from, until }: Span = spans[capability];
  return isFrom(version, from) && (until === undefined || !isFrom(version, until));
}

const releaseNumbers: Partial<Record<Release, readonly number[]>> = {};

function isFrom(version: Version, release: Release): boolean {
  releaseNumbers[release] ??= release.split(".").map(Number);
  const [major = 0, minor = 0, patch = 0] = releaseNumbers[release];
  return atLeast(version, major, minor, patch);
}

/** MySQL does not support replication to an older series. */
export function replicatesFrom(replica: Version, source: Version): boolean {
  return atLeast(replica, source.major, source.minor, 0);
}
