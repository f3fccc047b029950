/** Waits for application transactions and closes their sessions; `plan_drain.ts` has the rules. */
import { pause, TimeLeft } from "../../lib/real_clock.ts";
import { type Connection, unknownThread } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { sessionOf } from "../client/orphaned_sessions.ts";
import { fenceSql, isSystem, type Session, xaPendingReason } from "../plans/plan_fence.ts";
import {
  drainSql,
  isApplication,
  type KeptAccounts,
  mayBeApplication,
  mayOweReply,
  quietWaitMs,
  type RunningSession,
  type Statement,
} from "../plans/plan_drain.ts";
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
const notOwner = 1095;
/** Adds the agent's host to the kept accounts. Backups connect to the same address as the agent. */
export async function withAgentHost(parts: DrainParts): Promise<DrainParts> {
  const [row = {}] = await optionalRows(parts, drainSql.login);
  const agentHost = text(row, "login", "localhost").replace(/^.*@/s, "");
  return { ...parts, kept: () => ({ ...parts.kept(), agentHost }) };
}

/**
 * Returns at a moment when no application is in a transaction. Failing that, it returns soon after the
 * transactions that were open at the start have ended, and at the latest when the time is over. The
 * result is true if it is certain that no application is running a statement.
 */
export async function awaitTransactions(parts: DrainParts, time: TimeLeft): Promise<boolean> {
  const recorded = (await optionalRows(parts, drainSql.recordsTransactions)).length > 0;
  let initial: ReadonlySet<string> | undefined;
  let quiet: TimeLeft | undefined;
  while (!time.over && quiet?.over !== true) {
    parts.check();
    const rows = await optionalRows(parts, recorded ? drainSql.busy : drainSql.busyInInnodb);
    const kept = parts.kept();
    const open = new Set(
      rows.filter((row) => isApplication(sessionOf(row), kept))
        .map((row) => `${text(row, "Id")}:${text(row, "trx", "")}`),
    );
    if (open.size === 0) return recorded;
    initial = initial?.intersection(open) ?? open;
    if (initial.size === 0) quiet ??= new TimeLeft(quietWaitMs);
    await pause(recorded ? pollMs : innodbPollMs);
  }
  return false;
}

/**
 * Waits for the running statements that `closeSessions` could not kill, while the server is still
 * writable. Returns null, or the reason to refuse the demotion.
 */
export async function awaitStatements(parts: DrainParts, time: TimeLeft): Promise<string | null> {
  let awaited: ReadonlySet<string> | undefined;
  while (true) {
    parts.check();
    const late = time.over;
    const statements = await runningStatements(parts);
    const list = await optionalRows(parts, "SHOW FULL PROCESSLIST");
    const owing = (await byLogin(parts, applications(parts, list)))
      .filter((session) => mayOweReply(session, statements));
    const left = statements.filter(({ id, key }) =>
      (awaited?.has(key) ?? true) && owing.some((session) => session.id === id)
    );
    const busy = owing.find(({ id }) => id === left[0]?.id);
    if (busy === undefined) return null;
    if (late) {
      // A commit that lacks its acknowledgement must not be killed; the demotion reports it.
      const unacknowledged = list.some((row) => text(row, "State", "").includes("semi-sync ACK"));
      return unacknowledged ? null : stillRunning(busy);
    }
    awaited = new Set(left.map(({ key }) => key));
    await pause(pollMs);
  }
}

function stillRunning({ id, user, host }: Session): string {
  return `a statement of ${user}@${host} may have committed and is still running: ` +
    `wait for it, or end it with KILL ${id}`;
}

/**
 * Closes the application sessions of a server whose super_read_only is confirmed. `results` are
 * those of `drainSql.sessionsAndXa` after that, if it was sent, and the connection must accept batches.
 * Returns null, or the reason why a session was left open.
 */
export async function closeSessions(
  parts: DrainParts,
  results: readonly unknown[] | undefined,
  time: TimeLeft,
): Promise<string | null> {
  const grace = new TimeLeft(graceMs);
  const read = () =>
    parts.connection.query(drainSql.sessionsAndXa, { deadlineMs: parts.statementMs });
  let ids: ReadonlySet<number> | undefined;
  while (true) {
    const [xaBefore, list, xaAfter] = results ?? await read();
    // The session of a prepared transaction looks idle, but XA COMMIT ignores super_read_only.
    const prepared = Math.max(rowsOf(xaBefore).length, rowsOf(xaAfter).length);
    if (prepared > 0) return xaPendingReason(prepared);
    let left: readonly RunningSession[] = applications(parts, list).filter(({ id }) =>
      ids?.has(id) ?? true
    );
    parts.check();
    await killTogether(parts, left.filter(({ command }) => command === "Sleep"));
    left = left.filter(({ command }) => command !== "Sleep" && command !== "Killed");
    left = await byLogin(parts, left);
    const late = grace.over;
    if (left.length > 0 && late) left = await killReads(parts, left);
    const [busy] = left;
    if (busy === undefined) return null;
    if (time.over && late) return stillRunning(busy);
    await pause(pollMs);
    // A session that connected after the first list cannot have written.
    ids = new Set(left.map(({ id }) => id));
    results = undefined;
  }
}

/** An open XA transaction could still be prepared and committed under super_read_only. */
export async function closeXaSessions(parts: DrainParts): Promise<null> {
  const recorded = (await optionalRows(parts, drainSql.recordsTransactions)).length > 0;
  if (!recorded) await pause(innodbPollMs);
  const rows = await optionalRows(parts, recorded ? drainSql.inXa : drainSql.writingInInnodb);
  await kill(parts, rows.map(sessionOf).filter((session) => !isSystem(session)));
  return null;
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
  const statements = await runningStatements(parts);
  await kill(parts, busy.filter((session) => !mayOweReply(session, statements)));
  return busy.filter((session) => mayOweReply(session, statements));
}

/** `key` identifies one execution of a statement. */
async function runningStatements(
  parts: DrainParts,
): Promise<readonly (Statement & { readonly key: string })[]> {
  return (await optionalRows(parts, drainSql.statements)).map((row) => ({
    id: integer(row, "Id"),
    info: text(row, "Info", ""),
    program: text(row, "program", ""),
    key: `${text(row, "Id")}:${text(row, "event")}`,
  }));
}

/** The most recently used come first, because a pool is likely to use them next. */
function applications(parts: DrainParts, list: unknown): readonly RunningSession[] {
  const kept = parts.kept();
  const idleSeconds = (row: Row) => Number(text(row, "Time", "0"));
  return rowsOf(list).toSorted((one, other) => idleSeconds(one) - idleSeconds(other))
    .map((row) => ({ ...sessionOf(row), info: text(row, "Info", "") }))
    .filter((session) => mayBeApplication(session, kept));
}

/** The applications among these busy sessions, judged by the account that they logged in with. */
async function byLogin(
  parts: DrainParts,
  busy: readonly RunningSession[],
): Promise<readonly RunningSession[]> {
  const kept = parts.kept();
  if (busy.every((session) => isApplication(session, kept))) return busy;
  const logins = (await optionalRows(parts, drainSql.logins)).map(sessionOf);
  return busy.map((session) => {
    const { user, host } = logins.find(({ id }) => id === session.id) ?? session;
    return { ...session, user, host };
  }).filter((session) => isApplication(session, kept));
}

/** One round trip instead of one for each session. */
async function killTogether(parts: DrainParts, sessions: readonly Session[]): Promise<void> {
  for (let first = 0; first < sessions.length; first += batchMax) {
    const batch = sessions.slice(first, first + batchMax);
    const sql = batch.map(({ id }) => fenceSql.kill(id)).join("; ");
    // An error, as for a session that has just ended, skips the rest of the batch.
    await parts.connection.query(sql, { deadlineMs: parts.statementMs })
      .catch(() => kill(parts, batch));
  }
}

async function kill(parts: DrainParts, sessions: readonly Session[]): Promise<void> {
  for (const { id, user } of sessions) {
    try {
      await parts.connection.query(fenceSql.kill(id), { deadlineMs: parts.statementMs });
    } catch (error) {
      const errno = error instanceof DatabaseError ? error.errno : 0;
      if (errno === unknownThread) continue;
      if (errno !== notOwner) throw error;
      parts.warn(`Cannot close session ${id} of ${user}: grant SYSTEM_USER to the agent's account`);
    }
  }
}

/** No rows if the agent's account may not read the table. */
async function optionalRows(parts: DrainParts, sql: string): Promise<readonly Row[]> {
  try {
    return rowsOf(await parts.connection.query(sql, { deadlineMs: parts.statementMs }));
  } catch (error) {
    if (error instanceof DatabaseError && error.kind === "sql") return [];
    throw error;
  }
}
