/** Helpers for work that somebody waits for, and that tells them what it is doing. */
import type { Clock } from "./clock.ts";

export type Reporter = (message: string) => void;

/** The one who waits. */
export interface Waiter {
  /** Aborted when it stops waiting. */
  readonly signal: AbortSignal;
  readonly report: Reporter;
}

const reminderMsMax = 60_000;

/** Settles like `work`, or rejects with the signal's reason. The work itself continues. */
export async function unlessAborted<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  const { promise, reject } = Promise.withResolvers<never>();
  const abort = () => reject(signal.reason);
  signal.addEventListener("abort", abort, { once: true });
  if (signal.aborted) abort();
  try {
    return await Promise.race([work, promise]);
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

/**
 * Calls `remind` with the elapsed seconds until the result is disposed of. The pause doubles up to a
 * minute: with `firstMs` 10,000, it is called after 10, 20, 40, 80, 140, 200 s and so on.
 */
export function reminders(
  clock: Pick<Clock, "after">,
  firstMs: number,
  remind: (seconds: number) => void,
): Disposable {
  const schedule = (elapsedMs: number, pauseMs: number): () => void =>
    clock.after(pauseMs, () => {
      const nowMs = elapsedMs + pauseMs;
      cancel = schedule(nowMs, Math.min(nowMs, reminderMsMax));
      remind(Math.round(nowMs / 1_000));
    });
  let cancel = schedule(0, firstMs);
  return { [Symbol.dispose]: () => cancel() };
}

/** Work that runs only once at a time, for all who ask meanwhile, and continues without them. */
export class SharedWork<T> {
  #current: { readonly result: Promise<T>; readonly waiters: Set<Waiter> } | null = null;

  get running(): boolean {
    return this.#current !== null;
  }

  /** Starts `work`, unless an earlier one is still running. */
  async follow(waiter: Waiter, work: (report: Reporter) => Promise<T>): Promise<T> {
    const { result, waiters } = this.#current ??= this.#start(waiter, work);
    waiters.add(waiter);
    try {
      return await unlessAborted(waiter.signal, result);
    } finally {
      waiters.delete(waiter);
    }
  }

  #start(first: Waiter, work: (report: Reporter) => Promise<T>) {
    const waiters = new Set([first]);
    const result = work((message) => waiters.forEach(({ report }) => report(message)));
    return { waiters, result: result.finally(() => this.#current = null) };
  }
}
