/** Kills the sessions and statements of other connections. */
import { DatabaseError } from "./client_error.ts";
import { pause } from "../../lib/real_clock.ts";
import type { Connection } from "./client.ts";

export interface KillRequest {
  /** The connection ID of the session to kill. */
  readonly id: number;
  /** Kill the whole session, or only its current statement. */
  readonly what: "connection" | "query";
  readonly deadlineMs: number;
}

export type KillResult =
  | { readonly kind: "ended"; readonly afterMs: number }
  /** It survived the KILL, as a commit that waits for a replica does. */
  | { readonly kind: "stillThere"; readonly afterMs: number; readonly state: string };

const killPollMs = 10;
/** ER_NO_SUCH_THREAD */
export const unknownThread = 1094;

/**
 * Kills another session or its statement, and polls until it is gone. A session that no longer
 * exists counts as killed. See KILL in the MySQL manual.
 */
export async function killAndVerify(
  connection: Connection,
  request: KillRequest,
): Promise<KillResult> {
  const startedAt = performance.now();
  const leftMs = () => Math.max(1, request.deadlineMs - (performance.now() - startedAt));
  const afterMs = () => Math.round(performance.now() - startedAt);
  const before = await activityOf(connection, request.id, leftMs());
  if (before === undefined) return { kind: "ended", afterMs: afterMs() };
  await sendKill(connection, { ...request, deadlineMs: leftMs() });
  while (true) {
    const now = await activityOf(connection, request.id, leftMs());
    if (now === undefined || (request.what === "query" && now.statement !== before.statement)) {
      return { kind: "ended", afterMs: afterMs() };
    }
    if (leftMs() <= killPollMs) return { kind: "stillThere", afterMs: afterMs(), state: now.state };
    await pause(killPollMs);
  }
}

/** Sends KILL without waiting for its effect. A session that is already gone counts as killed. */
export async function sendKill(connection: Connection, request: KillRequest): Promise<void> {
  try {
    const verb = request.what === "query" ? "KILL QUERY" : "KILL CONNECTION";
    await connection.query(`${verb} ${BigInt(request.id)}`, { deadlineMs: request.deadlineMs });
  } catch (error) {
    // It ended before the KILL.
    if (error instanceof DatabaseError && error.errno === unknownThread) return;
    throw error;
  }
}

interface SessionActivity {
  readonly state: string;
  /** Distinguishes consecutive statements; empty while the session is idle. */
  readonly statement: string;
}

async function activityOf(
  connection: Connection,
  id: number,
  leftMs: number,
): Promise<SessionActivity | undefined> {
  const sql = "SELECT STATE AS state, LEFT(INFO, 1000) AS statement, COMMAND AS command" +
    " FROM information_schema.PROCESSLIST WHERE ID = ?";
  const [row] = await connection.query(sql, { deadlineMs: leftMs, values: [id] });
  if (row === undefined) return undefined;
  return {
    state: `${row.command ?? ""}: ${row.state ?? ""}`,
    statement: String(row.statement ?? ""),
  };
}

/** Concurrent KILL statements per connection. */
const killsMax = 16;

/** Kills sessions; one that is gone already counts as killed. */
export async function killSessions(
  connection: Connection,
  ids: readonly number[],
  limits: { readonly deadlineMs: number },
): Promise<void> {
  for (let first = 0; first < ids.length; first += killsMax) {
    const batch = ids.slice(first, first + killsMax);
    await Promise.all(
      batch.map((id) => sendKill(connection, { id, what: "connection", ...limits })),
    );
  }
}
