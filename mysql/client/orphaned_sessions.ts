/**
 * Kills orphaned agent sessions: those of an earlier agent process, and those whose statements this
 * agent abandoned. A late statement of theirs could make the server writable or read-only
 * unexpectedly.
 */

import { integer, rowsOf } from "../sql/rows.ts";
import { programName, type Sessions } from "./sessions.ts";
import { quoteString } from "../sql/quote.ts";
import { pause, TimeLeft } from "../../lib/real_clock.ts";
import { killSessions } from "./kill.ts";

/** Matches only xenon's sessions under the current account. */
const ourAccount = "SELECT DISTINCT PROCESSLIST_ID AS id FROM " +
  "performance_schema.session_account_connect_attrs WHERE ATTR_NAME = 'program_name' " +
  `AND ATTR_VALUE = ${quoteString(programName)}`;

const pollMs = 5;
/** Extra time for the last query after the deadline. */
const graceMs = 100;

/**
 * Kills the sessions of this agent's abandoned statements and waits until they are gone. Sends
 * nothing if there are none.
 *
 * @throws {Error} when one of them is still there after `deadlineMs`.
 */
export async function killOrphanedSessions(sessions: Sessions, deadlineMs: number): Promise<void> {
  if (sessions.orphans.size === 0) return;
  const orphans = new Set(sessions.orphans);
  await killAll(sessions, deadlineMs, (id) => orphans.has(id));
  sessions.forget(orphans);
}

/**
 * Kills all other xenon sessions under this account and waits until they are gone.
 *
 * @throws {Error} when one of them is still there after `deadlineMs`.
 */
export async function killOtherAgents(sessions: Sessions, deadlineMs: number): Promise<void> {
  const orphans = new Set(sessions.orphans);
  await killAll(sessions, deadlineMs, () => true);
  sessions.forget(orphans);
}

async function killAll(
  sessions: Sessions,
  deadlineMs: number,
  chosen: (id: number) => boolean,
): Promise<void> {
  const time = new TimeLeft(deadlineMs);
  const connection = await sessions.get("fence");
  const killed = new Set<number>();
  while (true) {
    const rows = await connection.query(ourAccount, { deadlineMs: time.leftMs + graceMs });
    const own = sessions.ids;
    const others = rowsOf(rows).map((row) => integer(row, "id")).filter((id) =>
      !own.has(id) && chosen(id)
    );
    if (others.length === 0) return;
    if (time.over) {
      throw new Error(
        `Orphaned agent sessions ${others.join(", ")} are still running ` +
          `${deadlineMs} ms after KILL`,
      );
    }
    const living = others.filter((id) => !killed.has(id));
    await killSessions(connection, living, { deadlineMs: time.leftMs + graceMs });
    for (const id of living) killed.add(id);
    if (living.length === 0) await pause(pollMs);
  }
}
