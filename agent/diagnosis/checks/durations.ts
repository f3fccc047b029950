/** Tracks since when each condition has held without interruption, for checks with a grace period. */
export class Durations<Key> {
  #since = new Map<Key, number>();

  /** Records the conditions that hold at time `at`, and returns a lookup of their start times. */
  update(keys: readonly Key[], at: number): (key: Key) => number {
    const since = new Map(keys.map((key) => [key, this.#since.get(key) ?? at]));
    this.#since = since;
    return (key) => since.get(key) ?? at;
  }
}
