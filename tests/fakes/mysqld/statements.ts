/** The statements that a fake server knows. */
import { pollFor } from "../../../lib/real_clock.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { withoutComments } from "../../../mysql/sql/tokens.ts";
import { accountStatement } from "./accounts.ts";
import { Channel } from "./channel.ts";
import { ServerError, unsupported } from "./errors.ts";
import { queries, type Rule } from "./queries.ts";
import { type Row, unquoted } from "./select.ts";
import type { Session } from "./server.ts";
import { defaults, storedValue } from "./variables.ts";

const channelClause = "(?: FOR CHANNEL '(\\w*)')?$";

const rules: readonly Rule[] = [
  [/^SET (.*)/s, set],
  [
    /^RESET PERSIST IF EXISTS `?(\w+)/,
    ({ server }, name) => server.storage.persist(name, null),
  ],
  [/^INSTALL PLUGIN (\w+)/, installPlugin],
  [/^(BEGIN|LOCK INSTANCE FOR BACKUP|UNLOCK INSTANCE)$/, () => {}],
  [/^COMMIT$/, (session) => session.server.commit(session, "")],
  [/^INSERT /, write],
  [accountStatement, write],
  [/^KILL (CONNECTION |QUERY )?(\d+)$/, kill],
  [new RegExp(`^CHANGE REPLICATION SOURCE TO (.*?)${channelClause}`), changeSource],
  [new RegExp(`^START REPLICA(?: (IO|SQL)_THREAD)?${channelClause}`), startReplica],
  [new RegExp(`^STOP REPLICA(?: (IO|SQL)_THREAD)?${channelClause}`), stopReplica],
  [new RegExp(`^RESET REPLICA( ALL)?${channelClause}`), resetReplica],
  [/^SELECT WAIT_FOR_EXECUTED_GTID_SET\('([^']*)', ([\d.]+)\) AS late$/, waitForGtids],
  [
    /^FLUSH (\w+ )?RELAY LOGS|^DELETE FROM mysql.plugin |^UPDATE performance_schema.threads /,
    () => {},
  ],
  [/^FLUSH \w+ BINARY LOGS$/, ({ server }) => void (server.isBinlogDamaged = false)],
  ...queries,
];

type Prepared = (session: Session) => ReturnType<Rule[1]>;
const prepared = new Map<string, readonly Prepared[]>();

/** Returns the rows, or the rows of each statement of a batch. */
export async function execute(session: Session, sql: string): Promise<unknown> {
  Object.assign(session, { command: "Query", statement: sql });
  try {
    if (!prepared.has(sql)) prepared.set(sql, withoutComments(sql).split("; ").map(prepare));
    const results = [];
    for (const run of prepared.get(sql)!) results.push(await run(session) ?? {});
    return results.length === 1 ? results[0] : results;
  } catch (error) {
    if (error instanceof ServerError) throw error;
    session.server.onUnsupported(`${error}: ${sql}`);
    throw new ServerError(1064, String(error));
  } finally {
    Object.assign(session, { command: "Sleep", statement: null });
  }
}

function prepare(sql: string): Prepared {
  const [pattern, run] = rules.find(([pattern]) => pattern.test(sql)) ??
    unsupported("this statement");
  const groups = pattern.exec(sql)!.slice(1).map((group) => group ?? "");
  return (session) => run(session, ...groups);
}

/** The scope of an assignment also applies to those that follow it. */
function assignmentsIn(list: string) {
  const pattern =
    /(?:(GLOBAL|SESSION|PERSIST\w*) )?`?(@?\w+)`? ?= ?(?:\(SELECT )?('[^']*'|[^, ]+)/g;
  let scope = "SESSION";
  return [...list.matchAll(pattern)].map(([, given, name = "", value = ""]) => {
    scope = given ?? scope;
    return { scope, name, value: unquoted(value) };
  });
}

async function set(session: Session, list: string): Promise<void> {
  const { server, server: { variables } } = session;
  const assignments = assignmentsIn(list);
  for (const { scope, name } of assignments) {
    if (scope !== "SESSION") storedValue(variables, name);
    else if (name === "max_allowed_packet") throw new ServerError(1621, `${name} is read-only`);
  }
  for (const { scope, name, value: given } of assignments) {
    if (scope === "SESSION") {
      session.variables.set(name, given);
      continue;
    }
    const isSwitch = /^(ON|OFF)$/.test(variables.get(name) ?? "");
    const value = { DEFAULT: defaults[name], ...isSwitch && { 0: "OFF", 1: "ON" } }[given] ?? given;
    if (scope !== "GLOBAL") server.storage.persist(name, value);
    if (scope === "PERSIST_ONLY") continue;
    if (name.endsWith("read_only") && value === "ON" && !server.isOn(name)) {
      // MySQL shows super_read_only as ON while the statement still waits.
      if (name === "super_read_only") variables.set(name, value);
      await pollFor({ everyMs: 5, limitMs: Infinity }, () => server.waiting.size === 0 || null);
      variables.set("read_only", "ON");
    }
    if (name === "read_only" && value === "OFF") variables.set("super_read_only", "OFF");
    variables.set(name, value);
    server.endCommits();
  }
}

function installPlugin({ server }: Session, name: string): void {
  server.assertWritable();
  if (server.storage.plugins.has(name)) throw new ServerError(1125, `${name} already exists`);
  server.install(name);
}

function write(session: Session): Promise<void> {
  session.server.assertWritable(session);
  return session.server.commit(session, session.statement!);
}

function kill({ server }: Session, what: string, id: string): void {
  server.counters.Com_kill++;
  const session = server.sessions.get(Number(id));
  if (session === undefined) throw new ServerError(1094, `Unknown thread id: ${id}`);
  if (what !== "QUERY " || server.dumps.includes(session)) server.close(session);
}

function changeSource({ server }: Session, options: string, name: string): void {
  const channel = server.channels.get(name) ?? new Channel(server, { options: {}, relayLog: [] });
  channel.change(
    Object.fromEntries(assignmentsIn(options).map(({ name, value }) => [name, value])),
  );
  server.channels.set(name, channel);
  server.storage.channels.set(name, channel.stored);
}

function startReplica({ server }: Session, thread: string, name: string): void {
  const channel = server.channels.get(name);
  if (channel === undefined) throw new ServerError(1200, "The server is not a replica");
  server.replicaStarts++;
  if (server.variables.get("innodb_force_recovery") !== "0") {
    throw new ServerError(1881, "Operation not allowed when innodb_force_recovery > 0");
  }
  if (thread !== "SQL") channel.startReceiver();
  if (thread !== "IO") channel.startApplier();
}

function stopReplica({ server }: Session, thread: string, name: string): void {
  server.counters.Com_replica_stop++;
  const channel = server.channels.get(name);
  if (channel === undefined) return;
  if (thread !== "SQL") channel.stopReceiver();
  if (thread !== "IO") channel.applies = false;
}

function resetReplica({ server }: Session, all: string, name: string): void {
  const channel = server.channels.get(name);
  if (channel === undefined) return;
  channel.assertStopped();
  channel.stored.relayLog = [];
  if (all === "") return;
  server.channels.delete(name);
  server.storage.channels.delete(name);
}

async function waitForGtids({ server }: Session, gtids: string, seconds: string): Promise<Row[]> {
  const isExecuted = await pollFor(
    { everyMs: 5, limitMs: 1_000 * Number(seconds) },
    () => contains(parse(server.variables.get("gtid_executed")!), parse(gtids)) || null,
  );
  return [{ late: isExecuted ? 0 : 1 }];
}
