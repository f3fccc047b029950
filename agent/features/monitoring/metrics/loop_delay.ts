/** Measures the event loop delay as the lateness of a periodic timer. */
import type { Clock } from "../../../ports.ts";
import { alignedDelayMs, Periodic } from "../../../../lib/periodic.ts";
import { Histogram, type Metric } from "../../../transport/http/exposition.ts";

const everyMs = 200;
/** Bucket limits in seconds. Heartbeats and leases last a few hundred milliseconds. */
const limits = [0.005, 0.02, 0.05, 0.1, 0.25, 0.5, 1, 2.5];

/** Measures until it is disposed. */
export class LoopDelay implements Disposable {
  readonly #clock: Clock;
  readonly #delays = new Histogram(limits);
  readonly #task: Periodic;
  #dueAt: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#dueAt = clock.now() + everyMs;
    this.#task = new Periodic({ clock, run: () => this.#sample(), intervalMs: everyMs }).start();
  }

  get metric(): Metric {
    return {
      name: "xenon_event_loop_delay_seconds",
      type: "histogram",
      help: "Lateness of the agent's timers, sampled five times a second.",
      samples: this.#delays.samples(),
    };
  }

  [Symbol.dispose](): void {
    this.#task.stop();
  }

  #sample(): number {
    const now = this.#clock.now();
    this.#delays.observe(Math.max(0, now - this.#dueAt) / 1_000);
    const delayMs = alignedDelayMs(this.#clock, everyMs);
    this.#dueAt = now + delayMs;
    return delayMs;
  }
}
