/**
 * Looks for sessions that have set sql_log_bin, at each poll of a primary. MySQL formats every
 * statement digest for that query, about 4 µs each, so it runs only after some SET statement, and for
 * a limited share of the time.
 */
import type { Clock } from "../../../../lib/clock.ts";
import type { Query } from "../../../../mysql/sql/rows.ts";
import {
  type Hint,
  readActivity,
  readHint,
  readSetCount,
} from "../../../../mysql/verify/unlogged_hints.ts";

const share = 0.02;
/** The reading time that a quiet period saves up. */
const burstMs = 250;
const pauseMsMax = 15_000;

export class HintReader {
  readonly #clock: Pick<Clock, "now">;
  readonly #query: Query;
  /** The open sessions that have set sql_log_bin; see `readActivity`. */
  sessions: ReadonlyMap<number, string> = new Map();
  #setCount: string | null = null;
  #scannedAt = -Infinity;
  /** The time up to which the share has been used. */
  #dueAt = -Infinity;

  constructor(clock: Pick<Clock, "now">, query: Query) {
    this.#clock = clock;
    this.#query = query;
  }

  get isDue(): boolean {
    return this.#clock.now() >= this.#dueAt;
  }

  /**
   * `hint` is null if there is none since that time, and undefined if the digests were not read.
   * `wasActive`: one of `sessions` has run a statement.
   */
  async read(since: number): Promise<{ hint: Hint | null | undefined; wasActive: boolean }> {
    const began = this.#clock.now();
    try {
      const count = await readSetCount(this.#query);
      const scans = count !== this.#setCount || began - this.#scannedAt >= pauseMsMax;
      const hint = scans ? await readHint(this.#query, since) : undefined;
      const { sessions } = this;
      const activity = await readActivity(this.#query, [...sessions.keys()]);
      if (this.sessions === sessions) this.sessions = activity;
      this.#setCount = count;
      if (scans) this.#scannedAt = began;
      return { hint, wasActive: [...sessions].some(([id, last]) => activity.get(id) !== last) };
    } finally {
      const now = this.#clock.now();
      const used = Math.max(this.#dueAt, began - burstMs / share) + (now - began) / share;
      this.#dueAt = Math.min(used, now + pauseMsMax);
    }
  }
}
