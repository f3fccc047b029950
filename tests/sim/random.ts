/** The random generator of a simulated run. The seed alone determines the whole run. */
import { next } from "../../raft/model/prng.ts";

export class Random {
  #seed: number;

  constructor(seed: number) {
    // Adjacent seeds must not start alike: multiply by an odd constant, then warm up.
    this.#seed = Math.imul(seed + 1, 0x9e3779b1) >>> 0;
    for (let round = 0; round < 4; round++) this.#seed = next(this.#seed);
  }

  /** Uniform in [0, 1). */
  unit(): number {
    this.#seed = next(this.#seed);
    return this.#seed / 2 ** 32;
  }

  /** Uniform in [low, high). */
  between(low: number, high: number): number {
    return low + this.unit() * (high - low);
  }

  /** Uniform among the integers [0, limit). */
  below(limit: number): number {
    return Math.floor(this.unit() * limit);
  }

  chance(probability: number): boolean {
    return this.unit() < probability;
  }

  pick<T>(list: readonly T[]): T {
    const picked = list[this.below(list.length)];
    if (picked === undefined) throw new RangeError("Cannot pick from an empty list");
    return picked;
  }

  /**
   * A generator for a later addition to the model. Other draws are unaffected, so old seeds
   * reproduce the same runs.
   */
  static aside(seed: number, part: number): Random {
    return new Random((Math.imul(seed, 31) + part) ^ 0x5bd1e995);
  }

  /** An independent generator. */
  fork(): Random {
    return new Random(this.below(2 ** 31));
  }
}
