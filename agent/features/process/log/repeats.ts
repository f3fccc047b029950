/**
 * Summarizes the messages that a node without a leader repeats at every failed election. The first
 * rounds are logged and the rest are counted, so that the cause is not pushed out of the log.
 */
import type { State } from "../../../../raft/model/state.ts";
import type { Millis } from "../../../../raft/model/types.ts";

/** An election may need two or three rounds, and the time of each should be logged. */
const loggedMax = 3;
const firstCountMs = 60_000;
const countEveryMsMax = 3_600_000;
/** More distinct messages than this restart the counting. */
const messagesMax = 6;

interface Repeat {
  /** The latest wording. */
  readonly message: string;
  readonly times: number;
}

export class RepeatFilter {
  /** Keyed by the message without its term numbers. */
  #repeats = new Map<string, Repeat>();
  #since = 0;
  #suppressed = 0;
  #countEveryMs = firstCountMs;

  /** Returns the line to log: a new message, a periodic summary, or null for a repeat. */
  hear(
    message: string,
    state: Pick<State, "role"> & { leader?: unknown },
    at: Millis,
  ): string | null {
    const leaderless = state.role === "candidate" ||
      (state.role === "follower" && state.leader === null);
    const kind = message.replace(/\bterm \d+/g, "term");
    if (!leaderless || (!this.#repeats.has(kind) && this.#repeats.size >= messagesMax)) {
      this.#repeats.clear();
    }
    if (!leaderless) return message;
    const times = (this.#repeats.get(kind)?.times ?? 0) + 1;
    this.#repeats.set(kind, { message, times });
    if (times <= loggedMax) {
      this.#since = at;
      this.#suppressed = 0;
      this.#countEveryMs = firstCountMs;
      return message;
    }
    this.#suppressed++;
    const seconds = Math.round((at - this.#since) / 1000);
    if (at - this.#since < this.#countEveryMs) return null;
    this.#countEveryMs += Math.min(2 * this.#countEveryMs, countEveryMsMax);
    const messages = [...this.#repeats.values()].map((repeat) => repeat.message);
    return `Repeated ${this.#suppressed} times in ${seconds} s: ${messages.join("; ")}`;
  }
}
