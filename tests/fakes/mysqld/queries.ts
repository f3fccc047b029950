/** The system tables of a fake server, and its answers to the queries that select.ts cannot evaluate. */
import { dumpQueries } from "./dump.ts";
import { ServerError, unsupported } from "./errors.ts";
import { type Row, select, type Value } from "./select.ts";
import type { FakeServer, Session } from "./server.ts";
import { binlogName, gtidsOf } from "./storage.ts";
import { selectedValue } from "./variables.ts";

type Result = readonly Row[] | void;

/** A pattern, and a function that receives its groups. */
export type Rule = readonly [
  RegExp,
  (session: Session, ...groups: string[]) => Result | Promise<Result>,
];

/** A fake server has no schemas, locks, statement history or applier workers. */
const emptyTable = new RegExp(
  [
    "information_schema\\.(?!processlist)",
    "performance_schema\\.(events_|data_lock|metadata_locks|replication_(applier|group)|variables_info)",
  ].join("|"),
  "i",
);

const tables: Readonly<Record<string, (server: FakeServer) => readonly Row[]>> = {
  "mysql.user": ({ storage }) => [...storage.accounts.rows.values()],
  "mysql.global_grants": () => [{ user: "root" }],
  "information_schema.schemata": ({ storage }) =>
    storage.hasSchema ? [{ schema_name: "shop" }] : [],
  "information_schema.processlist": (server) => processList(server, (name) => name.toLowerCase()),
  "performance_schema.threads": (server) =>
    processList(server, (name) => `processlist_${name.toLowerCase()}`),
  "performance_schema.global_variables": ({ variables }) => variableRows(variables),
  "performance_schema.persisted_variables": ({ storage }) => variableRows(storage.persisted),
  "performance_schema.global_status": statusRows,
  "performance_schema.session_status": statusRows,
  "performance_schema.session_account_connect_attrs": programNames,
  "performance_schema.session_connect_attrs": programNames,
};

function programNames({ sessions }: FakeServer): readonly Row[] {
  return Array.from(
    sessions.values(),
    ({ id, program }) => ({ processlist_id: id, attr_name: "program_name", attr_value: program }),
  );
}

export const queries: readonly Rule[] = [
  ...dumpQueries,
  [
    /^SHOW REPLICA STATUS$/,
    ({ server }) => Array.from(server.channels, ([name, one]) => one.status(name)),
  ],
  [
    /^SHOW BINARY LOG STATUS$/,
    ({ server }) => [{ File: binlogName, Position: server.storage.binlogBytes }],
  ],
  [
    /^SHOW BINARY LOGS$/,
    ({ server }) => [{ Log_name: binlogName, File_size: server.storage.binlogBytes }],
  ],
  [/^SHOW BINLOG EVENTS IN \S+ FROM (\d+)/, gtidEvents],
  // The only binary log has no predecessor.
  [/^SHOW BINLOG EVENTS IN \S+ LIMIT 3$/, () => [{ Event_type: "Previous_gtids", Info: "" }]],
  [/^SHOW PROCESSLIST$/, ({ server }) => processList(server)],
  // No client names its driver.
  [/^SELECT .* FROM performance_schema.session_connect_attrs .*'_connector_name'/, () => []],
  [/^SHOW PLUGINS$/, ({ server }) => Array.from(server.storage.plugins, (Name) => ({ Name }))],
  [
    /^SHOW GRANTS$/,
    () => [{ grants: "GRANT ALL PRIVILEGES ON *.* TO `root`@`localhost` WITH GRANT OPTION" }],
  ],
  [/^SHOW CREATE USER '([^']+)'@/, showAccount],
  [/^SHOW GRANTS FOR /, () => []],
  // The agent gets no copy of its account, so it restores none.
  [/^SELECT \* FROM mysql\./, () => []],
  // No log is encrypted, and there are no backup locks.
  [/^SHOW GLOBAL VARIABLES WHERE Value = /, () => []],
  [/^SHOW (?:GLOBAL )?(VARIABLES|STATUS)(.*)/, show],
  [/^(XA RECOVER.*|SHOW REPLICAS)$/, () => []],
  [new RegExp(`(?<!LEFT) JOIN (\\(SELECT [\\w, ]+ FROM )?(${emptyTable.source})`, "i"), () => []],
  // The comparison of objects finds none.
  [/^SELECT CRC32\(/, () => []],
  // The system time zone is UTC.
  [
    /^SELECT (.*) AS times FROM .* AS epoch$/,
    (_, terms) => [{ times: String(terms.match(/\d+(?= SECOND)/g)) }],
  ],
  [
    /^SELECT .*?CONVERT_TZ.*?'\+00:00', '(?:\+([\d:]+)|SYSTEM)'.* AS zone$/,
    (_, offset) => [{ now: offset || "00:00", zone: `${offset || "00:00"}/${offset || "00:00"}` }],
  ],
  [/^(SELECT .*), receiver.RECEIVED_TRANSACTION_SET .* = '(\w*)'$/, relayLogState],
  [/ FROM performance_schema.setup_consumers /, () => [{ records: 1 }]],
  [
    / AS trx FROM performance_schema.threads /,
    ({ server }) => processList(server).filter(({ Command }) => Command !== "Sleep"),
  ],
  // No login waits, and no dump is behind.
  [/ AS locked, .* AS readers FROM /, () => [{ oldest: 0, newest: 0, locked: 0, readers: null }]],
  // No password expires.
  [/ AS seconds_left FROM mysql.user /, () => []],
  // No application has an account at localhost.
  [/ AS account FROM mysql.user WHERE Host = 'localhost' /, () => []],
  [/^(SELECT .* AS commits_may_wait),/, shortPoll],
  [
    /user_variables_by_thread.* HAVING semi = '1'$/,
    ({ server }) => server.dumps.map(announced).filter(({ semi }) => semi === "1"),
  ],
  [/user_variables_by_thread.* LIKE 'Binlog Dump%'/, ({ server }) => server.dumps.map(announced)],
  [/user_variables_by_thread/, ({ server }) => Array.from(server.sessions.values(), announced)],
  // A query of an empty table need not be parsed, unless it has a row even then.
  [
    new RegExp(
      `^SELECT (?!.* UNION )(?:(?!SELECT |COUNT\\().)* FROM (?:${emptyTable.source})`,
      "i",
    ),
    () => [],
  ],
  [/^(SELECT .*)/s, query],
];

function query({ server, user, host }: Session, sql: string): readonly Row[] {
  return select(sql, {
    account: `${user}@${host}`,
    variable: (name) => selectedValue(server.variables, name),
    table: (name) => tables[name]?.(server) ?? (emptyTable.test(name) ? [] : unsupported(name)),
  });
}

function showAccount({ server }: Session, user: string): readonly Row[] {
  const row = server.storage.accounts.rows.get(user);
  if (row === undefined) throw new ServerError(1396, "Operation SHOW CREATE USER failed");
  return [{ definition: `IDENTIFIED WITH '${row.plugin}' AS '${row.authentication_string}'` }];
}

function show(session: Session, table: string, filter: string): readonly Row[] {
  const where = filter.replace(/^ LIKE/, " WHERE Variable_name LIKE");
  const columns = "Variable_name, variable_value AS Value";
  return query(session, `SELECT ${columns} FROM performance_schema.global_${table}${where}`);
}

function gtidEvents({ server: { storage } }: Session, from: string): readonly Row[] {
  return storage.binaryLog.map(({ gtid, serverId }, at) => ({
    Pos: storage.positions[at]!,
    End_log_pos: storage.positions[at + 1]!,
    Event_type: "Gtid",
    Server_id: serverId,
    Info: `SET @@SESSION.GTID_NEXT= '${gtid}'`,
  })).filter(({ Pos }) => Pos >= Number(from));
}

function shortPoll(session: Session, variables: string): readonly Row[] {
  const channel = session.server.channels.get("");
  const state = String(channel?.status("").Replica_IO_Running);
  return [{
    ...query(session, variables)[0],
    configured: Number(channel !== undefined),
    receiver: { Yes: "ON", Connecting: "CONNECTING", No: "OFF" }[state] ?? null,
    received: gtidsOf(channel?.stored.relayLog ?? []),
  }];
}

function relayLogState(session: Session, variables: string, name: string): readonly Row[] {
  const channel = session.server.channels.get(name);
  if (channel === undefined) return [];
  const stopped = Number(!channel.receives && !channel.applies);
  return [{ ...query(session, variables)[0], received: gtidsOf(channel.stored.relayLog), stopped }];
}

/** A session with what a replica announces in user variables. */
function announced({ id, user, host, command, variables }: Session): Row {
  const semi = variables.get("@rpl_semi_sync_replica") ?? null;
  return {
    id,
    user,
    host,
    command,
    semi,
    semi_sync: semi,
    uuid: variables.get("@replica_uuid") ?? null,
  };
}

function processList(
  { sessions, waiting }: FakeServer,
  rename = (column: string) => column,
): readonly Row[] {
  return Array.from(sessions.values(), ({ id, user, host, command, statement }) => {
    const waits = waiting.values().some(({ session }) => session.id === id);
    const State = waits ? "Waiting for semi-sync ACK from replica" : "";
    const row = {
      Id: id,
      User: user,
      Host: host,
      Command: command,
      Time: 0,
      State,
      Info: statement,
    };
    return Object.fromEntries(Object.entries(row).map(([name, value]) => [rename(name), value]));
  });
}

function statusRows(server: FakeServer): readonly Row[] {
  const { dumps, channels, variables, storage: { plugins } } = server;
  return variableRows(Object.entries({
    Uptime: Math.floor(Date.now() / 1_000) - server.startedAt,
    Threads_connected: server.sessions.size,
    ...server.counters,
    ...plugins.has("rpl_semi_sync_source") && {
      Rpl_semi_sync_source_status: variables.get("rpl_semi_sync_source_enabled")!,
      Rpl_semi_sync_source_clients: dumps.filter((dump) => announced(dump).semi).length,
      Rpl_semi_sync_source_wait_sessions: server.waiting.size,
    },
    ...plugins.has("rpl_semi_sync_replica") && {
      Rpl_semi_sync_replica_status: channels.get("")?.acknowledges ? "ON" : "OFF",
    },
  }));
}

function variableRows(values: Iterable<readonly [string, Value]>): readonly Row[] {
  return [...values].map(([name, value]) => ({ variable_name: name, variable_value: value ?? "" }));
}
