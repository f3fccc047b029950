/**
 * Decides which sessions a switchover waits for, and when each of them can be closed.
 *
 * MySQL cannot kill a session only if it is idle: a KILL may arrive during a commit, and the client
 * then gets an error for a write that succeeded. Sessions are therefore closed only after
 * super_read_only is confirmed, and only once they have sent the reply to their last write.
 */
import { isReplicationAccount } from "../accounts/replication_account.ts";
import { isSystem, type Session } from "./plan_fence.ts";
import { isAgentAccount } from "../accounts/agent_account.ts";
import { isSystemThread, materialized } from "../sql/performance_schema.ts";
import { firstWord, tokensOf } from "../sql/tokens.ts";

/** The accounts whose sessions stay open on a demoted server. */
export interface KeptAccounts {
  readonly agentUser: string;
  /** The name or address under which the server sees the agent's connections. */
  readonly agentHost?: string;
  readonly replicationUser: string;
  /** The user names in `[clients] keep-users`. */
  readonly users: readonly string[];
  readonly agentConnectionIds: ReadonlySet<number>;
}

/** The temporary accounts of clones and login checks. */
const temporaryAccount = /^xenon_(?:clone$|trial_)/;
/** The column Host of the process list, such as `localhost` or `127.0.0.1:40312`. */
const localHost = /^(?:localhost|127\.0\.0\.1|::1)(?::\d+)?$/;

/** Backups use the agent's account on its own host. From another host, that name is an application. */
export function isApplication(session: Session, kept: KeptAccounts): boolean {
  const { id, user, host, command } = session;
  if (isSystem(session) || command.startsWith("Binlog Dump")) return false;
  if (kept.agentConnectionIds.has(id) || kept.users.includes(user)) return false;
  if ((user === kept.agentUser || isAgentAccount(user)) && isAgentHost(host, kept)) return false;
  return !temporaryAccount.test(user) && !isReplicationAccount(kept.replicationUser, user);
}

function isAgentHost(host: string, { agentHost }: KeptAccounts): boolean {
  return localHost.test(host) || host === agentHost || host.replace(/:\d+$/, "") === agentHost;
}

/**
 * While a session runs a stored program, the process list shows the program's definer as its user. A
 * busy session that appears to be kept may therefore be an application; `drainSql.logins` tells.
 */
export function mayBeApplication(session: Session, kept: KeptAccounts): boolean {
  const unknown = session.command !== "Sleep" && !isSystem(session);
  return isApplication(unknown ? { ...session, user: "?" } : session, kept);
}

/**
 * The last part of a drain, in which a moment without a transaction is awaited. It is short, because
 * new connections wait meanwhile, and a busy server has no such moment.
 */
export function lastPhaseMs(timeoutMs: number): number {
  return timeoutMs / 4;
}

export interface ListedSession extends RunningSession {
  /** The time since its current or last statement began. */
  readonly seconds: number;
}

/** Closing this many sessions takes a few milliseconds. */
const fewSessions = 100;

/**
 * The application sessions that were idle before a switchover. Those that stay idle are neither listed
 * nor closed during the downtime.
 */
export interface IdlePool {
  readonly ids: ReadonlySet<number>;
  /** All other sessions that existed then. */
  readonly otherIds: readonly number[];
  /** The server's clock before the sessions were listed, as a Unix time in seconds. */
  readonly listedAt: number;
}

/**
 * Empty if there are too few to matter. A client that was just active may still lack its last reply,
 * and is likely to send the next request.
 */
export function longIdle(sessions: readonly ListedSession[]): ReadonlySet<number> {
  const idle = sessions.filter(({ command, seconds }) => command === "Sleep" && seconds > 1);
  return new Set(idle.length > fewSessions ? idle.map(({ id }) => id) : []);
}

export interface RunningSession extends Session {
  /** The statement text; empty if there is none. */
  readonly info: string;
}

/** A row of `drainSql.statements`. */
export interface Statement {
  readonly id: number;
  readonly info: string;
  /** The kind of stored program that it is part of, or empty. */
  readonly program: string;
}

const readVerbs = ["SELECT", "TABLE", "SHOW", "DO", "EXPLAIN", "CHECK", "CHECKSUM", "HANDLER"];
/** The process list puts this before the statements of X Protocol sessions. */
const pluginPrefix = /^PLUGIN: /;

/**
 * Whether a session that is still busy on the read-only server may owe its client the reply to a
 * commit. A stored procedure can commit and then continue with a read, which is all that `info` shows.
 */
export function mayOweReply(session: RunningSession, statements: readonly Statement[]): boolean {
  if (session.command !== "Query" && session.command !== "Execute") return false;
  const own = statements.filter(({ id }) => id === session.id);
  const current = session.info.replace(pluginPrefix, "");
  // performance_schema may have only the beginning of the current statement.
  const isCurrent = (info: string) => current.startsWith(info.replace(/\.{3}$/, ""));
  return !isRead(current) ||
    own.some(({ info, program }) => program === "PROCEDURE" || !(isCurrent(info) || isRead(info)));
}

/** Whether the 100 characters of SHOW PROCESSLIST may be too few for `mayOweReply`. */
export function needsFullText({ info }: RunningSession): boolean {
  const statement = info.replace(pluginPrefix, "");
  const verb = firstWord(statement);
  const mayBeCut = statement.toUpperCase().endsWith(verb) && !["COMMIT", "BEGIN"].includes(verb);
  return info !== "" && (mayBeCut || verb === "WITH");
}

function isRead(sql: string): boolean {
  const verb = firstWord(sql);
  return readVerbs.includes(verb === "WITH" ? verbAfterWith(sql) : verb);
}

/** The keyword that follows the common table expressions; empty if there is none. */
function verbAfterWith(sql: string): string {
  let depth: number | null = null;
  for (const { text } of tokensOf(sql)) {
    const word = text.toUpperCase();
    if (depth === null) depth = word === "WITH" ? 0 : null;
    else if (word === "(") depth++;
    else if (word === ")") depth--;
    else if (depth === 0 && ["SELECT", "TABLE", "UPDATE", "DELETE"].includes(word)) return word;
  }
  return "";
}

const sessionColumns = "t.PROCESSLIST_ID AS Id, t.PROCESSLIST_USER AS User, " +
  "t.PROCESSLIST_HOST AS Host, t.PROCESSLIST_COMMAND AS Command";

/** The limit on the characters read of all statements together. */
const textsMax = 2 ** 21;
/** The limit on the characters read of each statement in performance_schema. */
const prefixMax = 256;

/** The threads, with the matching rows of another table as `x`. */
const threadsWith = (select: string, join = "JOIN") =>
  `performance_schema.threads t ${join} ${materialized(select)} x ON x.THREAD_ID = t.THREAD_ID`;

const isClient = "t.PROCESSLIST_ID IS NOT NULL AND t.TYPE = 'FOREGROUND' " +
  `AND NOT ${isSystemThread("t.NAME")}`;
const transactions = "SELECT THREAD_ID, EVENT_ID FROM " +
  "performance_schema.events_transactions_current WHERE STATE = 'ACTIVE'";
const currentStatements = `SELECT THREAD_ID, LEFT(SQL_TEXT, ${prefixMax}) AS Info, OBJECT_TYPE, ` +
  "EVENT_ID FROM performance_schema.events_statements_current WHERE END_EVENT_ID IS NULL";
const inProcedures = "SELECT THREAD_ID FROM performance_schema.events_statements_current " +
  "WHERE END_EVENT_ID IS NULL AND OBJECT_TYPE = 'PROCEDURE'";
const rejections = "SELECT THREAD_ID FROM performance_schema.events_statements_history " +
  "WHERE MYSQL_ERRNO = 1290 AND MESSAGE_TEXT LIKE '%read-only%'";

/** The process list without the sessions of the pool that have not begun a statement since. */
function activeSessions({ ids, otherIds, listedAt }: IdlePool): string {
  const lastId = [...ids].reduce((one, other) => Math.max(one, other), 0);
  const active = [
    `t.PROCESSLIST_ID > ${lastId}`,
    `t.PROCESSLIST_ID IN (${otherIds.join()})`,
    "t.PROCESSLIST_COMMAND <> 'Sleep'",
    `IFNULL(t.PROCESSLIST_TIME, 0) <= UNIX_TIMESTAMP() - ${listedAt} + 1`,
  ];
  return `SELECT ${sessionColumns}, t.PROCESSLIST_TIME AS Time, ` +
    "LEFT(t.PROCESSLIST_INFO, 100) AS Info FROM performance_schema.threads t " +
    `WHERE (${active.join(" OR ")}) AND ${isClient}`;
}

export const drainSql = {
  login: "SELECT USER() AS login",
  clock: "SELECT UNIX_TIMESTAMP() AS seconds",
  activeSessions,
  /** XA RECOVER runs twice, so that no XA PREPARE or XA COMMIT passes unseen beside the list. */
  sessionsAndXa: (pool: IdlePool | null) =>
    `XA RECOVER; ${pool === null ? "SHOW PROCESSLIST" : activeSessions(pool)}; XA RECOVER`,
  /** Slow, because MySQL first copies every statement. One that is cut off before its verb counts as a write. */
  texts: (ids: readonly number[]) =>
    "SELECT ID AS Id, COMMAND AS Command, " +
    `LEFT(INFO, ${2 * prefixMax + Math.floor(textsMax / ids.length)}) AS Info ` +
    `FROM information_schema.PROCESSLIST WHERE ID IN (${ids.join()})`,
  /**
   * Both must be 0 for an `IdlePool`. An idle session could still commit an open XA transaction, which
   * not every server lists, and `activeSessions` would miss a thread that is not instrumented.
   */
  poolObstacles: "SHOW GLOBAL STATUS WHERE Variable_name IN " +
    "('Com_xa_start', 'Performance_schema_thread_instances_lost')",
  /** Returns a row if performance_schema records transactions, which 5.7 does not by default. */
  recordsTransactions: "SELECT 1 FROM performance_schema.setup_consumers c " +
    "JOIN performance_schema.setup_instruments i ON i.NAME = 'transaction' AND i.ENABLED = 'YES' " +
    "WHERE c.NAME = 'events_transactions_current' AND c.ENABLED = 'YES'",
  /** The sessions in a statement or a transaction. */
  busy: `SELECT ${sessionColumns}, x.EVENT_ID AS trx ` +
    `FROM ${threadsWith(transactions, "LEFT JOIN")} ` +
    `WHERE ${isClient} AND (t.PROCESSLIST_COMMAND <> 'Sleep' OR x.EVENT_ID IS NOT NULL)`,
  /** The same from InnoDB, which refreshes its list only after 100 ms without a reader. */
  busyInInnodb: `SELECT ${sessionColumns}, x.trx_id AS trx FROM performance_schema.threads t ` +
    "LEFT JOIN information_schema.INNODB_TRX x ON x.trx_mysql_thread_id = t.PROCESSLIST_ID " +
    `WHERE ${isClient} AND (t.PROCESSLIST_COMMAND <> 'Sleep' OR x.trx_id IS NOT NULL)`,
  /** The sessions that wait behind super_read_only, except procedures, which may have committed. */
  blockedWriters: `SELECT ${sessionColumns} FROM ${threadsWith(inProcedures, "LEFT JOIN")} ` +
    `WHERE x.THREAD_ID IS NULL AND ${isClient} ` +
    "AND t.PROCESSLIST_STATE = 'Waiting for global read lock'",
  inXa:
    `SELECT ${sessionColumns} FROM ${threadsWith(`${transactions} AND XID_GTRID IS NOT NULL`)} ` +
    `WHERE ${isClient}`,
  /** InnoDB does not show which of these transactions use XA. */
  writingInInnodb: "SELECT p.ID AS Id, p.USER AS User, p.HOST AS Host, p.COMMAND AS Command " +
    "FROM information_schema.PROCESSLIST p JOIN information_schema.INNODB_TRX x " +
    "ON x.trx_mysql_thread_id = p.ID WHERE x.trx_rows_modified > 0",
  logins: `SELECT ${sessionColumns} FROM performance_schema.threads t ` +
    "WHERE t.PROCESSLIST_ID IS NOT NULL AND t.PROCESSLIST_USER IS NOT NULL",
  /** Unlike the process list, this has the statement that the client sent, such as a CALL. */
  statements: "SELECT t.PROCESSLIST_ID AS Id, x.Info, x.OBJECT_TYPE AS program, " +
    `x.EVENT_ID AS event FROM ${threadsWith(currentStatements)} WHERE t.PROCESSLIST_ID IS NOT NULL`,
  /** The sessions that got a read-only error for one of their last statements. */
  rejectedWriters: `SELECT DISTINCT ${sessionColumns} FROM ${threadsWith(rejections)} ` +
    "WHERE t.PROCESSLIST_ID IS NOT NULL",
} as const;
