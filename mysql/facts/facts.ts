/**
 * `ServerFacts`: the snapshot of a server that one poll produces, and the only input of the plans.
 *
 * `poll.ts` has the SQL, and decodes the rows. The four queries take
 * about 4 ms together on an idle server.
 */

import { type ChannelTls, type Dialect, dialectOf, type SemiSyncNames } from "../sql/dialect.ts";
import { count, type GtidSet, ofSource, parse, subtract, union } from "../gtid.ts";
import type { PrivilegeFacts } from "../accounts/privileges.ts";
import type { Version } from "../version.ts";
import type { SkipSetting } from "../replication/skip_settings.ts";

/** The identity and replication settings. These keys are sent to other agents, and must not change. */
export interface ServerStatus {
  /** In lower case, like all UUIDs. */
  readonly serverUuid: string;
  readonly serverId: number;
  readonly readOnly: boolean;
  /**
   * Also true while the SET is pending. Writes are certainly blocked only if `readOnly` is true
   * too.
   */
  readonly superReadOnly: boolean;
  /** Both are reported as ON, because the agent's SET waits for the applier and blocks new writes. */
  readonly readOnlyPending?: boolean;
  readonly gtidMode: string;
  readonly enforceGtidConsistency: string;
  readonly logBin: boolean;
  readonly logReplicaUpdates: boolean;
  /** The binary log position; null if binary logging is off or the position is unknown. */
  readonly binlogEnd: LogPosition | null;
}

/** GTID sets are in the server's own format, except `owned`. */
export interface ServerFacts extends ServerStatus {
  readonly version: Version;
  /** `gtid_executed`. It excludes commits that are waiting for an acknowledgement. */
  readonly executed: string;
  /**
   * `gtid_owned`: GTIDs of running transactions, including commits that wait for an
   * acknowledgement.
   */
  readonly owned: string;
  /** GTIDs that the receiver wrote to the relay log; empty without replication. */
  readonly received: string;
  readonly purged: string;
  /** `relay_log_basename`; "" if there is none. */
  readonly relayLogBase: string;
  /** log_bin_basename. */
  readonly binlogBase: string;
  /** log_bin is on, but an error made the server close its binary log until the next start. */
  readonly binlogClosed?: true;
  readonly offlineMode: boolean;
  /** Names of the filters found, such as "Replicate_Do_DB"; empty when nothing is filtered. */
  readonly filters: readonly string[];
  readonly skipSettings: readonly SkipSetting[];
  /** Named channels of the operator: multi-source replication or Group Replication. */
  readonly otherChannels: readonly string[];
  readonly semiSyncSource: SemiSyncSourceFacts;
  readonly semiSyncReplica: SemiSyncReplicaFacts;
  readonly replication: ReplicationFacts | null;
  /** The channel of a standby to its upstream. */
  readonly upstream?: ReplicationFacts & { readonly received: string };
  readonly durability: DurabilityFacts;
  /** The variables that the table in mysql/variables/ marks as polled. */
  readonly variables: Readonly<Record<string, string>>;
  readonly performanceSchema: boolean;
  /** `performance_schema_session_connect_attrs_size`. */
  readonly connectAttributesBytes: number;
  /** `datadir` without a trailing slash. */
  readonly dataDirectory: string;
  readonly lowerCaseTableNames: number;
  /** `init_connect`; "" if unset. */
  readonly initConnect: string;
  /** 1 for errors only, 2 with warnings, 3 with notes. */
  readonly logErrorVerbosity: number;
  /** `binlog_group_commit_sync_delay`. */
  readonly commitDelayMicros: number;
  readonly privileges: PrivilegeFacts;
  /**
   * While the position query is blocked, a token that changes whenever the binary log grows. Null
   * if it is not blocked or the files are inaccessible.
   */
  readonly blockedBinlogToken: string | null;
  readonly uptimeSeconds: number;
  /** When mysqld started, in Unix seconds. */
  readonly startedAt?: number;
  /** Absent if the replication threads are not tracked. */
  readonly operator?: OperatorHolds;
}

/** What an operator did to replication; see `mysql/replication/thread_tracking.ts`. */
export interface OperatorHolds {
  /** The thread was stopped by hand. */
  readonly receiver: boolean;
  readonly applier: boolean;
  /** The agent has stopped the applier for the lock of a copy. It is not held: a failover starts it. */
  readonly paused?: true;
  /** An "xenon mysql hold" that has not expired. */
  readonly hold: { readonly until: string; readonly reason: string } | null;
  /** The last SOURCE_DELAY that was seen. */
  readonly delaySeconds: number;
}

/** Semi-sync on the source side. The settings are defaults if the plugin is not installed. */
export interface SemiSyncSourceFacts {
  readonly installed: boolean;
  readonly spelling: SemiSyncNames;
  readonly enabled: boolean;
  readonly waitForCount: number;
  readonly timeoutMs: number;
  readonly waitNoReplica: boolean;
  readonly waitPoint: string;
  readonly status: boolean;
  readonly clients: number;
  readonly waitSessions: number;
  /**
   * `requests` counts the acknowledgements that replicas were asked for. `bypasses` grows when semi-sync
   * is turned off, and with each commit that does not wait. Absent if the plugin is not installed.
   */
  readonly counters?: { readonly requests: number; readonly bypasses: number };
  /** Only on a leader's server, and only if there are any. */
  readonly outsiders?: OutsiderFacts;
}

/** The semi-sync sessions that are not a voter's own. */
export interface OutsiderFacts {
  /** By how much they raise the wait count. */
  readonly surplus: number;
  readonly sessions: number;
  /** Those that have been connected for some seconds. */
  readonly lasting: readonly Readonly<Record<"user" | "host" | "serverUuid", string>>[];
}

/**
 * Semi-sync on the replica side. `status` applies to the running receiver, `enabled` to its next
 * start.
 */
export interface SemiSyncReplicaFacts {
  readonly installed: boolean;
  /** The spelling of its variables; absent if it matches the source plugin's. */
  readonly spelling?: SemiSyncNames;
  readonly enabled: boolean;
  readonly status: boolean;
}

export interface LogPosition {
  readonly file: string;
  readonly position: number;
}

/** A row of SHOW REPLICA STATUS. These keys are sent to other agents, and must not change. */
export interface ChannelStatus {
  readonly sourceHost: string;
  readonly sourcePort: number;
  /** "" until the receiver has connected once. */
  readonly sourceUuid: string;
  readonly user: string;
  readonly autoPosition: boolean;
  readonly receiver: "running" | "connecting" | "stopped";
  readonly applier: "running" | "stopped";
  /** "" if there is none. */
  readonly receiverError: string;
  readonly applierError: string;
  /** Null if unknown. */
  readonly lagSeconds: number | null;
  /** The delay that SOURCE_DELAY asks for. */
  readonly delaySeconds: number;
  /** How far the receiver has read, and the applier has applied, the source's binary log. */
  readonly read: LogPosition;
  readonly applied: LogPosition;
}

/** A channel that xenon manages. */
export interface ReplicationFacts extends ChannelStatus {
  readonly receiverErrorNumber: number;
  readonly applierErrorNumber: number;
  /** The error of the parallel worker that stopped the applier; otherwise "". */
  readonly workerError: string;
  readonly tls: ChannelTls;
  /** The UNTIL condition of the applier's last start, such as "SQL_BEFORE_GTIDS"; left out for none. */
  readonly until?: string;
  /** The file that the applier reads. */
  readonly relayLogFile: string;
  /** Relay_Log_Space; 0 if the server did not find the file that the applier was reading. */
  readonly relayLogSpace: number | null;
}

/** Whether the channel has an account as `replicationAccount` names them, so that an agent configured it. */
export function isAgentChannel({ user }: ChannelStatus): boolean {
  return /_[0-9a-f]{10}$/.test(user);
}

/** Received but unapplied transactions. A partially received one does not count. */
export function unapplied({ received, executed }: ServerFacts): GtidSet {
  return subtract(parse(received), parse(executed));
}

/** Whether a running transaction has a GTID that this server did not generate. */
export function ownsForeignGtid({ owned, serverUuid }: ServerFacts): boolean {
  const all = parse(owned);
  return count(all) > count(ofSource(all, serverUuid));
}

/** The coordinator stopped because a worker was killed. A start clears the error. */
export const workerKilled = 1756;

/**
 * Whether the applier stopped on an error. A manual stop has no error number, and an applier that a
 * promotion killed in a partial transaction restarts normally.
 */
export function applierHasFailed(replication: ReplicationFacts): boolean {
  const { applier, applierErrorNumber } = replication;
  return applier === "stopped" && applierErrorNumber !== 0 && applierErrorNumber !== workerKilled;
}

/**
 * Transient applier errors: no disk space (1021, 1026, 1030, 1114), no memory (1037, 1041), or a
 * lock held by a local session (1205, 1213).
 */
const transientErrors: readonly number[] = [1021, 1026, 1030, 1037, 1041, 1114, 1205, 1213];

/** Whether the applier stopped on a transient error. */
export function applierMayResume(replication: ReplicationFacts): boolean {
  return applierHasFailed(replication) && transientErrors.includes(replication.applierErrorNumber);
}

/** Settings that determine what survives a crash. */
export interface DurabilityFacts {
  readonly syncBinlog: number;
  readonly flushLogAtTrxCommit: number;
  readonly relayLogRecovery: boolean;
  readonly syncRelayLog: number;
  /** Null if the version has no such variable. */
  readonly skipReplicaStart: boolean | null;
}

/** The executed plus retrieved GTID set. It excludes a primary's waiting commits. */
export function executedAndReceived(facts: ServerFacts): GtidSet {
  return union(parse(facts.executed), parse(facts.received));
}

/** The dialect of the server, with the semi-sync names that its installed plugin uses. */
export function dialectOfFacts(
  facts: Pick<ServerFacts, "version" | "semiSyncSource" | "semiSyncReplica">,
): Dialect {
  const { spelling } = facts.semiSyncSource;
  return dialectOf(facts.version, spelling, facts.semiSyncReplica.spelling ?? spelling);
}
