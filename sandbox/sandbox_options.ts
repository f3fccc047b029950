/**
 * Generates the my.cnf of a sandbox server: the settings that a cluster node needs, with little
 * memory. Paths are explicit because many servers share a machine. Name resolution and the relay
 * log name keep MySQL's defaults, as on a typical host.
 */

import { has } from "../mysql/capabilities.ts";
import type { Version } from "../mysql/version.ts";

export interface SandboxOptions {
  readonly version: Version;
  readonly serverId: number;
  readonly port: number;
  readonly bindAddress: string;
  readonly socket: string;
  readonly dataDirectory: string;
  readonly pidFile: string;
  readonly errorLog: string;
  /** mysqld refuses to run as root unless configured to. */
  readonly asRoot: boolean;
  /** Extra [mysqld] lines. They come last and so override the others. */
  readonly extraLines: readonly string[];
}

/** Loads no plugins, like the my.cnf of a distribution package. */
export function sandboxOptionFile(options: SandboxOptions): string {
  const { version } = options;
  return [
    "[mysqld]",
    ...(options.asRoot ? ["user=root"] : []),
    ...placeLines(options),
    // The default directory is created by a package. Without it the server does not start.
    "secure_file_priv=",
    "loose_mysqlx=0",
    ...replicationLines(version),
    // Small, because a demo or a test starts several of them on one machine.
    "performance_schema=ON",
    // At their default sizes, these tables cost 140 MB and a third of the start time.
    "loose_performance_schema_digests_size=1000",
    "loose_performance_schema_error_size=0",
    ...["waits", "stages", "statements", "transactions"].map((events) =>
      `loose_performance_schema_events_${events}_history_long_size=0`
    ),
    "innodb_buffer_pool_size=64M",
    redoLogLine(version),
    "max_connections=200",
    ...options.extraLines,
    "",
  ].join("\n");
}

/** The rest of the settings in docs/requirements.md, for a server that an agent manages. */
export function memberLines(version: Version): readonly string[] {
  const renamed = has(version, "variables with replica and source");
  return [
    "skip_name_resolve=ON",
    "log_error_verbosity=2",
    renamed ? "skip_replica_start=ON" : "skip_slave_start=ON",
    "super_read_only=ON",
  ];
}

/** Lets root@localhost log in over TCP. A later line with OFF does not have that effect. */
export function withNameResolution(optionFile: string): string {
  return optionFile.replace("skip_name_resolve=ON\n", "");
}

/** Removes the applier settings, as on a server that was installed with MySQL's defaults. */
export function withDefaultApplier(optionFile: string): string {
  return optionFile.replaceAll(/^\w+_(parallel_workers|parallel_type|commit_order)=.*\n/gm, "");
}

/** A small redo log, because every new server copies a whole data directory. */
export function redoLogLine(version: Version): string {
  return has(version, "the variable innodb_redo_log_capacity")
    ? "innodb_redo_log_capacity=32M"
    : "innodb_log_file_size=16M";
}

function placeLines(options: SandboxOptions): readonly string[] {
  return [
    `server_id=${options.serverId}`,
    `port=${options.port}`,
    `bind_address=${options.bindAddress}`,
    `socket="${options.socket}"`,
    `datadir="${options.dataDirectory}"`,
    `pid_file="${options.pidFile}"`,
    `log_error="${options.errorLog}"`,
  ];
}

/** The settings required for lossless failover. */
function replicationLines(version: Version): readonly string[] {
  const renamed = has(version, "variables with replica and source");
  const ordered = has(version, "ordered parallel apply by default");
  return [
    "log_bin=binlog",
    "gtid_mode=ON",
    "enforce_gtid_consistency=ON",
    renamed ? "log_replica_updates=ON" : "log_slave_updates=ON",
    "sync_binlog=1",
    "innodb_flush_log_at_trx_commit=1",
    // Acknowledged transactions must survive a restart of mysqld.
    "relay_log_recovery=OFF",
    renamed ? "replica_parallel_workers=16" : "slave_parallel_workers=16",
    ...(ordered ? [] : ["slave_parallel_type=LOGICAL_CLOCK"]),
    renamed ? "replica_preserve_commit_order=ON" : "slave_preserve_commit_order=ON",
    renamed ? "replica_net_timeout=4" : "slave_net_timeout=4",
  ];
}
