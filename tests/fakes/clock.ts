/** A `Clock` for tests. Time passes only when the test advances it. */

export class FakeClock {
  #now = 1_000;
  /** The next one is last. */
  readonly #timers: { readonly at: number; readonly call: () => void }[] = [];

  readonly now = () => this.#now;

  readonly after = (ms: number, call: () => void): () => void => {
    const timer = { at: this.#now + ms, call };
    this.#timers.splice(this.#timers.findLastIndex(({ at }) => at > timer.at) + 1, 0, timer);
    return () => {
      const index = this.#timers.lastIndexOf(timer);
      if (index >= 0) this.#timers.splice(index, 1);
    };
  };

  get waiting(): number {
    return this.#timers.length;
  }

  async advance(ms: number): Promise<void> {
    const until = this.#now + ms;
    await settle();
    while (this.runNext(until)) await settle();
    this.#now = until;
  }

  /** Advances to the next timer and runs it. False if none is due by `until`. */
  runNext(until = Infinity): boolean {
    const next = this.#timers.at(-1);
    if (next === undefined || next.at > until) return false;
    this.#timers.pop();
    this.#now = Math.max(this.#now, next.at);
    next.call();
    return true;
  }

  /** Advances the time without running timers, like a suspended host. */
  freeze(ms: number): void {
    this.#now += ms;
  }
}

/** Drains pending promises. Long promise chains need more rounds. */
export async function settle(rounds = 50): Promise<void> {
  for (let round = 0; round < rounds; round++) await Promise.resolve();
}
