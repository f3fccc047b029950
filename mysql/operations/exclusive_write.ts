/**
 * Lets the agent change an account or a plugin on the primary of a read-only cluster. MySQL requires
 * super_read_only to be off for that, which would also admit privileged clients and scheduled events. Locks
 * keep those out: a read lock on every table blocks changes of rows, and the backup lock blocks DDL. Unlike a
 * setting, a lock cannot be left behind by an agent that crashes.
 */
import { endOf, TimeLeft } from "../../lib/real_clock.ts";
import type { Connection } from "../client/client.ts";
import { sendKill } from "../client/kill.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { Sessions } from "../client/sessions.ts";
import { deadlinesMs } from "../plans/plan.ts";
import { mayOweReply } from "../plans/plan_drain.ts";
import { fenceSessionOf, fenceSql, isSystem } from "../plans/plan_fence.ts";
import { superReadOnlyOff } from "../plans/statements.ts";
import { rowsOf } from "../sql/rows.ts";
import { type DemoteRequest, requestMsMax } from "./demote.ts";
import { listTables } from "../facts/tables.ts";
import { quoteTable } from "../facts/engines.ts";

export interface ExclusiveWriteParts {
  readonly sessions: Sessions;
  readonly request: DemoteRequest;
  /** The connection that writes. The backup lock does not block its own session. */
  readonly connection: Connection;
  /** Rejects once the operation is canceled. `extraMs` extends the usual timeout. */
  readonly query: (connection: Connection, sql: string, extraMs?: number) => Promise<unknown>;
}

/** MySQL 5.7 has no backup lock, and the agent's account may lack BACKUP_ADMIN. */
const noBackupLock = [1064, 1227];
/** LOCK TABLES opens each table, which reads the disk. */
const openTableMs = 20;
const pollMs = 5;

export async function exclusiveWrite(
  parts: ExclusiveWriteParts,
  write: () => Promise<void>,
): Promise<void> {
  const { sessions, request, connection, query } = parts;
  const requester = await sessions.get("request");
  const locker = await sessions.dedicated();
  try {
    await lockTables(parts, locker);
    await backupLock(parts, "LOCK INSTANCE FOR BACKUP");
    try {
      await query(connection, superReadOnlyOff.sql);
      await write();
    } finally {
      request.send(requester, requestMsMax);
      await cancelBlockedWrites(parts, locker);
    }
  } finally {
    locker.destroy();
    if (connection.usable) {
      await backupLock(parts, "UNLOCK INSTANCE").catch(() => connection.destroy());
    }
  }
  await endOf(request.ended, deadlinesMs.thread);
}

async function lockTables({ query }: ExclusiveWriteParts, locker: Connection): Promise<void> {
  const select = async (sql: string) => rowsOf(await query(locker, sql));
  const tables = await listTables(select, ["mysql", "performance_schema"]);
  const locks = tables.map((table) => `${quoteTable(table)} READ`);
  if (locks.length > 0) {
    await query(locker, `LOCK TABLES ${locks.join(", ")}`, locks.length * openTableMs);
  }
}

async function backupLock({ query, connection }: ExclusiveWriteParts, sql: string): Promise<void> {
  try {
    await query(connection, sql);
  } catch (error) {
    if (!(error instanceof DatabaseError && noBackupLock.includes(error.errno))) throw error;
  }
}

/**
 * The request waits for the writes that wait for the locks, and newer writes wait for the request. An
 * applier must not be canceled, so this also returns when no client is ahead of the request.
 */
async function cancelBlockedWrites(
  { sessions, request }: ExclusiveWriteParts,
  locker: Connection,
): Promise<void> {
  const limits = { deadlineMs: deadlinesMs.quick };
  const time = new TimeLeft(deadlinesMs.thread);
  for (let requestWaits = false; !time.over;) {
    await endOf(request.ended, pollMs);
    if (request.state !== "pending") return;
    const all = rowsOf(await locker.query(fenceSql.sessions, limits)).map(fenceSessionOf);
    const queued = all.filter(({ state }) => /global read lock|commit lock/.test(state));
    const clients = all.filter((session) =>
      !isSystem(session) && !sessions.ids.has(session.id) && !queued.includes(session)
    );
    const blocked = clients.filter(({ state }) =>
      /^Waiting for .*(metadata|backup) lock/.test(state)
    );
    for (const { id } of blocked) await sendKill(locker, { id, what: "query", ...limits });
    if (
      requestWaits && blocked.length === 0 && !clients.some((session) => mayOweReply(session, []))
    ) {
      return;
    }
    requestWaits = queued.some(({ id }) => id === request.sessionId);
  }
}
