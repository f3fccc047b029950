/**
 * The replication that a server takes part in, whether or not xenon set it up: one poll in the
 * released format of `node.replication`, with all channels and readers. The queries are read-only
 * and need neither GTIDs nor a plugin.
 */
import { guardMarker } from "./acknowledgers.ts";
import type { Dialect } from "../sql/dialect.ts";
import { formatLine, parse } from "../gtid.ts";
import { flag, integer, integerOrNull, type Query, type Row, text } from "../sql/rows.ts";
import { has } from "../capabilities.ts";
import { readVersion, type Version } from "../version.ts";
import {
  channelFilters,
  channelStatusOf,
  ownedOf,
  readFactRows,
  readFacts,
  serverStatusOf,
} from "../facts/poll.ts";
import {
  type ChannelStatus,
  dialectOfFacts,
  type SemiSyncReplicaFacts,
  type ServerStatus,
} from "../facts/facts.ts";
import { systemSchemasSql } from "../facts/tables.ts";

/** GTID sets are on one line. */
export interface ReplicationState extends ServerStatus {
  readonly version: string;
  readonly gtidExecuted: string;
  /** Commits in progress. With semi-sync a replica can have them before they are in `gtidExecuted`. */
  readonly gtidOwned: string;
  readonly gtidPurged: string;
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

export interface ChannelState extends ChannelStatus {
  /** "" for the default channel. */
  readonly name: string;
  /** 0 until the receiver has connected since the server started. */
  readonly sourceServerId: number;
  readonly retrieved: string;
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
  const version = await readVersion(query);
  // Before gtid_executed, so that a commit that ends in between is in at least one of the two.
  const [first = {}] = await query(firstQuery);
  const rows = await readFactRows(query, version);
  const facts = readFacts(rows);
  const dialect = dialectOfFacts(facts);
  const { waitPoint, waitForCount: waitCount, timeoutMs, clients } = facts.semiSyncSource;
  const source = pluginState(dialect.semiSyncSource.plugin, facts.semiSyncSource);
  return {
    ...serverStatusOf(rows.settings[0] ?? {}, rows.binaryLog[0]),
    version: version.text,
    gtidExecuted: oneLine(facts.executed),
    gtidOwned: oneLine(ownedOf(text(first, "owned"))),
    gtidPurged: oneLine(facts.purged),
    hasData: flag(first, "has_data"),
    channels: rows.replication.map((row) => channelOf(dialect, row)),
    readers: await readReaders(query, version),
    semiSyncSource: source && { ...source, waitPoint, waitCount, timeoutMs, clients },
    semiSyncReplica: pluginState(dialect.semiSyncReplica.plugin, facts.semiSyncReplica),
    groupReplication: flag(first, "in_group"),
  };
}

const firstQuery = "SELECT @@GLOBAL.gtid_owned AS owned, " +
  "EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME NOT IN " +
  `(${systemSchemasSql})) AS has_data, ` +
  "EXISTS (SELECT 1 FROM performance_schema.replication_group_members " +
  "WHERE MEMBER_STATE NOT IN ('OFFLINE', '')) AS in_group";

function pluginState(plugin: string, { installed, enabled, status }: SemiSyncReplicaFacts) {
  return installed ? { plugin, enabled, active: status } : null;
}

function channelOf(dialect: Dialect, row: Row): ChannelState {
  return {
    name: text(row, "Channel_Name", ""),
    ...channelStatusOf(dialect, row),
    sourceServerId: integerOrNull(row, dialect.column("Source_Server_Id")) ?? 0,
    retrieved: oneLine(text(row, "Retrieved_Gtid_Set", "")),
    filters: [...channelFilters(row), "Replicate_Ignore_Server_Ids"]
      .filter((name) => text(row, name, "") !== "").map((name) => `${name}=${text(row, name)}`),
  };
}

/** The row with the column names of 8.0.22 and later, in lower case. */
function renamed(row: Row): Row {
  const modern = (name: string) =>
    name.toLowerCase().replace("master", "source").replace("slave", "replica");
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [modern(name), value]));
}

/** A receiver announces its UUID and semi-sync in user variables of its session. */
const announced = (...names: readonly string[]) =>
  "(SELECT MAX(CONVERT(variable.VARIABLE_VALUE USING utf8mb4)) " +
  "FROM performance_schema.user_variables_by_thread AS variable " +
  "JOIN performance_schema.threads AS thread ON thread.THREAD_ID = variable.THREAD_ID " +
  "WHERE thread.PROCESSLIST_ID = session.ID " +
  `AND variable.VARIABLE_NAME IN ('${names.join("', '")}'))`;

const readersQuery = "SELECT session.ID AS id, session.HOST AS host, session.USER AS user, " +
  `session.COMMAND AS command, ${announced("replica_uuid", "slave_uuid")} AS uuid, ` +
  `${announced("rpl_semi_sync_replica", "rpl_semi_sync_slave")} AS semi_sync ` +
  "FROM information_schema.PROCESSLIST AS session WHERE session.COMMAND LIKE 'Binlog Dump%' " +
  "ORDER BY session.ID";

/** Starts the UUID with which a command of xenon reads the binary log. No server generates it. */
const commandUuidPrefix = "78656e6f-6e00-0000-";

/** Turns a random UUID into one of those. */
export function commandUuid(random: string): string {
  return commandUuidPrefix + random.slice(commandUuidPrefix.length);
}

function showReplicas(version: Version): string {
  return has(version, "SHOW REPLICAS") ? "SHOW REPLICAS" : "SHOW SLAVE HOSTS";
}

/** The queries that are built for a version. */
export function replicationQueries(version: Version): readonly string[] {
  return [firstQuery, readersQuery, showReplicas(version)];
}

export async function readReaders(
  query: Query,
  version: Version,
): Promise<readonly BinlogReader[]> {
  const sessions = await readDumpSessions(query);
  if (sessions.length === 0) return [];
  const registered = (await query(showReplicas(version))).map(renamed);
  // Without performance_schema no session shows its UUID, and the registered replicas are paired in order.
  const paired = sessions.every((row) => text(row, "uuid", "") === "") ? registered : [];
  return sessions.map((row, index) => {
    const serverUuid = text(row, "uuid", text(paired[index] ?? {}, "replica_uuid", ""))
      .toLowerCase();
    const entry = registered.find((replica) =>
      serverUuid !== "" && text(replica, "replica_uuid", "").toLowerCase() === serverUuid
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

/**
 * All except those of the shutdown guard and of commands. A session that ends during the query has
 * lost its variables, so one without a UUID counts only if a second query finds it too.
 */
async function readDumpSessions(query: Query): Promise<readonly Row[]> {
  const list = async () =>
    (await query(readersQuery)).filter((row) =>
      text(row, "semi_sync", "") !== guardMarker &&
      !text(row, "uuid", "").startsWith(commandUuidPrefix)
    );
  const hasUuid = (row: Row) => text(row, "uuid", "") !== "";
  const sessions = await list();
  if (sessions.every(hasUuid)) return sessions;
  const remaining = new Set((await list()).map((row) => integer(row, "id")));
  return sessions.filter((row) => hasUuid(row) || remaining.has(integer(row, "id")));
}

function oneLine(set: string): string {
  return formatLine(parse(set));
}
