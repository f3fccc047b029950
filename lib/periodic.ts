/** A periodic task. Runs never overlap: the interval counts from the end of the previous run. */
import type { Clock } from "./clock.ts";

export interface PeriodicOptions {
  readonly clock: Pick<Clock, "after">;
  /** One run. If it returns a number, that replaces `intervalMs` for the next delay. */
  readonly run: () => Promise<number | void> | number | void;
  /** The delay between runs, also after a failed one. With null the task runs only on `runNow`. */
  readonly intervalMs: number | null | (() => number);
  /** Receives what `run` throws. The task continues in any case. */
  readonly onError?: (error: unknown) => void;
}

/** Runs only between `start` and `stop`, and cannot be restarted. */
export class Periodic implements Disposable {
  readonly #options: PeriodicOptions;
  #state: "new" | "waiting" | "running" | "stopped" = "new";
  #runAgain = false;
  #cancel = () => {};

  constructor(options: PeriodicOptions) {
    this.#options = options;
  }

  /** Schedules the first run, by default after one interval. */
  start(firstMs: number | null = this.#intervalMs()): this {
    if (this.#state === "new") this.#schedule(firstMs);
    return this;
  }

  /** Runs immediately or, if a run is in progress, once more right after it. */
  runNow(): void {
    if (this.#state === "waiting") void this.#run();
    else if (this.#state === "running") this.#runAgain = true;
  }

  /** A run in progress is neither interrupted nor awaited. */
  stop(): void {
    this.#state = "stopped";
    this.#cancel();
  }

  [Symbol.dispose](): void {
    this.stop();
  }

  #intervalMs(): number | null {
    const { intervalMs } = this.#options;
    return typeof intervalMs === "function" ? intervalMs() : intervalMs;
  }

  #schedule(ms: number | null): void {
    this.#state = "waiting";
    this.#cancel = ms === null ? () => {} : this.#options.clock.after(ms, () => void this.#run());
  }

  async #run(): Promise<void> {
    this.#cancel();
    this.#state = "running";
    this.#runAgain = false;
    let nextMs: number | void = undefined;
    try {
      nextMs = await this.#options.run();
    } catch (error) {
      this.#options.onError?.(error);
    }
    if (this.#state !== "running") return;
    this.#schedule(this.#runAgain ? 0 : nextMs ?? this.#intervalMs());
  }
}

/**
 * The delay until the clock next shows a multiple of `intervalMs`, which is at most that interval.
 * Tasks that use it share their wake-ups, which cost more than a short run.
 */
export function alignedDelayMs(clock: Pick<Clock, "now">, intervalMs: number): number {
  return intervalMs - clock.now() % intervalMs;
}
