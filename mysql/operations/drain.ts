/** Waits for application transactions and closes their sessions; `plan_drain.ts` has the rules. */
import { pause, stopwatch, TimeLeft } from "../../lib/real_clock.ts";
import type { Connection } from "../client/client.ts";
import { sendKill, unknownThread } from "../client/kill.ts";
import { DatabaseError } from "../client/client_error.ts";
import { rowLockHolders } from "../facts/locks.ts";
import {
  fenceSql,
  isSystem,
  type Session,
  sessionOf,
  xaPendingReason,
} from "../plans/plan_fence.ts";
import {
  drainSql,
  type IdlePool,
  isApplication,
  type KeptAccounts,
  type ListedSession,
  longIdle,
  mayBeApplication,
  mayOweReply,
  needsFullText,
  type RunningSession,
  type Statement,
} from "../plans/plan_drain.ts";
import { isReturning, returnMs, returnsSql } from "../plans/plan_returns.ts";
import { integer, type Row, rowsOf, text } from "../sql/rows.ts";

export interface DrainParts {
  readonly connection: Connection;
  readonly kept: () => KeptAccounts;
  readonly statementMs: number;
  readonly warn: (message: string) => void;
  /** Throws if the operation must not continue. */
  readonly check: () => void;
}

const pollMs = 2;
const innodbPollMs = 110;
/** Time for the statements that run when the server becomes read-only. After it, reads are killed. */
const graceMs = 100;
const batchMax = 100;
/** The limit on the sessions whose last commands are read, the most recently used first. */
const returningMax = 500;
const notOwner = 1095;

/** Adds the agent's host to the kept accounts. Backups connect to the same address as the agent. */
export async function withAgentHost(parts: DrainParts): Promise<DrainParts> {
  const [row = {}] = await optionalRows(parts, drainSql.login);
  const agentHost = text(row, "login", "localhost").replace(/^.*@/s, "");
  return { ...parts, kept: () => ({ ...parts.kept(), agentHost }) };
}

/** Runs while the server is writable. Null if all sessions must be closed during the downtime. */
export async function findIdlePool(parts: DrainParts): Promise<IdlePool | null> {
  const [clock] = await optionalRows(parts, drainSql.clock);
  const list = await optionalRows(parts, fenceSql.sessions);
  const idle = longIdle(applications(parts, list));
  if (clock === undefined || idle.size === 0 || await mustCloseAll(parts)) return null;
  // A session that stayed open would keep the locks of its transaction.
  const recorded = await recordsTransactions(parts);
  const busy = await optionalRows(parts, recorded ? drainSql.busy : drainSql.busyInInnodb);
  const ids = idle.difference(new Set(busy.map(idOf)));
  const otherIds = list.map(idOf).filter((id) => !ids.has(id));
  const pool = { ids, otherIds, listedAt: integer(clock, "seconds") };
  // The list must have at least this session, or the agent's account may not read it.
  return (await optionalRows(parts, drainSql.activeSessions(pool))).length > 0 ? pool : null;
}

/** The sessions that are closed in another way than at once. */
export interface KnownSessions {
  readonly pool: IdlePool | null;
  /** From `findResettingSessions`. */
  readonly resetting: ReadonlyMap<number, number>;
}

/**
 * The threads, by session ID, of the drivers whose pools reset a connection when it is returned.
 * Runs while the server is writable.
 */
export async function findResettingSessions(
  parts: DrainParts,
): Promise<ReadonlyMap<number, number>> {
  const ids = new Set((await optionalRows(parts, returnsSql.sessions)).map(idOf));
  if (ids.size === 0) return new Map();
  const rows = (await optionalRows(parts, returnsSql.threads)).filter((row) => ids.has(idOf(row)));
  return new Map(rows.map((row) => [idOf(row), integer(row, "thread")]));
}

/** Those of the sessions that have committed, and have not yet returned to their pool. */
async function stillReturning(
  parts: DrainParts,
  sessions: readonly Session[],
  threads: ReadonlyMap<number, number>,
): Promise<ReadonlySet<number>> {
  const ids = sessions.slice(0, returningMax).map(({ id }) => id);
  if (ids.length === 0) return new Set();
  const sql = returnsSql.commands(ids.map((id) => threads.get(id)!));
  const rows = await optionalRows(parts, sql);
  const endOf = (row: Row) => Number(text(row, "ms", "0"));
  const nowMs = Math.max(...rows.map(endOf));
  const ordered = rows.toSorted((one, other) => integer(one, "event") - integer(other, "event"));
  const byThread = Map.groupBy(ordered, (row) => integer(row, "thread"));
  const commandOf = (row: Row) => ({
    name: text(row, "name"),
    text: text(row, "text", ""),
    errno: Number(text(row, "errno", "0")),
    ageMs: nowMs - endOf(row),
  });
  return new Set(
    ids.filter((id) => isReturning(byThread.get(threads.get(id)!)?.map(commandOf) ?? [])),
  );
}

/**
 * Waits until the transactions and statements that are open now have ended, or for a moment when no
 * application has one. False if the time was over first.
 */
export async function awaitTransactions(
  parts: DrainParts,
  time: TimeLeft,
  { which, recorded }: { readonly which: "current" | "all"; readonly recorded: boolean },
): Promise<boolean> {
  let awaited: ReadonlySet<string> | undefined;
  while (!time.over) {
    parts.check();
    const tookMs = stopwatch();
    const rows = await optionalRows(parts, recorded ? drainSql.busy : drainSql.busyInInnodb);
    const kept = parts.kept();
    const open = new Set(
      rows.filter((row) => isApplication(sessionOf(row), kept))
        .map((row) => `${text(row, "Id")}:${text(row, "trx", "")}`),
    );
    awaited = which === "all" ? open : awaited?.intersection(open) ?? open;
    if (awaited.size === 0) return true;
    await pause(recorded ? Math.max(pollMs, tookMs()) : innodbPollMs);
  }
  return false;
}

/**
 * Waits for the running statements that `closeSessions` could not kill, while the server is still
 * writable. Returns null, or the reason to refuse the demotion. A statement is not awaited while its
 * queue for a row lock advances, because that empties only when super_read_only keeps new writes out.
 */
export async function awaitStatements(parts: DrainParts, time: TimeLeft): Promise<string | null> {
  let awaited: ReadonlySet<string> | undefined;
  let holders: ReadonlyMap<number, ReadonlySet<number>> = new Map();
  let advancing: ReadonlySet<number> = new Set();
  let nextLook = new TimeLeft(innodbPollMs);
  while (true) {
    parts.check();
    const late = time.over;
    const tookMs = stopwatch();
    const list = await optionalRows(parts, fenceSql.sessions);
    const running = await byLogin(parts, applications(parts, list).filter(isBusy));
    const owing = await owingReplies(parts, running);
    const left = [...owing.values()].flat().filter(({ key }) => awaited?.has(key) ?? true);
    const first = left.find(({ id }) => !advancing.has(id));
    const busy = running.find(({ id }) => id === first?.id);
    if (busy === undefined) return null;
    if (late) {
      // A commit that lacks its acknowledgement must not be killed; the demotion reports it.
      const unacknowledged = list.some((row) => text(row, "State", "").includes("semi-sync ACK"));
      return unacknowledged ? null : stillRunning(busy);
    }
    awaited = new Set(left.map(({ key }) => key));
    if (nextLook.over) {
      const before = holders;
      holders = await rowLockHolders((sql) => optionalRows(parts, sql));
      advancing = withNewHolders(before, holders);
      nextLook = new TimeLeft(innodbPollMs);
    }
    await pause(Math.max(pollMs, tookMs()));
  }
}

/** The waiters whose lock has passed to other sessions between two readings. */
function withNewHolders(
  before: ReadonlyMap<number, ReadonlySet<number>>,
  now: ReadonlyMap<number, ReadonlySet<number>>,
): ReadonlySet<number> {
  const changed = [...now].filter(([id, own]) =>
    own.size > 0 && before.get(id)?.isDisjointFrom(own)
  );
  return new Set(changed.map(([id]) => id));
}

function stillRunning({ id, user, host }: Session): string {
  return `a statement of ${user}@${host} may have committed and is still running: ` +
    `wait for it, or end it with KILL ${id}`;
}

/**
 * Closes the application sessions of a server whose super_read_only is confirmed. `results` are
 * those of `drainSql.sessionsAndXa` after that, if it was sent, and the connection must accept batches.
 * Returns the idle sessions that are left for `closeRemaining`.
 *
 * @throws {Error} if a session must stay open.
 */
export async function closeSessions(
  parts: DrainParts,
  { pool, resetting }: KnownSessions,
  results: readonly unknown[] | undefined,
  time: TimeLeft,
): Promise<ReadonlySet<number>> {
  const grace = new TimeLeft(graceMs);
  // Half of the time remains for the statements that these sessions begin meanwhile.
  const returns = new TimeLeft(Math.min(returnMs, time.leftMs / 2));
  const read = () =>
    parts.connection.query(drainSql.sessionsAndXa(pool), { deadlineMs: parts.statementMs });
  let ids: ReadonlySet<number> | undefined;
  let later: ReadonlySet<number> | undefined;
  while (true) {
    // Only a list from after the deadline can end the wait.
    const over = time.over && grace.over && results === undefined;
    const [xaBefore, list, xaAfter] = results ?? await read();
    // The session of a prepared transaction looks idle, but XA COMMIT ignores super_read_only.
    const prepared = Math.max(rowsOf(xaBefore).length, rowsOf(xaAfter).length);
    if (prepared > 0) throw new Error(xaPendingReason(prepared));
    const listed = applications(parts, list).filter(({ id }) => ids?.has(id) ?? true);
    later ??= new Set(pool?.ids).difference(new Set(rowsOf(list).map(idOf)));
    const mayReturn = new Set(returns.over ? [] : listed.filter(({ id }) => resetting.has(id)));
    await killTogether(parts, listed.filter((one) => isIdle(one) && !mayReturn.has(one)));
    const returning = await stillReturning(parts, [...mayReturn], resetting);
    await killTogether(
      parts,
      [...mayReturn].filter((one) => isIdle(one) && !returning.has(one.id)),
    );
    let left = await byLogin(parts, listed.filter((one) => isBusy(one) && !returning.has(one.id)));
    if (grace.over) left = await killReads(parts, left);
    const [busy] = left;
    if (busy === undefined && returning.size === 0) break;
    if (busy !== undefined && over) throw new Error(stillRunning(busy));
    await pause(pollMs);
    // A session that connected after the first list cannot have written.
    ids = returning.union(new Set(left.map(({ id }) => id)));
    results = undefined;
  }
  // A session with an old SET timestamp looks idle, also if it began an XA transaction in the drain.
  if (later.size > 0 && await mustCloseAll(parts)) {
    return await closeSessions(parts, { pool: null, resetting }, undefined, time);
  }
  return later;
}

/** Closes those of the sessions that still exist. None has written since `closeSessions`. */
export async function closeRemaining(parts: DrainParts, ids: ReadonlySet<number>): Promise<void> {
  const listed = applications(parts, await optionalRows(parts, fenceSql.sessions));
  await killTogether(parts, listed.filter(({ id }) => ids.has(id)));
}

/** An open XA transaction could still be prepared and committed under super_read_only. */
export async function closeXaSessions(parts: DrainParts): Promise<void> {
  const recorded = await recordsTransactions(parts);
  if (!recorded) await pause(innodbPollMs);
  const rows = await optionalRows(parts, recorded ? drainSql.inXa : drainSql.writingInInnodb);
  await kill(parts, rows.map(sessionOf).filter((session) => !isSystem(session)));
}

/** Closes the sessions that have tried to write on this read-only server, and returns them. */
export async function closeRejectedWriters(parts: DrainParts): Promise<readonly Session[]> {
  const rows = await optionalRows(parts, drainSql.rejectedWriters);
  if (rows.length === 0) return [];
  const kept = (await withAgentHost(parts)).kept();
  const writers = rows.map(sessionOf).filter((session) => isApplication(session, kept));
  parts.check();
  await kill(parts, writers);
  return writers;
}

/** Returns the sessions that it did not kill. */
async function killReads(
  parts: DrainParts,
  busy: readonly RunningSession[],
): Promise<readonly RunningSession[]> {
  const owing = await owingReplies(parts, busy);
  await killTogether(parts, busy.filter(({ id }) => !owing.has(id)));
  return busy.filter(({ id }) => owing.has(id));
}

/** Whether idle sessions must be closed during the downtime too. */
export async function mustCloseAll(parts: DrainParts): Promise<boolean> {
  const counters = await optionalRows(parts, drainSql.poolObstacles);
  return counters.length === 0 || counters.some((row) => text(row, "Value") !== "0");
}

/** Whether performance_schema records transactions. */
export async function recordsTransactions(parts: DrainParts): Promise<boolean> {
  return (await optionalRows(parts, drainSql.recordsTransactions)).length > 0;
}

function idOf(row: Row): number {
  return integer(row, "Id");
}

function isIdle({ command }: Session): boolean {
  return command === "Sleep";
}

function isBusy({ command }: Session): boolean {
  return command !== "Sleep" && command !== "Killed";
}

/** `key` identifies one execution of a statement. */
type Execution = Statement & { readonly key: string };

/** By ID, the statements of those sessions that may owe their client the reply to a commit. */
async function owingReplies(
  parts: DrainParts,
  busy: readonly RunningSession[],
): Promise<ReadonlyMap<number, readonly Execution[]>> {
  if (busy.length === 0) return new Map();
  const ids = busy.filter(needsFullText).map(({ id }) => id);
  const limit = { deadlineMs: parts.statementMs };
  const rows = ids.length === 0 ? [] : await parts.connection.query(drainSql.texts(ids), limit);
  const sessions = [
    ...busy.filter((session) => !needsFullText(session)),
    ...rows.map(listedSessionOf),
  ];
  const statements = Map.groupBy(await runningStatements(parts), ({ id }) => id);
  return new Map(sessions.flatMap((session) => {
    const own = statements.get(session.id) ?? [];
    return mayOweReply(session, own) ? [[session.id, own] as const] : [];
  }));
}

async function runningStatements(parts: DrainParts): Promise<readonly Execution[]> {
  return (await optionalRows(parts, drainSql.statements)).map((row) => ({
    id: integer(row, "Id"),
    info: text(row, "Info", ""),
    program: text(row, "program", ""),
    key: `${text(row, "Id")}:${text(row, "event")}`,
  }));
}

function listedSessionOf(row: Row): ListedSession {
  return {
    ...sessionOf(row),
    info: text(row, "Info", ""),
    seconds: Number(text(row, "Time", "0")),
  };
}

/** The most recently used come first, because a pool is likely to use them next. */
function applications(parts: DrainParts, list: unknown): readonly ListedSession[] {
  const kept = parts.kept();
  return rowsOf(list).map(listedSessionOf)
    .filter((session) => mayBeApplication(session, kept))
    .sort((one, other) => one.seconds - other.seconds);
}

/** The applications among these busy sessions, judged by the account that they logged in with. */
async function byLogin(
  parts: DrainParts,
  busy: readonly RunningSession[],
): Promise<readonly RunningSession[]> {
  const kept = parts.kept();
  if (busy.every((session) => isApplication(session, kept))) return busy;
  const rows = await optionalRows(parts, drainSql.logins);
  const logins = new Map(rows.map(sessionOf).map((login) => [login.id, login]));
  return busy.map((session) => {
    const { user, host } = logins.get(session.id) ?? session;
    return { ...session, user, host };
  }).filter((session) => isApplication(session, kept));
}

/** One round trip instead of one for each session. */
async function killTogether(parts: DrainParts, sessions: readonly Session[]): Promise<void> {
  for (let first = 0; first < sessions.length;) {
    parts.check();
    const batch = sessions.slice(first, first + batchMax);
    const sql = batch.map(({ id }) => fenceSql.kill(id)).join("; ");
    try {
      await parts.connection.query(sql, { deadlineMs: parts.statementMs });
      first += batch.length;
    } catch (error) {
      // An error skips the rest of the batch. That for a session which has just ended names it.
      const ended = error instanceof DatabaseError && error.errno === unknownThread
        ? batch.findIndex(({ id }) => error.message.endsWith(` ${id}`))
        : -1;
      if (ended < 0) await kill(parts, batch);
      first += ended < 0 ? batch.length : ended + 1;
    }
  }
}

/** Sends KILL for each session, and does not wait until the sessions have ended. */
export async function kill(parts: DrainParts, sessions: readonly Session[]): Promise<void> {
  for (const { id, user } of sessions) {
    try {
      await sendKill(parts.connection, { id, what: "connection", deadlineMs: parts.statementMs });
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.errno !== notOwner) throw error;
      parts.warn(`Cannot close session ${id} of ${user}: grant SYSTEM_USER to the agent's account`);
    }
  }
}

/** No rows if the agent's account may not read the table. */
export async function optionalRows(parts: DrainParts, sql: string): Promise<readonly Row[]> {
  try {
    return rowsOf(await parts.connection.query(sql, { deadlineMs: parts.statementMs }));
  } catch (error) {
    if (error instanceof DatabaseError && error.kind === "sql") return [];
    throw error;
  }
}
