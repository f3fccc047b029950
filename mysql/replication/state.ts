/**
 * Reads a server's replication state, whether or not xenon set it up. The queries are read-only and
 * need neither GTIDs nor a plugin.
 */
import { guardMarker } from "./acknowledgers.ts";
import { dialectOf } from "../sql/dialect.ts";
import { formatLine, parse } from "../gtid.ts";
import { enumValue, flag, flagOf, integer, integerOrNull, type Row, text } from "../sql/rows.ts";
import { has } from "../capabilities.ts";
import { parseVersion, type Version } from "../version.ts";
import { ownedOf } from "../facts/decode.ts";

/** Runs one query on the server. */
export type Query = (sql: string) => Promise<readonly Row[]>;

/** GTID sets are on one line. UUIDs are in lower case. */
export interface ReplicationState {
  readonly serverUuid: string;
  readonly serverId: number;
  readonly version: string;
  readonly readOnly: boolean;
  readonly superReadOnly: boolean;
  readonly gtidMode: string;
  readonly enforceGtidConsistency: string;
  readonly gtidExecuted: string;
  /** Commits in progress. With semi-sync a replica can have them before they are in `gtidExecuted`. */
  readonly gtidOwned: string;
  readonly gtidPurged: string;
  readonly logBin: boolean;
  readonly logReplicaUpdates: boolean;
  /** The end of the binary log; null if it is off. */
  readonly binlogEnd: LogPosition | null;
  /** Is there a schema other than those of a new installation? */
  readonly hasData: boolean;
  readonly channels: readonly ChannelState[];
  readonly readers: readonly BinlogReader[];
  /** Null if the plugin is not loaded. */
  readonly semiSyncSource: SemiSyncSourceState | null;
  readonly semiSyncReplica: SemiSyncReplicaState | null;
  /** Is this server an active member of a Group Replication group? */
  readonly groupReplication: boolean;
}

export interface LogPosition {
  readonly file: string;
  readonly position: number;
}

export interface ChannelState {
  /** "" for the default channel. */
  readonly name: string;
  readonly sourceHost: string;
  readonly sourcePort: number;
  /** "" until the receiver has connected once. */
  readonly sourceUuid: string;
  /** 0 until the receiver has connected since the server started. */
  readonly sourceServerId: number;
  readonly user: string;
  readonly autoPosition: boolean;
  readonly receiver: "running" | "connecting" | "stopped";
  readonly applier: "running" | "stopped";
  /** "" if there is none. */
  readonly receiverError: string;
  readonly applierError: string;
  readonly lagSeconds: number | null;
  readonly delaySeconds: number;
  readonly retrieved: string;
  /** How far the receiver has read, and the applier has applied, the source's binary log. */
  readonly read: LogPosition;
  readonly applied: LogPosition;
  /** Such as "Replicate_Do_DB=shop". */
  readonly filters: readonly string[];
}

/** A replica, or a program such as mysqlbinlog or a change data capture tool. */
export interface BinlogReader {
  /** Without the client's port. */
  readonly host: string;
  readonly user: string;
  /** "" for a reader that is not a MySQL server. */
  readonly serverUuid: string;
  /** Null for a reader that did not register as a replica. */
  readonly serverId: number | null;
  /** Did it request the binary log by GTID set, and not by file and position? */
  readonly byGtid: boolean;
  readonly semiSync: boolean;
}

export interface SemiSyncReplicaState {
  /** The name of the loaded plugin, which is also the prefix of its variables. */
  readonly plugin: string;
  readonly enabled: boolean;
  /** The status variable: is semi-sync in effect now? */
  readonly active: boolean;
}

export interface SemiSyncSourceState extends SemiSyncReplicaState {
  readonly waitPoint: string;
  readonly waitCount: number;
  readonly timeoutMs: number;
  readonly clients: number;
}

/** @throws {Error} if a query fails or the server is unsupported. */
export async function readReplicationState(query: Query): Promise<ReplicationState> {
  const [first = {}] = await query("SELECT @@version AS version");
  const read = parseVersion(text(first, "version"));
  if (!read.ok) throw new Error(`Cannot read the replication state: ${read.because}`);
  const { version } = read;
  const dialect = dialectOf(version);
  // Before gtid_executed, so that a commit that ends in between is in at least one of the two.
  const [owned = {}] = await query("SELECT @@GLOBAL.gtid_owned AS owned");
  const [row = {}] = await query(settingsQuery(version));
  const logBin = flag(row, "log_bin");
  const [end] = logBin ? await query(dialect.showBinaryLogStatus) : [];
  return {
    serverUuid: text(row, "server_uuid").toLowerCase(),
    serverId: integer(row, "server_id"),
    version: version.text,
    readOnly: flag(row, "read_only"),
    superReadOnly: flag(row, "super_read_only"),
    gtidMode: text(row, "gtid_mode").toUpperCase(),
    enforceGtidConsistency: text(row, "enforce_gtid_consistency").toUpperCase(),
    gtidExecuted: oneLine(text(row, "gtid_executed")),
    gtidOwned: oneLine(ownedOf(text(owned, "owned"))),
    gtidPurged: oneLine(text(row, "gtid_purged")),
    logBin,
    logReplicaUpdates: flag(row, "log_replica_updates"),
    binlogEnd: end === undefined ? null : positionOf(end, "File", "Position"),
    hasData: flag(row, "has_data"),
    channels: (await query(dialect.showReplicaStatus)).map(channelOf),
    readers: await readReaders(query, version),
    ...await readSemiSync(query, version),
    groupReplication: flag(row, "in_group"),
  };
}

function settingsQuery(version: Version): string {
  const names = [
    ...["server_uuid", "server_id", "read_only", "super_read_only", "gtid_mode"],
    ...["enforce_gtid_consistency", "gtid_executed", "gtid_purged", "log_bin"],
  ];
  return `SELECT ${names.map((name) => `@@GLOBAL.${name} AS ${name}`).join(", ")}, ` +
    `@@GLOBAL.${dialectOf(version).variables.logReplicaUpdates} AS log_replica_updates, ` +
    "EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME NOT IN " +
    "('mysql', 'sys', 'performance_schema', 'information_schema')) AS has_data, " +
    "EXISTS (SELECT 1 FROM performance_schema.replication_group_members " +
    "WHERE MEMBER_STATE NOT IN ('OFFLINE', '')) AS in_group";
}

const filterColumns = [
  ...["Replicate_Do_DB", "Replicate_Ignore_DB", "Replicate_Do_Table", "Replicate_Ignore_Table"],
  ...["Replicate_Wild_Do_Table", "Replicate_Wild_Ignore_Table", "Replicate_Rewrite_DB"],
  "Replicate_Ignore_Server_Ids",
];

/** The row with the column names of 8.0.22 and later, in lower case. */
function renamed(row: Row): Row {
  const modern = (name: string) =>
    name.toLowerCase().replace("master", "source").replace("slave", "replica");
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [modern(name), value]));
}

function channelOf(given: Row): ChannelState {
  const row = renamed(given);
  const receivers = { yes: "running", connecting: "connecting", no: "stopped" } as const;
  return {
    name: text(row, "channel_name", ""),
    sourceHost: text(row, "source_host"),
    sourcePort: integer(row, "source_port"),
    sourceUuid: text(row, "source_uuid", "").toLowerCase(),
    sourceServerId: integerOrNull(row, "source_server_id") ?? 0,
    user: text(row, "source_user", ""),
    autoPosition: flag(row, "auto_position"),
    receiver: enumValue(row, "replica_io_running", receivers),
    applier: flagOf(text(row, "replica_sql_running")) ? "running" : "stopped",
    receiverError: text(row, "last_io_error", ""),
    applierError: text(row, "last_sql_error", ""),
    lagSeconds: integerOrNull(row, "seconds_behind_source"),
    delaySeconds: integerOrNull(row, "sql_delay") ?? 0,
    retrieved: oneLine(text(row, "retrieved_gtid_set", "")),
    read: positionOf(row, "source_log_file", "read_source_log_pos"),
    applied: positionOf(row, "relay_source_log_file", "exec_source_log_pos"),
    filters: filterColumns.filter((name) => text(given, name, "") !== "")
      .map((name) => `${name}=${text(given, name)}`),
  };
}

/** A receiver announces its UUID and semi-sync in user variables of its session. */
const announced = (...names: readonly string[]) =>
  "(SELECT MAX(CONVERT(variable.VARIABLE_VALUE USING utf8mb4)) " +
  "FROM performance_schema.user_variables_by_thread AS variable " +
  "JOIN performance_schema.threads AS thread ON thread.THREAD_ID = variable.THREAD_ID " +
  `WHERE thread.PROCESSLIST_ID = session.ID AND variable.VARIABLE_NAME IN ('${
    names.join("', '")
  }'))`;

const readersQuery = "SELECT session.HOST AS host, session.USER AS user, " +
  `session.COMMAND AS command, ${announced("replica_uuid", "slave_uuid")} AS uuid, ` +
  `${announced("rpl_semi_sync_replica", "rpl_semi_sync_slave")} AS semi_sync ` +
  "FROM information_schema.PROCESSLIST AS session WHERE session.COMMAND LIKE 'Binlog Dump%' " +
  "ORDER BY session.ID";

function showReplicas(version: Version): string {
  return has(version, "SHOW REPLICAS") ? "SHOW REPLICAS" : "SHOW SLAVE HOSTS";
}

/** The queries that are built for a version. */
export function replicationQueries(version: Version): readonly string[] {
  return [settingsQuery(version), readersQuery, showReplicas(version)];
}

export async function readReaders(
  query: Query,
  version: Version,
): Promise<readonly BinlogReader[]> {
  const sessions = (await query(readersQuery))
    .filter((row) => text(row, "semi_sync", "") !== guardMarker);
  if (sessions.length === 0) return [];
  const registered = (await query(showReplicas(version))).map(renamed);
  // Without performance_schema no session shows its UUID, and the registered replicas are paired in order.
  const paired = sessions.every((row) => text(row, "uuid", "") === "") ? registered : [];
  return sessions.map((row, index) => {
    const serverUuid = text(row, "uuid", text(paired[index] ?? {}, "replica_uuid", ""))
      .toLowerCase();
    const entry = registered.find((one) =>
      serverUuid !== "" && text(one, "replica_uuid", "").toLowerCase() === serverUuid
    );
    return {
      host: text(row, "host", "").replace(/:\d+$/, ""),
      user: text(row, "user", ""),
      serverUuid,
      serverId: entry === undefined ? null : integer(entry, "server_id"),
      byGtid: text(row, "command").endsWith("GTID"),
      semiSync: text(row, "semi_sync", "") === "1",
    };
  });
}

async function readSemiSync(
  query: Query,
  version: Version,
): Promise<Pick<ReplicationState, "semiSyncSource" | "semiSyncReplica">> {
  const rows = [
    ...await query("SHOW GLOBAL VARIABLES LIKE 'rpl_semi_sync_%'"),
    ...await query("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%'"),
  ];
  const values = new Map(
    rows.map((row) => [text(row, "Variable_name").toLowerCase(), text(row, "Value", "")]),
  );
  const value = (name: string) => values.get(name.toLowerCase()) ?? "";
  const dialects = [dialectOf(version, "source"), dialectOf(version, "master")];
  const source = dialects.map((one) => one.semiSyncSource).find((one) => values.has(one.enabled));
  const replica = dialects.map((one) => one.semiSyncReplica).find((one) => values.has(one.enabled));
  const common = ({ plugin, enabled, status }: NonNullable<typeof replica>) => {
    return { plugin, enabled: flagOf(value(enabled)), active: flagOf(value(status)) };
  };
  return {
    semiSyncSource: source === undefined ? null : {
      ...common(source),
      waitPoint: value(source.waitPoint),
      waitCount: Number(value(source.waitCount)),
      timeoutMs: Number(value(source.timeout)),
      clients: Number(value(source.clients)),
    },
    semiSyncReplica: replica === undefined ? null : common(replica),
  };
}

function positionOf(row: Row, file: string, position: string): LogPosition {
  return { file: text(row, file, ""), position: integerOrNull(row, position) ?? 0 };
}

function oneLine(set: string): string {
  return formatLine(parse(set));
}
