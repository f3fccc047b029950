/** Waits for application transactions and closes their sessions; `plan_drain.ts` has the rules. */
import { pause, TimeLeft } from "../../lib/real_clock.ts";
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { sessionOf } from "../client/orphaned_sessions.ts";
import {
  drainSql,
  isApplication,
  type KeptAccounts,
  mayBeApplication,
  mayOweReply,
  quietWaitMs,
  type RunningSession,
} from "../plans/plan_drain.ts";
import { fenceSql, type Session } from "../plans/plan_fence.ts";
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
const unknownThread = 1094;

/**
 * Returns at a moment when no application is in a transaction. Failing that, it returns soon after the
 * transactions that were open at the start have ended, and at the latest when the time is over.
 */
export async function awaitTransactions(parts: DrainParts, time: TimeLeft): Promise<void> {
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
    if (open.size === 0) return;
    initial = initial?.intersection(open) ?? open;
    if (initial.size === 0) quiet ??= new TimeLeft(quietWaitMs);
    await pause(recorded ? pollMs : innodbPollMs);
  }
}

/**
 * Closes the application sessions of a server whose super_read_only is confirmed. `list` is the
 * process list read after that, if there is one, and the connection must accept batches. Returns null,
 * or the reason why a session was left open.
 */
export async function closeSessions(
  parts: DrainParts,
  list: unknown,
  time: TimeLeft,
): Promise<string | null> {
  const grace = new TimeLeft(graceMs);
  const read = () =>
    parts.connection.query("SHOW FULL PROCESSLIST", { deadlineMs: parts.statementMs });
  let left = applications(parts, list ?? await read());
  while (true) {
    parts.check();
    await killTogether(parts, left.filter(({ command }) => command === "Sleep"));
    left = left.filter(({ command }) => command !== "Sleep" && command !== "Killed");
    left = await byLogin(parts, left);
    const late = grace.over;
    if (left.length > 0 && late) left = await killReads(parts, left);
    const [busy] = left;
    if (busy === undefined) return null;
    if (time.over && late) {
      return `a statement of ${busy.user}@${busy.host} may have committed and is still running: ` +
        `wait for it, or end it with KILL ${busy.id}`;
    }
    await pause(pollMs);
    // A session that connected after the first list cannot have written.
    const ids = new Set(left.map(({ id }) => id));
    left = applications(parts, await read()).filter(({ id }) => ids.has(id));
  }
}

/** Closes the sessions that have tried to write on this read-only server, and returns them. */
export async function closeRejectedWriters(parts: DrainParts): Promise<readonly Session[]> {
  const rows = await optionalRows(parts, drainSql.rejectedWriters);
  const kept = parts.kept();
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
  const statements = (await optionalRows(parts, drainSql.statements)).map((row) => {
    return {
      id: integer(row, "Id"),
      info: text(row, "Info", ""),
      program: text(row, "program", ""),
    };
  });
  await kill(parts, busy.filter((session) => !mayOweReply(session, statements)));
  return busy.filter((session) => mayOweReply(session, statements));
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
