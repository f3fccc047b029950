/** How fast a server receives and applies transactions, from the polls of the last seconds. */
import { count, parse } from "../../../mysql/gtid.ts";
import type { Millis } from "../../../raft/types.ts";

/** The executed plus retrieved GTID set, and how many of its transactions are not applied. */
export interface RateSample {
  readonly position: string;
  readonly unapplied: number;
}

/** How many transactions a server had at one moment. */
interface Sample {
  readonly at: Millis;
  readonly position: number;
  readonly applied: number;
}

const windowMs = 5_000;
/** A shorter period gives no reliable rate. */
const knownMsMin = 1_000;
/** The upper bound of an estimate, used for a server that makes no progress. */
export const longestMs = 3_600_000;

export class ApplyRate {
  #samples: readonly Sample[] = [];
  /** GTID sets are long, and rarely change on an idle server. */
  #counted = { text: "", count: 0 };

  observe({ position: text, unapplied }: RateSample, at: Millis): void {
    if (text !== this.#counted.text) this.#counted = { text, count: Number(count(parse(text))) };
    const position = this.#counted.count;
    // A server that has not been polled yet reports nothing, and a rewind or rebuild removes
    // transactions. Neither change is a rate.
    const kept = this.#samples.filter((sample) =>
      sample.at > at - windowMs && sample.position > 0 && sample.position <= position
    );
    this.#samples = [...kept, { at, position, applied: position - unapplied }];
  }

  /** The time of the last sample. */
  get seenAt(): Millis | null {
    return this.#samples.at(-1)?.at ?? null;
  }

  /** Whether the server got a transaction in the last seconds. */
  get isGrowing(): boolean {
    return this.#samples[0]?.position !== this.#samples.at(-1)?.position;
  }

  /** The number of transactions in the last sample up to that time. */
  positionAt(at: Millis): number {
    return this.#samples.findLast((sample) => sample.at <= at)?.position ?? 0;
  }

  /** How long it takes to receive `left` transactions. */
  receivingMs(left: number): Millis {
    const [first, last] = [this.#samples[0], this.#samples.at(-1)];
    if (first === undefined || last === undefined) return 0;
    return timeFor(left, { done: last.position - first.position, ms: last.at - first.at });
  }

  /** How long it takes to apply the backlog. Only periods with a backlog show the apply rate. */
  applyingMs(): Millis {
    let [done, ms] = [0, 0];
    for (const [index, next] of this.#samples.entries()) {
      const before = this.#samples[index - 1];
      if (before === undefined || before.position === before.applied) continue;
      done += next.applied - before.applied;
      ms += next.at - before.at;
    }
    const last = this.#samples.at(-1);
    return last === undefined ? 0 : timeFor(last.position - last.applied, { done, ms });
  }
}

/** Zero until the rate is known. */
function timeFor(left: number, by: { readonly done: number; readonly ms: Millis }): Millis {
  if (left === 0 || by.ms < knownMsMin) return 0;
  return by.done <= 0 ? longestMs : Math.min(longestMs, left * by.ms / by.done);
}
