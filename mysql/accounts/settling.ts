/**
 * Tells how long the grant tables have been as they are. A repair must not come between the statements
 * of a dump or a script, whose next INSERT or CREATE USER would then fail, and stop an applier.
 */
export class Settling {
  readonly #now: () => number;
  #seen = "";
  #since = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  /** The milliseconds since `state` was first seen. */
  update(state: unknown): number {
    const seen = JSON.stringify(state);
    if (seen !== this.#seen) this.#since = this.#now();
    this.#seen = seen;
    return this.#now() - this.#since;
  }
}
