/**
 * All waits of an agent behind one timer of the runtime. The runtime wakes for each length of a wait by itself,
 * even where it was canceled long before: an agent that sets a limit to everything it does would be woken a
 * hundred times a second for nothing.
 */

/** What a test puts in their place. */
export interface TimerSources {
  /** Milliseconds that do not go back. */
  readonly now: () => number;
  /** Calls back once after so many whole milliseconds; the result cancels it. */
  readonly ring: (ms: number, call: () => void) => () => void;
  /** The same again and again, which costs half. */
  readonly repeat: (ms: number, call: () => void) => () => void;
}

interface Wait {
  readonly at: number;
  readonly call: () => void;
}

/** What is called back together, again and again. */
interface Round {
  readonly calls: Set<() => void>;
  readonly stop: () => void;
}

/** A timer of the runtime counts in 32 bits: with more it ends at once. */
const ringMsMax = 2 ** 31 - 1;
/** The runtime counts whole milliseconds: it may be so much too early. */
const earlyMs = 1;

/** Few waits at a time, most of which are canceled. */
export class Timers {
  readonly #sources: TimerSources;
  /** The next one is the last. */
  readonly #waits: Wait[] = [];
  readonly #rounds = new Map<number, Round>();
  #ringsAt = Infinity;
  #ringing = false;
  #silence = () => {};

  constructor(sources: TimerSources = runtime) {
    this.#sources = sources;
  }

  /** Calls back once after at least `ms`; the result cancels it. */
  after(ms: number, call: () => void): () => void {
    // What is no number, or in the past, is due at once.
    return this.#wait({ at: this.#sources.now() + (ms > 0 ? ms : 0), call });
  }

  /** Calls back whenever so much time is over. Those with the same time between two calls are called together. */
  every(ms: number, call: () => void): () => void {
    const round = this.#rounds.get(ms) ?? this.#begin(ms);
    // The same function may be called for two reasons.
    const one = () => call();
    round.calls.add(one);
    return () => {
      round.calls.delete(one);
      if (round.calls.size > 0 || this.#rounds.get(ms) !== round) return;
      this.#rounds.delete(ms);
      round.stop();
    };
  }

  #begin(ms: number): Round {
    const calls = new Set<() => void>();
    const stop = this.#sources.repeat(ms, () => {
      for (const call of [...calls]) if (calls.has(call)) call();
    });
    const round = { calls, stop };
    this.#rounds.set(ms, round);
    return round;
  }

  #wait(wait: Wait): () => void {
    const waits = this.#waits;
    let index = waits.length;
    while (index > 0 && (waits[index - 1]?.at ?? Infinity) <= wait.at) index--;
    waits.splice(index, 0, wait);
    if (wait.at < this.#ringsAt && !this.#ringing) this.#setBell();
    return () => this.#cancel(wait);
  }

  /** The bell rings nevertheless, as to set it anew costs as much. */
  #cancel(wait: Wait): void {
    const index = this.#waits.lastIndexOf(wait);
    if (index >= 0) this.#waits.splice(index, 1);
    if (this.#waits.length === 0 && !this.#ringing) this.#setBell();
  }

  #setBell(): void {
    this.#silence();
    this.#silence = () => {};
    this.#ringsAt = this.#waits.at(-1)?.at ?? Infinity;
    if (this.#ringsAt === Infinity) return;
    const ms = Math.min(ringMsMax, Math.max(0, Math.ceil(this.#ringsAt - this.#sources.now())));
    this.#silence = this.#sources.ring(ms, () => this.#ring());
  }

  #ring(): void {
    const until = this.#sources.now() + earlyMs;
    this.#ringing = true;
    try {
      // What begins to wait meanwhile has its turn at the next ring.
      const due = this.#waits.filter(({ at }) => at < until).reverse();
      for (const wait of due) this.#call(wait);
    } finally {
      this.#ringing = false;
      this.#setBell();
    }
  }

  /** Unless another one canceled it. */
  #call(wait: Wait): void {
    const index = this.#waits.lastIndexOf(wait);
    if (index < 0) return;
    this.#waits.splice(index, 1);
    wait.call();
  }
}

const runtime: TimerSources = {
  now: () => performance.now(),
  ring(ms, call) {
    const timer = setTimeout(call, ms);
    return () => clearTimeout(timer);
  },
  repeat(ms, call) {
    const timer = setInterval(call, ms);
    return () => clearInterval(timer);
  },
};

/** Those of this process. */
export const timers: Timers = new Timers();
