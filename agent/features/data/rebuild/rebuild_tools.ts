/** The operations of a rebuild on the local server: its process, SQL, variables and logs. */
import { dirname } from "node:path";
import { killReason } from "../../../../mysql/server/kill_decision.ts";
import { fixedNames } from "../../../../backup/physical/fixed_settings.ts";
import { saveTransactions } from "../../../../backup/rebuild/saved_transactions.ts";
import { Connection, type Endpoint } from "../../../../mysql/client/client.ts";
import { killSessions } from "../../../../mysql/client/kill.ts";
import { loginMsMax } from "../../../../mysql/client/slow_logins.ts";
import { dialectOf } from "../../../../mysql/sql/dialect.ts";
import { parse } from "../../../../mysql/gtid.ts";
import { integer, rowsOf, text } from "../../../../mysql/sql/rows.ts";
import { checkProcess, type MysqlServer } from "../../../../mysql/server/server.ts";
import { readStartVariables } from "../../../../mysql/server/server_location.ts";
import type { ServerProcess } from "../../../../mysql/server/server_process.ts";
import type { ServerVariables } from "../../../../mysql/server/server_variables.ts";
import { SchedulerPause } from "../../../../mysql/operations/scheduler_pause.ts";
import { quoteString } from "../../../../mysql/sql/quote.ts";
import { parseVersion } from "../../../../mysql/version.ts";
import type { RebuildTools } from "./rebuild_host.ts";
import { forcedShutdown } from "../rewind/forced_shutdown.ts";
import { readTableList } from "../../../../backup/physical/table_list.ts";
import { dictionaryScanMs } from "../../../../mysql/facts/engines.ts";
import { inspectTables } from "../../../../backup/physical/keyring.ts";

export interface RebuildToolsOptions {
  readonly server: MysqlServer;
  readonly mysqld: string;
  readonly basedir: string;
  readonly defaultsFile: string;
  /** The agent's account on the local server. */
  readonly endpoint: Endpoint;
  /** Transactions are saved here, in one directory per job. */
  readonly savedDirectory: string;
}

/** For optional steps on a server that may not respond. */
const optionalMs = 2_000;
const statementMs = 30_000;
/** A replica normally stops within a second, and its data is about to be replaced. */
const termMs = 10_000;
const killedMs = 10_000;
const serversMax = 5;
const idleSessions = "SELECT ID AS id FROM information_schema.PROCESSLIST " +
  "WHERE COMMAND = 'Sleep' AND ID IN (SELECT PROCESSLIST_ID FROM " +
  "performance_schema.session_account_connect_attrs WHERE ATTR_NAME = 'program_name' " +
  "AND ATTR_VALUE IN ('xenon', 'xenon-compare', 'xenon-job', 'xenon-verify'))";

export function createRebuildTools(options: RebuildToolsOptions): RebuildTools {
  const { server } = options;
  // A started server's pid is known at once. Its command line can take a second to appear, if a
  // wrapper script starts it on a busy host.
  let started: ServerProcess | null = null;
  return {
    variables: () => variables(options),
    async stopServer() {
      await server.startSettled();
      await stopCold(options.endpoint);
      await stopAll(server, started);
    },
    async startServer() {
      started = await server.start();
    },
    async serverRuns() {
      // The monitor may have begun a start just before the job took control.
      await server.startSettled();
      return started !== null && checkProcess(started) !== "dead" ||
        await server.identify() !== null;
    },
    async executed() {
      await using connection = await connect(options.endpoint);
      return await one(connection, "SELECT @@GLOBAL.gtid_executed AS value");
    },
    async inspect() {
      await using connection = await connect(options.endpoint);
      return await inspectTables(connection);
    },
    async tables() {
      await using connection = await connect(options.endpoint);
      return await readTableList((sql) => connection.query(sql, { deadlineMs: dictionaryScanMs }));
    },
    forgetSource: () => forgetSource(options.endpoint),
    setPurged: (gtids) => setPurged(options.endpoint, gtids),
    whyItDied: () => server.whyItDied(),
    forcedShutdown: () => forcedShutdown(server.errorLog),
    async saveTransactions(gtids, job) {
      await using connection = await connect(options.endpoint);
      const directory = `${options.savedDirectory}/saved-job-${job}`;
      return await saveTransactions({
        connection,
        gtids: parse(gtids),
        directory,
        tools: await binlogTools(options),
      });
    },
  };
}

/**
 * The data is about to be replaced, so only the logs are flushed (innodb_fast_shutdown = 2). If the
 * server runs on this data again, it does crash recovery. An unresponsive server stops with its own
 * setting.
 *
 * A shutdown sleeps for two seconds if it finds a session, so the agent's idle ones are ended first.
 */
async function stopCold(endpoint: Endpoint): Promise<void> {
  try {
    await using connection = await connect(endpoint, optionalMs);
    const limits = { deadlineMs: optionalMs };
    await connection.query("SET GLOBAL innodb_fast_shutdown = 2", limits);
    const idle = await connection.query(idleSessions, limits);
    await killSessions(connection, rowsOf(idle).map((row) => integer(row, "id")), limits);
  } catch {
    // The shutdown will only be slower.
  }
}

/**
 * Stops every mysqld on this data. A second process that waits for the file lock would otherwise
 * take over, as would a newly started one whose command line is not visible yet.
 */
async function stopAll(server: MysqlServer, started: ServerProcess | null): Promise<void> {
  for (let tries = 0; tries < serversMax; tries++) {
    if ((await server.shutdown({ termMs })).kind !== "notRunning") continue;
    if (started === null) return;
    if (killReason({ kind: "rebuild", exited: checkProcess(started) === "dead" }) === null) return;
    server.kill(started);
    await server.waitGone(started, killedMs);
  }
  throw new Error("Cannot stop the server: another process keeps restarting it");
}

/**
 * Reads the variables from the running server, and from the option files through `mysqld --help`.
 */
async function variables(options: RebuildToolsOptions): Promise<ServerVariables> {
  const [help, live] = await Promise.all([
    readStartVariables({
      mysqld: options.mysqld,
      args: [`--defaults-file=${options.defaultsFile}`],
    }),
    // A stopped server has no live variables.
    liveVariables(options.endpoint).catch(() => []),
  ]);
  // For these variables, the value at the next start counts.
  const fixed = [...help].filter(([name]) =>
    fixedNames.includes(name) || name === "super_read_only"
  );
  // A running server reports its indexes with the extension .index, whatever their real one is.
  const indexes = [...help].filter(([name, value]) =>
    /^(log_bin|relay_log)_index$/.test(name) && /\.(?!index$)[^./]+$/.test(value)
  );
  const closed = options.server.startsReadOnly ? [["super_read_only", "ON"] as const] : [];
  return new Map([...help, ...live, ...fixed, ...indexes, ...closed]);
}

async function liveVariables(endpoint: Endpoint) {
  await using connection = await connect(endpoint, optionalMs);
  const sql = "SHOW GLOBAL VARIABLES";
  const rows = rowsOf(await connection.query(sql, { deadlineMs: statementMs }));
  return rows.map((row) => [text(row, "Variable_name"), text(row, "Value", "")] as const);
}

async function forgetSource(endpoint: Endpoint): Promise<void> {
  await using connection = await connect(endpoint);
  const dialect = await dialectHere(connection);
  for (const sql of [dialect.stopReplica, dialect.resetReplicaAll]) {
    // A copy of a standby's primary has its upstream channel too.
    await connection.query(sql.replace(" FOR CHANNEL ''", ""), { deadlineMs: statementMs });
  }
}

/** Resets the restored server's GTID history to the set that the backup tool reported. */
async function setPurged(endpoint: Endpoint, gtids: string): Promise<void> {
  await using connection = await connect(endpoint);
  const dialect = await dialectHere(connection);
  const statements = [
    "SET GLOBAL super_read_only = OFF",
    dialect.resetBinaryLogs,
    `SET GLOBAL gtid_purged = ${quoteString(gtids)}`,
    "SET GLOBAL super_read_only = ON",
  ];
  const query = (sql: string) => connection.query(sql, { deadlineMs: statementMs });
  const pause = new SchedulerPause();
  await pause.begin(query);
  for (const sql of statements) await query(sql);
  await pause.end(query);
}

async function dialectHere(connection: Connection) {
  const read = parseVersion(await one(connection, "SELECT @@version AS value"));
  if (!read.ok) throw new Error(`Cannot manage the new server: ${read.reason}`);
  return dialectOf(read.version);
}

/** Looks next to mysqld, which may be in sbin or libexec, and in the package locations. */
async function binlogTools({ mysqld, basedir }: RebuildToolsOptions): Promise<readonly string[]> {
  const real = await Deno.realPath(mysqld);
  const directories = [real, mysqld].map((path) => dirname(path))
    .flatMap((directory) => [directory, `${dirname(directory)}/bin`]);
  return [...new Set([...directories, `${basedir.replace(/\/$/, "")}/bin`, "/usr/bin"])]
    .map((directory) => `${directory}/mysqlbinlog`);
}

function connect(endpoint: Endpoint, connectMs = loginMsMax): Promise<Connection> {
  return Connection.connect({ ...endpoint, connectMs, programName: "xenon-job" });
}

async function one(connection: Connection, sql: string): Promise<string> {
  const [row = {}] = rowsOf(await connection.query(sql, { deadlineMs: statementMs }));
  return text(row, "value", "");
}
