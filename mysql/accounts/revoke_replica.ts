/**
 * Permanently revokes a removed replica's access. Its account is locked first, so that it cannot
 * reconnect; then its sessions are killed and confirmed gone. A login that started before the lock
 * can still succeed, so those are waited for too.
 */

import type { Connection } from "../client/client.ts";
import { killSessions } from "../client/kill.ts";
import {
  type AccountRow,
  accountRows,
  accountsQuery,
  anyHost,
  lockAccounts,
  type ReplicaName,
  replicationAccount,
} from "./replication_account.ts";
import { integer, rowsOf, text } from "../sql/rows.ts";
import type { Statement } from "../plans/plan.ts";
import { quoteString } from "../sql/quote.ts";
import { pause, TimeLeft } from "../../lib/real_clock.ts";
import { plural } from "../../lib/text.ts";

export interface ReplicaRevocation {
  readonly replica: ReplicaName;
  /** The remaining members; enough of them must acknowledge. */
  readonly staying: readonly ReplicaName[];
}

/** A client session, or a login in progress. */
export interface ReplicaSession {
  readonly sessionId: number;
  /** "" during the login. */
  readonly user: string;
  /** It asked for semi-sync when it connected, so its acknowledgements count. */
  readonly acknowledges: boolean;
}

export interface RevokeParts {
  readonly connection: Connection;
  /** The configured name of the replication accounts. */
  readonly user: string;
  /** Acknowledgements that commits need. */
  readonly k: number;
  readonly deadlineMs: number;
  readonly run: (statements: readonly Statement[]) => Promise<void>;
  /** Whether the account `user` rejects the replication password. */
  readonly hasOtherPassword: () => Promise<boolean>;
}

const pollMs = 5;
/** Extra time for the last query after the deadline. */
const graceMs = 100;
/** A login that takes longer is killed. */
const loginMs = 500;

/**
 * Locks a replica's account, and waits until no session uses it. The same applies to a shared account
 * from before an adoption, which a removed server may still have in its settings. Idempotent.
 *
 * @throws {Error} if a session does not end in time, or too few replicas use their own accounts.
 */
export async function revokeReplica(
  parts: RevokeParts,
  { replica, staying }: ReplicaRevocation,
): Promise<void> {
  const { connection, user, k, deadlineMs } = parts;
  const own = replicationAccount(user, replica);
  const found = accountRows(await connection.query(accountsQuery([own, user]), { deadlineMs }));
  const sessions = await sessionsOf(connection, deadlineMs);
  const accounts = await isShared(parts, found, sessions) ? [own, user] : [own];
  const rows = found.filter((row) => accounts.includes(row.user));
  const stay = staying.map((member) => replicationAccount(user, member));
  const reason = stillShared({ rows, sessions, user, stay, k });
  if (reason !== null) throw new Error(`Cannot remove ${replica.id}: ${reason}`);
  await parts.run(lockAccounts(rows));
  await endSessions(parts, accounts);
}

/**
 * Whether a member may replicate with the account that has the configured name. An adopted server
 * often has an operator's account of that name, on which other replicas and programs depend. It counts
 * as shared only if it exists for any host and has the replication password.
 */
export async function isShared(
  { user, hasOtherPassword }: Pick<RevokeParts, "user" | "hasOtherPassword">,
  rows: readonly AccountRow[],
  sessions: readonly ReplicaSession[],
): Promise<boolean> {
  if (sessions.some((session) => session.user === user && session.acknowledges)) return true;
  const row = rows.find((row) => row.user === user && row.host === anyHost);
  // An earlier attempt may have locked it without ending its sessions.
  return row !== undefined && (row.locked || !await hasOtherPassword());
}

/**
 * Why the shared account cannot be locked yet: that would also lock out replicas that have not
 * switched to their own.
 */
export function stillShared(facts: {
  readonly rows: readonly AccountRow[];
  readonly sessions: readonly ReplicaSession[];
  readonly user: string;
  readonly stay: readonly string[];
  readonly k: number;
}): string | null {
  const { rows, sessions, user, stay, k } = facts;
  if (!rows.some((row) => row.user === user && !row.locked)) return null;
  const own =
    sessions.filter((session) => session.acknowledges && stay.includes(session.user)).length;
  if (own >= k) return null;
  const needed = plural(k, "acknowledgement");
  return `writes need ${needed}, but only ${own} of the remaining voters use their own ` +
    `replication account, and the others use "${user}": check that their agents run`;
}

async function endSessions(parts: RevokeParts, accounts: readonly string[]): Promise<void> {
  const { connection, deadlineMs } = parts;
  const time = new TimeLeft(deadlineMs);
  const loginTime = new TimeLeft(loginMs);
  const killed = new Set<number>();
  let logins: ReadonlySet<number> | null = null;
  while (true) {
    const sessions = await sessionsOf(connection, time.leftMs + graceMs);
    // Any login that starts after this fails on the locked account.
    const early: ReadonlySet<number> = logins ?? new Set(loginsOf(sessions));
    logins = early;
    const left = leaving(sessions, { accounts, logins: early });
    if (left.length === 0) return;
    if (time.over) {
      const ids = left.map(({ sessionId }) => sessionId).join(", ");
      throw new Error(`Cannot revoke ${accounts[0]}: sessions ${ids} are still running after KILL`);
    }
    const ending = left.filter(({ sessionId, user }) =>
      !killed.has(sessionId) && (user !== "" || loginTime.over)
    ).map(({ sessionId }) => sessionId);
    await killSessions(connection, ending, { deadlineMs: time.leftMs + graceMs });
    for (const id of ending) killed.add(id);
    await pause(pollMs);
  }
}

function loginsOf(sessions: readonly ReplicaSession[]): readonly number[] {
  return sessions.filter(({ user }) => user === "").map(({ sessionId }) => sessionId);
}

/** Sessions of these accounts, and logins from before the lock that may become such sessions. */
export function leaving(
  sessions: readonly ReplicaSession[],
  { accounts, logins }: {
    readonly accounts: readonly string[];
    readonly logins: ReadonlySet<number>;
  },
): readonly ReplicaSession[] {
  return sessions.filter(({ user, sessionId }) =>
    accounts.includes(user) || (user === "" && logins.has(sessionId))
  );
}

async function sessionsOf(
  connection: Connection,
  deadlineMs: number,
): Promise<readonly ReplicaSession[]> {
  return rowsOf(await connection.query(clientSessions, { deadlineMs })).map((row) => ({
    sessionId: integer(row, "id"),
    user: text(row, "user", ""),
    acknowledges: text(row, "semi", "0") === "1",
  }));
}

/**
 * A receiver requests semi-sync with a user variable. A session without a user is still logging in.
 */
const clientSessions = "SELECT thread.PROCESSLIST_ID AS id, thread.PROCESSLIST_USER AS user, " +
  "MAX(CONVERT(variable.VARIABLE_VALUE USING utf8mb4)) AS semi " +
  "FROM performance_schema.threads AS thread LEFT JOIN " +
  "performance_schema.user_variables_by_thread AS variable ON " +
  "variable.THREAD_ID = thread.THREAD_ID " +
  "AND variable.VARIABLE_NAME IN ('rpl_semi_sync_replica', 'rpl_semi_sync_slave') " +
  `WHERE thread.NAME = ${quoteString("thread/sql/one_connection")} ` +
  "GROUP BY thread.PROCESSLIST_ID, thread.PROCESSLIST_USER";
