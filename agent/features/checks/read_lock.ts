/** Warns while a global read lock blocks the primary. Backups take that lock, so it is never killed. */
import type { ReadLock } from "../../../mysql/facts/blockers.ts";
import type { Finding } from "../../base/schemas/checks.ts";

export class ReadLockCheck {
  #previous: ReadLock | null = null;

  /** A lock is reported once two consecutive probes have found it with the same session. */
  next(lock: ReadLock | null): readonly Finding[] {
    const previous = this.#previous;
    this.#previous = lock;
    if (lock === null || previous === null) return [];
    const holders = lock.sessions.filter(({ id }) =>
      previous.sessions.some((one) => one.id === id)
    );
    if (holders.length === 0 && lock.sessions.length > 0) return [];
    const who = holders.map(({ id, account }) => `session ${id} (${account})`).join(" and ");
    const kill = holders.map(({ id }) => `KILL ${id}`).join("; ") || "kill it";
    return [{
      name: "global_read_lock",
      message: `FLUSH TABLES WITH READ LOCK by ${who || "an unknown session"} blocks all writes`,
      fix: `run UNLOCK TABLES in that session, or ${kill}`,
      countsAt: Infinity,
    }];
  }
}
