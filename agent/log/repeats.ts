/**
 * What a node without a leader says again and again: it stands, asks, and nobody answers. The first rounds
 * are lines of the log, the others are counted, so that the cause stays in what is kept.
 */
import type { State } from "../../raft/state.ts";
import type { Millis } from "../../raft/types.ts";

/** An election may need a second and a third round, and each has its time in the log. */
const toldMax = 3;
const firstCountMs = 60_000;
const countEveryMsMax = 3_600_000;
/** More different ones are news. */
const sentencesMax = 6;

interface Said {
  /** As it was said last. */
  readonly sentence: string;
  readonly times: number;
}

/** Gives what belongs into the log. */
export class RepeatFilter {
  /** By the sentence without its terms. */
  #said = new Map<string, Said>();
  #since = 0;
  #untold = 0;
  #countEveryMs = firstCountMs;

  /** The line for a new sentence, or null for a known one; now and then what all of them come to. */
  hear(
    sentence: string,
    state: Pick<State, "role"> & { leader?: unknown },
    at: Millis,
  ): string | null {
    const leaderless = state.role === "candidate" ||
      (state.role === "follower" && state.leader === null);
    const kind = sentence.replace(/\bterm \d+/g, "term");
    if (!leaderless || (!this.#said.has(kind) && this.#said.size >= sentencesMax)) {
      this.#said.clear();
    }
    if (!leaderless) return sentence;
    const times = (this.#said.get(kind)?.times ?? 0) + 1;
    this.#said.set(kind, { sentence, times });
    if (times <= toldMax) {
      this.#since = at;
      this.#untold = 0;
      this.#countEveryMs = firstCountMs;
      return sentence;
    }
    this.#untold++;
    const seconds = Math.round((at - this.#since) / 1000);
    if (at - this.#since < this.#countEveryMs) return null;
    this.#countEveryMs += Math.min(2 * this.#countEveryMs, countEveryMsMax);
    const sentences = [...this.#said.values()].map((one) => one.sentence);
    return `The same for ${seconds} s, ${this.#untold} times: ${sentences.join("; ")}`;
  }
}
