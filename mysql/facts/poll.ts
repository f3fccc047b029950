/** The SQL of a poll, and the validation and decoding of its rows into `ServerFacts`. */
import { cacheLast } from "../../lib/cache_last.ts";
import {
  type Dialect,
  dialectOf,
  type SemiSyncNames,
  serviceTables,
  upstreamChannel,
} from "../sql/dialect.ts";
import {
  type ChannelStatus,
  dialectOfFacts,
  type LogPosition,
  type ReplicationFacts,
  type ServerFacts,
  type ServerStatus,
} from "./facts.ts";
import { statusTable } from "../sql/performance_schema.ts";
import { quoteString } from "../sql/quote.ts";
import { skipSettingColumns, skipSettingsOf } from "../replication/skip_settings.ts";
import {
  enumValue,
  flag,
  flagOf,
  integer,
  integerOrNull,
  type Query,
  type Row,
  rowsOf,
  text,
} from "../sql/rows.ts";
import { requireVersion, type Version } from "../version.ts";
import { parse } from "../gtid.ts";
import { withoutQuotedPasswords } from "../row_values.ts";
import { polledNames } from "../variables/corrections.ts";
import { allPrivileges } from "../accounts/privileges.ts";

export type FactQueries = Readonly<Record<keyof FactRows, string>>;

/** The queries are read-only, and none fails if a plugin is missing. */
export function factQueries(dialect: Dialect): FactQueries {
  const skip = dialect.variables.skipReplicaStart;
  const columns = [
    ...[...plainVariables, ...polledNames(dialect.version)].map((name) =>
      `@@GLOBAL.${name} AS ${name}`
    ),
    `@@GLOBAL.${dialect.variables.logReplicaUpdates} AS log_replica_updates`,
    `${skip === undefined ? "NULL" : `@@GLOBAL.${skip}`} AS skip_replica_start`,
    `${dialect.hasFilterTables ? filterCount : "0"} AS filter_count`,
    ...skipSettingColumns(dialect.version),
  ];
  return {
    settings: `SELECT ${columns.join(", ")}`,
    semiSync: "SELECT VARIABLE_NAME AS name, VARIABLE_VALUE AS value " +
      "FROM performance_schema.global_variables WHERE VARIABLE_NAME LIKE 'rpl|_semi|_sync|_%' ESCAPE '|' " +
      `UNION ALL SELECT VARIABLE_NAME, VARIABLE_VALUE FROM ${statusTable} ` +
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

const filterCount = "(SELECT COUNT(*) FROM performance_schema.replication_applier_filters " +
  `WHERE CHANNEL_NAME <> '${upstreamChannel}') + ` +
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
  const { status, clients, waitSessions, noTimes, noTx, netWaits } = source;
  const counters = [
    status,
    clients,
    waitSessions,
    noTimes,
    noTx,
    netWaits,
    replica.status,
    "Uptime",
  ];
  return [
    ...variables.map((name) => `SELECT ${quoteString(name)} AS name, @@GLOBAL.${name} AS value`),
    `SELECT VARIABLE_NAME, VARIABLE_VALUE FROM ${statusTable} ` +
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

/** The raw rows of one poll. Error 1381 (binary logging is off) counts as no rows. */
export type FactRows = Readonly<
  Record<"settings" | "semiSync" | "replication" | "binaryLog", unknown>
>;

/**
 * Decodes one poll.
 *
 * @throws {SyntaxError} when a row lacks what every managed server has, or a GTID set cannot be read.
 */
export function readFacts(rows: FactRows): ServerFacts {
  const settings = rowsOf(rows.settings)[0];
  if (settings === undefined) throw new SyntaxError("Cannot read facts: no row of settings");
  const version = versionOf(text(settings, "version"), text(settings, "version_comment", ""));
  const names = new Map(
    rowsOf(rows.semiSync).map((row) => [text(row, "name").toLowerCase(), text(row, "value")]),
  );
  const channels = rowsOf(rows.replication);
  const channel = channels.find((row) => text(row, "Channel_Name", "") === "");
  const binaryLog = rowsOf(rows.binaryLog)[0];
  // MySQL reports it unsigned, although it is negative while the clock is set back to before the start.
  const uptimeSeconds = Number(BigInt.asIntN(64, BigInt(names.get("uptime") ?? 0)));
  return {
    version,
    ...serverStatusOf(settings, binaryLog),
    ...gtidsOf(settings, channel),
    binlogBase: text(settings, "log_bin_basename", ""),
    ...flag(settings, "log_bin") && binaryLog === undefined && { binlogClosed: true },
    relayLogBase: text(settings, "relay_log_basename", ""),
    offlineMode: flag(settings, "offline_mode"),
    filters: filtersOf(settings, channels, binaryLog),
    skipSettings: skipSettingsOf(version, settings, channel),
    otherChannels: channels.map((row) => text(row, "Channel_Name", "")).filter((name) =>
      name !== "" && name !== upstreamChannel
    ),
    ...upstreamOf(version, channels),
    ...semiSyncOf(version, names),
    replication: channel === undefined ? null : replicationOf(dialectOf(version), channel),
    durability: {
      syncBinlog: integer(settings, "sync_binlog"),
      flushLogAtTrxCommit: integer(settings, "innodb_flush_log_at_trx_commit"),
      relayLogRecovery: flag(settings, "relay_log_recovery"),
      syncRelayLog: integer(settings, "sync_relay_log"),
      skipReplicaStart: settings["skip_replica_start"] === null
        ? null
        : flag(settings, "skip_replica_start"),
    },
    variables: Object.fromEntries(polledNames(version).map((name) => [name, text(settings, name)])),
    performanceSchema: flag(settings, "performance_schema"),
    connectAttributesBytes: integer(settings, "performance_schema_session_connect_attrs_size"),
    dataDirectory: text(settings, "datadir").replace(/(?<=.)\/+$/, ""),
    lowerCaseTableNames: integer(settings, "lower_case_table_names"),
    initConnect: text(settings, "init_connect", "").trim(),
    logErrorVerbosity: integer(settings, "log_error_verbosity"),
    commitDelayMicros: integer(settings, "binlog_group_commit_sync_delay"),
    privileges: allPrivileges,
    blockedBinlogToken: null,
    uptimeSeconds,
    ...names.has("now") ? { startedAt: Number(names.get("now")) - uptimeSeconds } : {},
  };
}

export function serverStatusOf(settings: Row, binaryLog: Row | undefined): ServerStatus {
  return {
    serverUuid: text(settings, "server_uuid").toLowerCase(),
    serverId: integer(settings, "server_id"),
    readOnly: flag(settings, "read_only"),
    superReadOnly: flag(settings, "super_read_only"),
    gtidMode: text(settings, "gtid_mode").toUpperCase(),
    enforceGtidConsistency: text(settings, "enforce_gtid_consistency").toUpperCase(),
    logBin: flag(settings, "log_bin"),
    logReplicaUpdates: flag(settings, "log_replica_updates"),
    binlogEnd: binaryLog === undefined || binaryLog["File"] === null
      ? null
      : positionOf(binaryLog, "File", "Position"),
  };
}

/**
 * version_comment can also reveal an unsupported server. Consecutive polls get the same object, so
 * that what is derived from it can be cached too.
 */
const versionOf = cacheLast((version: string, comment: string): Version => ({
  ...requireVersion(`${version} ${comment}`),
  text: version,
}));

function gtidsOf(settings: Row, channel: Row | undefined) {
  const sets = {
    executed: text(settings, "gtid_executed"),
    owned: ownedOf(text(settings, "gtid_owned")),
    purged: text(settings, "gtid_purged"),
    received: channel === undefined ? "" : text(channel, "Retrieved_Gtid_Set", ""),
  };
  for (const set of Object.values(sets)) parse(set);
  return sets;
}

/**
 * Parses `@@gtid_owned`: `uuid:5#11:6#12`, where #11 is the session. The server puts no separator
 * between sources, so a session ID runs into the next UUID.
 */
export function ownedOf(printed: string): string {
  const uuidBegins = /(?<=.)(?=[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}:)/gi;
  return printed.replaceAll(/[\s,]+/g, "").replaceAll(uuidBegins, ",").replaceAll(/(?:#\d+)+/g, "");
}

const filterColumns = [
  "Replicate_Do_DB",
  "Replicate_Ignore_DB",
  "Replicate_Do_Table",
  "Replicate_Ignore_Table",
  "Replicate_Wild_Do_Table",
  "Replicate_Wild_Ignore_Table",
  "Replicate_Rewrite_DB",
] as const;

/** The filters of a channel, except the one that the agent sets. */
export function channelFilters(row: Row): readonly string[] {
  const own = text(row, "Channel_Name", "") === upstreamChannel ? serviceTables.join() : "";
  return filterColumns.filter((name) => !["", own].includes(text(row, name, "")));
}

function filtersOf(settings: Row, channels: readonly Row[], binaryLog: Row | undefined): string[] {
  const found = [...new Set(channels.flatMap(channelFilters))];
  const logged = ["Binlog_Do_DB", "Binlog_Ignore_DB"].filter((name) =>
    binaryLog !== undefined && text(binaryLog, name, "") !== ""
  );
  const hidden = found.length === 0 && integer(settings, "filter_count") > 0;
  return [...found, ...logged, ...(hidden ? ["replication filter"] : [])];
}

function semiSyncOf(version: Version, names: ReadonlyMap<string, string>) {
  const has = (word: string) => names.has(`rpl_semi_sync_${word}_enabled`);
  const namesOf = (older: string, newer: string): SemiSyncNames | undefined => {
    if (has(older)) return "master";
    return has(newer) ? "source" : undefined;
  };
  const ofSource = namesOf("master", "source");
  const ofReplica = namesOf("slave", "replica");
  const dialect = dialectOf(version, ofSource ?? ofReplica, ofReplica ?? ofSource);
  const source = dialect.semiSyncSource;
  const replica = dialect.semiSyncReplica;
  const value = (name: string) => names.get(name.toLowerCase()) ?? "";
  return {
    semiSyncSource: {
      installed: names.has(source.enabled),
      spelling: dialect.semiSyncNames,
      enabled: flagOf(value(source.enabled)),
      waitForCount: Number(value(source.waitCount) || 1),
      timeoutMs: Number(value(source.timeout) || 10_000),
      waitNoReplica: flagOf(value(source.waitNoReplica)),
      waitPoint: value(source.waitPoint) || "AFTER_SYNC",
      status: flagOf(value(source.status)),
      clients: Number(value(source.clients) || 0),
      waitSessions: Number(value(source.waitSessions) || 0),
      ...value(source.netWaits) !== "" && {
        counters: {
          requests: Number(value(source.netWaits)),
          bypasses: Number(value(source.noTx)) + Number(value(source.noTimes)),
        },
      },
    },
    semiSyncReplica: {
      installed: names.has(replica.enabled),
      ...(ofReplica === undefined || ofReplica === dialect.semiSyncNames
        ? {}
        : { spelling: ofReplica }),
      enabled: flagOf(value(replica.enabled)),
      status: flagOf(value(replica.status)),
    },
  };
}

const receiverStates = { yes: "running", connecting: "connecting", no: "stopped" } as const;
const applierStates = { yes: "running", no: "stopped" } as const;

export function channelStatusOf({ column }: Dialect, row: Row): ChannelStatus {
  return {
    sourceHost: text(row, column("Source_Host")),
    sourcePort: integer(row, column("Source_Port")),
    sourceUuid: text(row, column("Source_UUID"), "").toLowerCase(),
    user: text(row, column("Source_User"), ""),
    autoPosition: flag(row, "Auto_Position"),
    receiver: enumValue(row, column("Replica_IO_Running"), receiverStates),
    applier: enumValue(row, column("Replica_SQL_Running"), applierStates),
    receiverError: text(row, "Last_IO_Error", ""),
    applierError: withoutQuotedPasswords(text(row, "Last_SQL_Error", "")),
    lagSeconds: integerOrNull(row, column("Seconds_Behind_Source")),
    delaySeconds: integerOrNull(row, "SQL_Delay") ?? 0,
    read: positionOf(row, column("Source_Log_File"), column("Read_Source_Log_Pos")),
    applied: positionOf(row, column("Relay_Source_Log_File"), column("Exec_Source_Log_Pos")),
  };
}

export const workerQuery =
  "SELECT LAST_ERROR_NUMBER AS number, LAST_ERROR_MESSAGE AS message FROM " +
  "performance_schema.replication_applier_status_by_worker WHERE LAST_ERROR_NUMBER <> 0";

function replicationOf(dialect: Dialect, row: Row): ReplicationFacts {
  const until = text(row, "Until_Condition", "None");
  return {
    ...channelStatusOf(dialect, row),
    receiverErrorNumber: integerOrNull(row, "Last_IO_Errno") ?? 0,
    applierErrorNumber: integerOrNull(row, "Last_SQL_Errno") ?? 0,
    workerError: "",
    tls: {
      ssl: text(row, dialect.column("Source_SSL_Allowed"), "No") !== "No",
      sslCa: text(row, dialect.column("Source_SSL_CA_File"), ""),
      sslVerifyName: text(row, dialect.column("Source_SSL_Verify_Server_Cert"), "No") === "Yes",
    },
    ...until === "None" ? {} : { until },
    relayLogFile: text(row, "Relay_Log_File", ""),
    relayLogSpace: integerOrNull(row, "Relay_Log_Space"),
  };
}

function upstreamOf(version: Version, channels: readonly Row[]): Pick<ServerFacts, "upstream"> {
  const row = channels.find((channel) => text(channel, "Channel_Name", "") === upstreamChannel);
  if (row === undefined) return {};
  const received = text(row, "Retrieved_Gtid_Set", "");
  return { upstream: { ...replicationOf(dialectOf(version), row), received } };
}

function positionOf(row: Row, file: string, position: string): LogPosition {
  return { file: text(row, file, ""), position: integerOrNull(row, position) ?? 0 };
}
