/**
 * The replication statements and variable names of each MySQL version.
 *
 * 5.7 has only MASTER and SLAVE. 8.0.22, 8.0.23, 8.0.26 and 8.2 added the new keywords in stages,
 * and 8.4 removed the old ones. Plans use the dialect and never check a version number.
 * Manual: https://dev.mysql.com/doc/refman/9.7/en/sql-replication-statements.html
 */

import { cacheLast } from "../../lib/cache_last.ts";
import { has } from "../capabilities.ts";
import { quoteString } from "./quote.ts";
import type { Version } from "../version.ts";

/** The only named channel that xenon creates and removes; see `plan_upstream.ts`. */
export const upstreamChannel = "xenon_upstream";

/** The housekeeping tables of RDS and Aurora, Azure, and Cloud SQL, which that channel ignores. */
export const serviceTables = [
  "mysql.rds\\_%",
  "mysql.aurora\\_%",
  "mysql.\\_\\_%",
  "mysql.heartbeat",
  "mysql.cloudsql%",
] as const;

/** The names of one semi-sync plugin. */
export interface SemiSyncPluginNames {
  readonly plugin: string;
  readonly library: string;
  readonly enabled: string;
  readonly status: string;
}

/** The source plugin also has wait settings and counters. */
export interface SemiSyncSourceNames extends SemiSyncPluginNames {
  readonly timeout: string;
  readonly waitCount: string;
  readonly waitNoReplica: string;
  readonly waitPoint: string;
  readonly clients: string;
  readonly waitSessions: string;
  readonly noTimes: string;
  readonly noTx: string;
  readonly netWaits: string;
}

/** The spelling of the semi-sync names. It depends on the installed plugin, not on the version. */
export type SemiSyncNames = "source" | "master";

/** The settings of a replication channel. */
export interface SourceAddress {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly password: string;
  /** Seconds between two attempts to connect: 1 unless given. */
  readonly connectRetry?: number;
  /** Attempts to connect: unlimited unless given. */
  readonly retries?: number;
  /** Seconds of silence after which the source sends a heartbeat; half of the network timeout unless given. */
  readonly heartbeatPeriodSeconds?: number;
  /**
   * True sets AUTO_POSITION = 1. Omit it while the applier runs: the server rejects the clause
   * then, and keeps its setting.
   */
  readonly autoPosition?: boolean;
  /** If omitted, the channel keeps its delay. The server rejects it while the applier runs. */
  readonly delaySeconds?: number;
  /** Asks the source for its RSA key, which caching_sha2_password needs without TLS: true unless given. */
  readonly getPublicKey?: boolean;
  /** True requires TLS and false disables it. If omitted, the channel keeps its setting. */
  readonly ssl?: boolean;
  /** The trusted CA file; "" accepts any certificate. */
  readonly sslCa?: string;
  /** The certificate must match the source's host name. */
  readonly sslVerifyName?: boolean;
}

export type ChannelTls = Required<Pick<SourceAddress, "ssl" | "sslCa" | "sslVerifyName">>;

/** All statements and names that depend on the version of the server. */
export interface Dialect {
  readonly version: Version;
  readonly showReplicaStatus: string;
  readonly showBinaryLogStatus: string;
  readonly stopReceiver: string;
  readonly startReceiver: string;
  readonly startApplier: string;
  readonly stopApplier: string;
  readonly stopReplica: string;
  readonly startReplica: string;
  /** Deletes the relay log and keeps the source settings. */
  readonly resetReplica: string;
  /** Deletes the source settings and the relay log, including unapplied transactions. */
  readonly resetReplicaAll: string;
  /** Deletes all binary logs and the GTID history. */
  readonly resetBinaryLogs: string;
  /**
   * Makes the next start read-only and, from 8.0.24 on, skip replication. 5.7 needs both in my.cnf.
   */
  readonly persistReadOnly: readonly string[];
  readonly semiSyncNames: SemiSyncNames;
  readonly semiSyncSource: SemiSyncSourceNames;
  readonly semiSyncReplica: SemiSyncPluginNames;
  /** Translates a column name of SHOW REPLICA STATUS, such as "Source_Host", for older versions. */
  readonly column: (name: string) => string;
  /** System variables under their present names; undefined where the version has no such variable. */
  readonly variables: {
    readonly logReplicaUpdates: string;
    readonly skipReplicaStart: string | undefined;
    readonly replicaNetTimeout: string;
    readonly replicaTypeConversions: string;
    readonly replicaExecMode: string;
  };
  /** Whether performance_schema lists replication filters, even without a channel. */
  readonly hasFilterTables: boolean;
}

/**
 * The dialect of a server. The optional arguments override the version's semi-sync spelling if an
 * older source or replica plugin is installed.
 */
export function dialectOf(
  version: Version,
  names?: SemiSyncNames,
  replicaNames = names,
): Dialect {
  const defaultNames = has(version, "variables with replica and source") ? "source" : "master";
  return cachedDialect(version, names ?? defaultNames, replicaNames ?? defaultNames);
}

const cachedDialect = cacheLast(buildDialect);

function buildDialect(
  version: Version,
  semiSyncNames: SemiSyncNames,
  replicaNames: SemiSyncNames,
): Dialect {
  const hasReplicaKeyword = has(version, "SHOW REPLICA STATUS");
  const newNames = has(version, "variables with replica and source");
  const hasBinaryLogKeyword = has(version, "SHOW BINARY LOG STATUS");
  const replica = hasReplicaKeyword ? "REPLICA" : "SLAVE";
  return {
    version,
    showReplicaStatus: `SHOW ${replica} STATUS`,
    showBinaryLogStatus: hasBinaryLogKeyword ? "SHOW BINARY LOG STATUS" : "SHOW MASTER STATUS",
    stopReceiver: `STOP ${replica} IO_THREAD FOR CHANNEL ''`,
    startReceiver: `START ${replica} IO_THREAD FOR CHANNEL ''`,
    startApplier: `START ${replica} SQL_THREAD FOR CHANNEL ''`,
    stopApplier: `STOP ${replica} SQL_THREAD FOR CHANNEL ''`,
    stopReplica: `STOP ${replica} FOR CHANNEL ''`,
    startReplica: `START ${replica} FOR CHANNEL ''`,
    resetReplica: `RESET ${replica} FOR CHANNEL ''`,
    resetReplicaAll: `RESET ${replica} ALL FOR CHANNEL ''`,
    resetBinaryLogs: hasBinaryLogKeyword ? "RESET BINARY LOGS AND GTIDS" : "RESET MASTER",
    persistReadOnly: persistReadOnly(version),
    semiSyncNames,
    semiSyncSource: semiSyncSourceNames(semiSyncNames),
    semiSyncReplica: semiSyncReplicaNames(replicaNames),
    column: (name) =>
      hasReplicaKeyword ? name : name.replace("Source", "Master").replace("Replica_", "Slave_"),
    variables: {
      logReplicaUpdates: newNames ? "log_replica_updates" : "log_slave_updates",
      skipReplicaStart: skipReplicaStart(version),
      replicaExecMode: newNames ? "replica_exec_mode" : "slave_exec_mode",
      replicaNetTimeout: newNames ? "replica_net_timeout" : "slave_net_timeout",
      replicaTypeConversions: newNames ? "replica_type_conversions" : "slave_type_conversions",
    },
    hasFilterTables: has(version, "replication filter tables"),
  };
}

/** For an operator to run on an external replica, which keeps its account and TLS settings. */
export function repointStatements(
  version: Version,
  { host, port }: { readonly host: string; readonly port: number },
): readonly string[] {
  const [replica, verb, source] = has(version, "CHANGE REPLICATION SOURCE TO")
    ? ["REPLICA", "CHANGE REPLICATION SOURCE TO", "SOURCE"]
    : ["SLAVE", "CHANGE MASTER TO", "MASTER"];
  const address = `${source}_HOST = ${quoteString(host)}, ${source}_PORT = ${port}`;
  return [`STOP ${replica}`, `${verb} ${address}, ${source}_AUTO_POSITION = 1`, `START ${replica}`];
}

/** The prefix of the options of CHANGE REPLICATION SOURCE TO. */
export function sourceKeyword(version: Version): "SOURCE" | "MASTER" {
  return has(version, "CHANGE REPLICATION SOURCE TO") ? "SOURCE" : "MASTER";
}

/** One a second for 136 years. */
const retriesMax = 4_294_967_295;

/**
 * The statement that points the default channel at a source.
 *
 * The receiver retries forever. Since 8.4 the default is ten attempts, and 0 means no retry in
 * every version.
 *
 * @throws {RangeError} when a value does not fit; the password is never part of the message.
 */
export function changeSource(dialect: Dialect, to: SourceAddress): string {
  const problem = addressProblem(dialect.version, to);
  if (problem !== null) throw new RangeError(`Cannot point replica at source: ${problem}`);
  const keyword = sourceKeyword(dialect.version);
  const options = [
    `${keyword}_HOST = ${quoteString(to.host)}`,
    `${keyword}_PORT = ${to.port}`,
    `${keyword}_USER = ${quoteString(to.user)}`,
    `${keyword}_PASSWORD = ${quoteString(to.password)}`,
    `${keyword}_CONNECT_RETRY = ${to.connectRetry ?? 1}`,
    `${keyword}_RETRY_COUNT = ${to.retries ?? retriesMax}`,
  ];
  if (to.heartbeatPeriodSeconds !== undefined) {
    options.push(`${keyword}_HEARTBEAT_PERIOD = ${to.heartbeatPeriodSeconds}`);
  }
  if (to.autoPosition === true) options.push(`${keyword}_AUTO_POSITION = 1`);
  if (to.ssl !== undefined) options.push(`${keyword}_SSL = ${to.ssl ? 1 : 0}`);
  if (to.sslCa !== undefined) options.push(`${keyword}_SSL_CA = ${quoteString(to.sslCa)}`);
  if (to.sslVerifyName !== undefined) {
    options.push(`${keyword}_SSL_VERIFY_SERVER_CERT = ${to.sslVerifyName ? 1 : 0}`);
  }
  if (has(dialect.version, "GET_SOURCE_PUBLIC_KEY")) {
    options.push(`GET_${keyword}_PUBLIC_KEY = ${to.getPublicKey ?? true ? 1 : 0}`);
  }
  if (to.delaySeconds) options.push(`${keyword}_DELAY = ${to.delaySeconds}`);
  return changeStatement(keyword, options);
}

/** The statement that changes one option of the default channel; `value` is SQL. */
export function changeOption(
  version: Version,
  option: "AUTO_POSITION" | "DELAY",
  value: string,
): string {
  const keyword = sourceKeyword(version);
  return changeStatement(keyword, [`${keyword}_${option} = ${value}`]);
}

export function changeStatement(keyword: "SOURCE" | "MASTER", options: readonly string[]): string {
  const verb = keyword === "SOURCE" ? "CHANGE REPLICATION SOURCE TO" : "CHANGE MASTER TO";
  return `${verb} ${options.join(", ")} FOR CHANNEL ''`;
}

/**
 * A query that waits until the set is executed; its column `late` is 0 when it is, 1 when the time ran out.
 * Seconds may be a fraction.
 */
export function waitForExecuted(gtidSet: string, seconds: number): string {
  return `SELECT WAIT_FOR_EXECUTED_GTID_SET(${quoteString(gtidSet)}, ${seconds}) AS late`;
}

function persistReadOnly(version: Version): readonly string[] {
  if (!has(version, "SET PERSIST")) return [];
  const skip = skipReplicaStart(version);
  // Only my.cnf can skip replication on this version. PERSIST needs no extra privilege.
  if (skip === undefined) return ["SET PERSIST super_read_only = ON"];
  return [
    `SET PERSIST_ONLY ${skip} = ON`,
    "SET PERSIST_ONLY super_read_only = ON",
    // MySQL applies persisted variables in the order of their wall-clock timestamps, and a later
    // read_only = OFF turns super_read_only off too.
    "RESET PERSIST IF EXISTS read_only",
  ];
}

function skipReplicaStart(version: Version): string | undefined {
  if (has(version, "variables with replica and source")) return "skip_replica_start";
  return has(version, "the variable skip_slave_start") ? "skip_slave_start" : undefined;
}

function semiSyncSourceNames(names: SemiSyncNames): SemiSyncSourceNames {
  const other = names === "source" ? "replica" : "slave";
  return {
    plugin: `rpl_semi_sync_${names}`,
    library: `semisync_${names}.so`,
    enabled: `rpl_semi_sync_${names}_enabled`,
    timeout: `rpl_semi_sync_${names}_timeout`,
    waitCount: `rpl_semi_sync_${names}_wait_for_${other}_count`,
    waitNoReplica: `rpl_semi_sync_${names}_wait_no_${other}`,
    waitPoint: `rpl_semi_sync_${names}_wait_point`,
    status: `Rpl_semi_sync_${names}_status`,
    clients: `Rpl_semi_sync_${names}_clients`,
    waitSessions: `Rpl_semi_sync_${names}_wait_sessions`,
    noTimes: `Rpl_semi_sync_${names}_no_times`,
    noTx: `Rpl_semi_sync_${names}_no_tx`,
    netWaits: `Rpl_semi_sync_${names}_net_waits`,
  };
}

function semiSyncReplicaNames(names: SemiSyncNames): SemiSyncPluginNames {
  const role = names === "source" ? "replica" : "slave";
  return {
    plugin: `rpl_semi_sync_${role}`,
    library: `semisync_${role}.so`,
    enabled: `rpl_semi_sync_${role}_enabled`,
    status: `Rpl_semi_sync_${role}_status`,
  };
}

/** The manual's limits. The server truncates longer values, or quotes them in an error. */
const passwordBytesMax = 32;
const userBytesMax = 96;

/** Which value the server cannot store for a channel, or null. Never includes the password. */
export function addressProblem(version: Version, to: SourceAddress): string | null {
  const bytes = (text: string) => new TextEncoder().encode(text).length;
  const hostBytesMax = has(version, "host names of 255 bytes") ? 255 : 60;
  if (to.host === "" || bytes(to.host) > hostBytesMax) {
    return `host must have 1 to ${hostBytesMax} bytes in MySQL ${version.text}: ` +
      `current value is "${to.host.slice(0, 80)}"`;
  }
  if (!Number.isInteger(to.port) || to.port < 1 || to.port > 65535) {
    return `port must be 1 to 65535: current value is ${to.port}`;
  }
  if (to.user === "" || bytes(to.user) > userBytesMax) {
    return `user must have 1 to ${userBytesMax} bytes: current value is "${to.user.slice(0, 80)}"`;
  }
  if (bytes(to.password) > passwordBytesMax) {
    return `password must have at most ${passwordBytesMax} bytes`;
  }
  const seconds = [to.connectRetry ?? 1, to.heartbeatPeriodSeconds ?? 1];
  if (seconds.some((value) => !(value > 0 && value < 86400))) {
    return `seconds must lie between 0 and 86400: current values are ${seconds.join(" and ")}`;
  }
  return null;
}
