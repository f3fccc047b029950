/** Recognizes a link that keeps failing, each time too briefly for a switchover. The simulator runs this too. */
import type { Millis } from "../../../../raft/model/types.ts";

/** Both in election timeouts. A few losses, as when a switch restarts, stay below the limit. */
const windowLength = 20;
const downMax = 4;

export class LinkLosses {
  readonly #electionMs: Millis;
  /** The recent ones, oldest first. */
  #losses: { readonly from: Millis; to: Millis }[] = [];
  #wasUp = true;

  constructor(electionMs: Millis) {
    this.#electionMs = electionMs;
  }

  /**
   * Called for every poll. Returns whether the link is unstable: it has been down too often, and not
   * up for an election timeout since.
   */
  observe(isUp: boolean, at: Millis): boolean {
    const electionMs = this.#electionMs;
    if (!isUp && this.#wasUp) this.#losses.push({ from: at, to: at });
    const last = this.#losses.at(-1);
    if (last === undefined) return false;
    if (!isUp || !this.#wasUp) last.to = at;
    this.#wasUp = isUp;
    this.#losses = this.#losses.filter(({ to }) => at - to < windowLength * electionMs);
    // A longer loss causes a switchover by itself.
    const downMs = this.#losses
      .reduce((sum, { from, to }) => sum + Math.min(to - from, electionMs), 0);
    return downMs > downMax * electionMs && at - last.to < electionMs;
  }
}
