/** Decides when the errors of a standby's channel count as a failure. */

/** A shorter interruption, such as a failover of the upstream, is not a failure. */
const toleratedMs = 10_000;
/** An error is over when it has not returned for this long, since each retry hides it briefly. */
const recoveredMs = 1_500;

export class ChannelHealth {
  #failure: { readonly message: string; readonly since: number; readonly at: number } | null = null;

  /** Takes the result of each round, and returns what the status shows. */
  observe({ error, diverged }: Readonly<Record<"error" | "diverged", string | null>>, at: number) {
    if (error !== null) this.#failure = { message: error, since: this.#failure?.since ?? at, at };
    else if (at - (this.#failure?.at ?? at) >= recoveredMs) this.#failure = null;
    const failure = this.#failure;
    if (failure !== null && (diverged !== null || failure.at - failure.since >= toleratedMs)) {
      return { state: "failed", error: failure.message } as const;
    }
    return { state: error === null ? "replicating" : "connecting", error } as const;
  }
}
