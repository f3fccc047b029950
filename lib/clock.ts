/**
 * The clock interface, and waiting on a clock. Code that takes a `Clock` can be tested with a fake
 * one; `real_clock.ts` has the implementation.
 */

/** Monotonic time and timers. */
export interface Clock {
  /** Milliseconds since an arbitrary origin; never decreases. */
  now(): number;
  /** Calls back once after `ms`. The returned function cancels the timer. */
  after(ms: number, call: () => void): () => void;
}

type Timers = Pick<Clock, "after">;

/** Resolves after `ms`. */
export function wait(clock: Timers, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.after(ms, resolve));
}

/** Like `wait`, but rejects with the signal's reason as soon as the signal is aborted. */
export function waitUnless(signal: AbortSignal, clock: Timers, ms: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const stop = () => {
      cancel();
      reject(signal.reason);
    };
    const cancel = clock.after(ms, () => {
      signal.removeEventListener("abort", stop);
      resolve();
    });
    signal.addEventListener("abort", stop, { once: true });
    if (signal.aborted) stop();
  });
}

export interface Polling {
  readonly everyMs: number;
  readonly limitMs: number;
  /** Ends a pause on a `Clock` with its reason. */
  readonly signal?: AbortSignal;
}

export type Probe<T> = (waitedMs: number) => T | null | false | Promise<T | null | false>;

/**
 * Returns the first result of `probe` that is neither null nor false, or null after `limitMs`. The
 * probe runs at least once, and always after the last pause.
 */
export async function pollUntil<T>(
  clock: Clock | { now(): number; sleep(ms: number): Promise<void> },
  { everyMs, limitMs, signal }: Polling,
  probe: Probe<T>,
): Promise<T | null> {
  const startedAt = clock.now();
  while (true) {
    const result = await probe(clock.now() - startedAt);
    if (result !== null && result !== false) return result;
    if (clock.now() - startedAt >= limitMs) return null;
    if ("sleep" in clock) await clock.sleep(everyMs);
    else await (signal ? waitUnless(signal, clock, everyMs) : wait(clock, everyMs));
  }
}

/** Resolves when `work` settles or after `limitMs`, whichever is first. Never rejects. */
export function atMost(limitMs: number, clock: Timers, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const cancel = clock.after(limitMs, resolve);
    const end = () => {
      cancel();
      resolve();
    };
    work.then(end, end);
  });
}

/** Returns a function that is true once it has been given the same position for `limitMs`. */
export function stallTimer(
  clock: Pick<Clock, "now">,
  limitMs: number,
): (position: unknown) => boolean {
  let last: { readonly position: unknown; readonly at: number } | null = null;
  return (position) => {
    if (last === null || last.position !== position) last = { position, at: clock.now() };
    return clock.now() - last.at >= limitMs;
  };
}
