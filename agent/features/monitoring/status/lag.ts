/**
 * The lag of a replica. MySQL computes it from the clocks of two hosts, and corrects for their
 * difference only when the receiver connects. Its value is therefore kept within the bounds that this
 * agent has observed by its monotonic clock.
 */
import { countIn } from "../../../../mysql/gtid.ts";
import type { Millis } from "../../../../raft/model/types.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";

interface Sample {
  readonly at: Millis;
  /** The number of executed and received transactions. */
  readonly position: number;
  /** The primary had no more than those. */
  readonly caughtUp: boolean;
}

/** A longer backlog is recorded with every second sample. */
const samplesMax = 2_000;

export class ReplicaLag {
  #origin = "";
  /** The polls with transactions that are not applied yet, oldest first. */
  #pending: Sample[] = [];
  /** When the primary last had nothing that is not applied now. */
  #appliedUpTo = -Infinity;
  #polledAt = 0;

  observe(
    view: Pick<ServerView, "origin" | "position" | "unapplied" | "caughtUp">,
    at: Millis,
  ): void {
    if (view.origin !== this.#origin) {
      this.#origin = view.origin;
      this.#pending = [];
      this.#appliedUpTo = -Infinity;
    }
    const position = countIn(view.position);
    // A deleted relay log is received again.
    const samples = this.#pending.filter((sample) => sample.position <= position);
    samples.push({ at, position, caughtUp: view.caughtUp });
    const isApplied = (sample: Sample) => sample.position <= position - view.unapplied;
    const applied = samples.findLast((sample) => sample.caughtUp && isApplied(sample));
    const pending = samples.filter((sample) => !isApplied(sample));
    this.#pending = pending.filter((_, index) => pending.length < samplesMax || index % 2 === 0);
    this.#appliedUpTo = applied?.at ?? this.#appliedUpTo;
    this.#polledAt = at;
  }

  /** `reported` is Seconds_Behind_Source of the last poll. */
  seconds(reported: number | null): number | null {
    if (reported === null) return null;
    const age = (at: Millis) => Math.floor((this.#polledAt - at) / 1_000);
    const least = Math.floor(this.backlogMs / 1_000);
    return Math.min(Math.max(reported, least), age(this.#appliedUpTo));
  }

  /** For how long the oldest received transaction had not been applied at the last poll. */
  get backlogMs(): Millis {
    return this.#polledAt - (this.#pending[0]?.at ?? this.#polledAt);
  }
}
