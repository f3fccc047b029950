/**
 * Follows the queues for row locks while a request for super_read_only is pending. The request waits
 * for every statement in such a queue, and all new writes wait for the request.
 */
import { endOf, stopwatch, TimeLeft } from "../../lib/real_clock.ts";
import { plural } from "../../lib/text.ts";
import { rowLockHolders, rowLockWaiters } from "../facts/locks.ts";
import { drainSql, isApplication } from "../plans/plan_drain.ts";
import { type Session, sessionOf } from "../plans/plan_fence.ts";
import { type DrainParts, kill, optionalRows } from "./drain.ts";

export interface QueueWait {
  readonly isPending: () => boolean;
  /** Resolves when the request succeeds or fails. */
  readonly ended: Promise<void>;
  readonly time: TimeLeft;
  /** Whether the application sessions will be closed if the request succeeds. */
  readonly closesSessions: boolean;
}

/** The time in which a queue must become shorter. InnoDB refreshes its lists only after 100 ms. */
const stepMs = 250;
const pollMs = 50;

/**
 * Waits until the request for super_read_only has ended, or the time is over.
 *
 * A deadlock can form meanwhile. A session that holds a row lock starts another write, which waits
 * for the request. The request waits for the statements that are queued for that row lock. MySQL
 * does not detect this, so such lock holders are closed, one after the other. That interrupts no
 * commit, because a holder cannot continue before the server is read-only. A session in the queue
 * is never closed, since it could get the lock and commit before the KILL arrives.
 *
 * @throws {Error} as soon as a queue stands still, or is too slow to empty in time.
 */
export async function awaitLockQueues(parts: DrainParts, wait: QueueWait): Promise<void> {
  const { isPending, ended, time, closesSessions } = wait;
  let deadlocked: ReadonlySet<number> = new Set();
  let start = { length: 0, elapsedMs: stopwatch() };
  let previous = 0;
  while (isPending() && !time.over) {
    // The blocked writers are read before the row locks. In the other order, a session could commit
    // between the readings, block in its next write, and be taken for a lock holder.
    const writers = closesSessions ? await blockedWriters(parts) : [];
    const { size: length } = await rowLockWaiters((sql) => optionalRows(parts, sql));
    const known = deadlocked.size;
    if (length > 0) deadlocked = deadlocked.union(await findDeadlocked(parts, writers));
    if (previous === 0 || deadlocked.size > known) start = { length, elapsedMs: stopwatch() };
    else if (length > 0 && isPending()) {
      const neededMs = length * start.elapsedMs() / (start.length - length);
      const queue = `${plural(length, "session waits", "sessions wait")} in a queue for a row lock`;
      if (length >= previous) throw new Error(`${queue} that does not advance`);
      if (neededMs > time.leftMs) {
        throw new Error(
          `${queue} that needs about ${Math.ceil(neededMs / 1000)} s to empty: pause the writers ` +
            "of that row (see sys.innodb_lock_waits), or choose a quieter time",
        );
      }
    }
    previous = length;
    const step = new TimeLeft(Math.min(stepMs, time.leftMs));
    while (isPending() && !step.over) {
      const blocked = deadlocked.size === 0
        ? []
        : (await blockedWriters(parts)).filter(({ id }) => deadlocked.has(id));
      parts.check();
      if (blocked.length > 0 && isPending()) await kill(parts, blocked);
      else await endOf(ended, deadlocked.size > 0 ? 1 : pollMs);
    }
  }
}

/** The holders that wait for the request, and the sessions that will get their locks. */
async function findDeadlocked(
  parts: DrainParts,
  blocked: readonly Session[],
): Promise<ReadonlySet<number>> {
  if (blocked.length === 0) return new Set();
  const ids = new Set(blocked.map(({ id }) => id));
  const waits = [...await rowLockHolders((sql) => optionalRows(parts, sql))];
  return new Set(
    waits.flatMap(([waiter, holders]) =>
      holders.isDisjointFrom(ids) ? [] : [waiter, ...holders.intersection(ids)]
    ),
  );
}

async function blockedWriters(parts: DrainParts): Promise<readonly Session[]> {
  const rows = await optionalRows(parts, drainSql.blockedWriters);
  const kept = parts.kept();
  return rows.map(sessionOf).filter((session) => isApplication(session, kept));
}
