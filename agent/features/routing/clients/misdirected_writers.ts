/**
 * After a demotion, closes the sessions that try to write on the former primary. A pool that resolves
 * a host name reconnects before the name has moved, and would otherwise keep those connections.
 */
import type { Clock } from "../../../../lib/clock.ts";
import { messageOf, plural } from "../../../../lib/text.ts";
import type { Database, Log } from "../../../ports.ts";

/** Longer than usual DNS caches. */
const watchMs = 300_000;
const everyMs = 1_000;
/** With many sessions a check is slow. If it finds nothing, a multiple of its duration passes. */
const pauseFactor = 50;
const everyMsMax = 15_000;
const reportEveryMs = 60_000;

export interface MisdirectedWriterOptions {
  readonly clock: Pick<Clock, "now">;
  readonly database: Pick<Database, "closeRejectedWriters">;
  readonly log: Log;
  /** False after the node has left the cluster or was released. */
  readonly managed: () => boolean;
}

export class MisdirectedWriters {
  readonly #options: MisdirectedWriterOptions;
  #until = -Infinity;
  #nextAt = -Infinity;
  #reportedAt = -Infinity;

  constructor(options: MisdirectedWriterOptions) {
    this.#options = options;
  }

  wasPrimary(): void {
    this.#until = this.#options.clock.now() + watchMs;
  }

  /** Call this after each poll of a read-only server. Never rejects. */
  async observe(): Promise<void> {
    const { clock, database, managed } = this.#options;
    if (!managed() || clock.now() >= this.#until || clock.now() < this.#nextAt) return;
    this.#nextAt = Infinity;
    const begunAt = clock.now();
    let factor = 0;
    try {
      const [first, ...others] = await database.closeRejectedWriters();
      if (first === undefined) return void (factor = pauseFactor);
      this.#report(
        `Closed ${plural(others.length + 1, "session")} that tried to write on this former ` +
          `primary, such as ${first.user}@${first.host}: check how that client finds the primary`,
      );
    } catch (error) {
      this.#report(`Cannot look for writers on this former primary: ${messageOf(error)}`);
    } finally {
      const pauseMs = Math.min(everyMsMax, factor * (clock.now() - begunAt));
      this.#nextAt = clock.now() + Math.max(everyMs, pauseMs);
    }
  }

  #report(message: string): void {
    const { clock, log } = this.#options;
    if (clock.now() - this.#reportedAt < reportEveryMs) return;
    this.#reportedAt = clock.now();
    log.write("warning", message, {});
  }
}
