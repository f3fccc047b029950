/**
 * Tracks the agent's own statements that briefly stall the whole server. A slow poll during one
 * says nothing about the server's health.
 *
 * Turning source semi-sync off is such a statement: it holds the global variables lock while it
 * waits for the ack receiver thread, which sleeps for up to a second.
 */

import { DatabaseError } from "./client_error.ts";

/** Longer than any of them takes on a healthy server, even a loaded one. */
const longestMs = 3_000;

/** Remembers when such a statement last ran. */
export class OwnStalls {
  readonly #now: () => number;
  #running = 0;
  #expiresAt = -Infinity;
  #endedAt = -Infinity;

  /** `now` returns monotonic milliseconds. */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** Runs a statement that may stall the server. */
  async during<T>(run: () => Promise<T>, limitMs = longestMs): Promise<T> {
    this.#running++;
    this.#expiresAt = this.#now() + limitMs;
    try {
      const result = await run();
      this.#endedAt = this.#now();
      return result;
    } catch (error) {
      // An abandoned statement may keep running on the server.
      const answered = error instanceof DatabaseError && error.kind === "sql";
      this.#endedAt = answered ? this.#now() : this.#expiresAt;
      throw error;
    } finally {
      this.#running--;
    }
  }

  /**
   * Whether such a statement ran at any time since `at`. One that exceeds its limit does not
   * count.
   */
  since(at: number): boolean {
    if (this.#now() > this.#expiresAt) return false;
    return this.#running > 0 || this.#endedAt >= at;
  }
}
