/**
 * Kills client sessions whose locks block a promotion. `plan_blocking_sessions.ts` selects them.
 */

import type { Connection } from "../client/client.ts";
import { killSessions } from "../client/kill.ts";
import { fenceSql, sessionOf } from "../plans/plan_fence.ts";
import {
  type BlockingSession,
  type BusySession,
  killedMessage,
  rowWaitsQuery,
  serverLockHolders,
  serverLocksQuery,
  waitsForClients,
} from "../plans/plan_blocking_sessions.ts";
import { integer, rowsOf, text } from "../sql/rows.ts";
import type { Sessions } from "../client/sessions.ts";
import type { Version } from "../version.ts";
import { pollFor } from "../../lib/real_clock.ts";

export interface BlockingSessionsParts {
  /** An idle connection, other than the blocked one. */
  readonly connection: Connection;
  readonly sessions: Pick<Sessions, "ids">;
  readonly version: Version;
  readonly deadlineMs: number;
  /** Reports killed sessions. */
  readonly report: (message: string) => void;
}

/** How long a killed session may take to release its locks. */
const releaseMs = 2_000;
const pollMs = 10;

/** Kills clients that hold locks for which the applier or the agent is waiting. */
export async function killBlockingClients(parts: BlockingSessionsParts): Promise<void> {
  const { connection, deadlineMs, version } = parts;
  const [list, rows] = await Promise.all([
    connection.query(fenceSql.sessions, { deadlineMs }),
    connection.query(rowWaitsQuery(version), { deadlineMs }),
  ]);
  const rowWaits = rowsOf(rows).map((row) => {
    return { waiter: integer(row, "waiter"), blocker: integer(row, "blocker") };
  });
  await kill(parts, waitsForClients({ ...seenOf(parts, list), rowWaits }));
}

/**
 * Kills clients that hold a global lock, and waits until it is released. A lock taken after this
 * check is left alone, as on any primary.
 */
export async function killLockHolders(parts: BlockingSessionsParts): Promise<void> {
  const killed = new Set<number>();
  await pollFor({ everyMs: pollMs, limitMs: releaseMs }, async () => {
    const found = await serverLocks(parts);
    if (found === null) return true;
    const ids = found.ids.filter((id) => !killed.has(id));
    await kill(parts, ids.length === 0 ? null : { ...found, ids });
    for (const id of ids) killed.add(id);
    return false;
  });
}

async function serverLocks(parts: BlockingSessionsParts): Promise<BlockingSession | null> {
  const { connection, deadlineMs } = parts;
  const locks = rowsOf(await connection.query(serverLocksQuery, { deadlineMs })).map((row) => {
    return { id: integer(row, "id"), type: text(row, "type") };
  });
  if (locks.length === 0) return null;
  const list = await connection.query(fenceSql.sessions, { deadlineMs });
  return serverLockHolders({ ...seenOf(parts, list), locks });
}

function seenOf({ sessions }: BlockingSessionsParts, list: unknown) {
  const listed = rowsOf(list).map((row): BusySession => {
    return { ...sessionOf(row), state: text(row, "State", "") };
  });
  return { sessions: listed, agentConnectionIds: sessions.ids };
}

async function kill(parts: BlockingSessionsParts, found: BlockingSession | null): Promise<void> {
  if (found === null) return;
  await killSessions(parts.connection, found.ids, { deadlineMs: parts.deadlineMs });
  parts.report(killedMessage(found));
}
