/** Measures the event loop delay as the lateness of a periodic timer. */
import type { Clock } from "../ports.ts";
import { Periodic } from "../../lib/periodic.ts";
import type { Metric, Sample } from "./exposition.ts";

const everyMs = 200;
/** Bucket limits in seconds. Heartbeats and leases last a few hundred milliseconds. */
const limits = [0.005, 0.02, 0.05, 0.1, 0.25, 0.5, 1, 2.5];

/** Measures until it is disposed. */
export class LoopDelay implements Disposable {
  readonly #clock: Clock;
  /** One count per bucket, plus one for +Inf. */
  readonly #counts: number[] = Array.from({ length: limits.length + 1 }, () => 0);
  readonly #task: Periodic;
  #sum = 0;
  #dueAt: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#dueAt = clock.now() + everyMs;
    this.#task = new Periodic({ clock, run: () => this.#sample(), intervalMs: everyMs }).start();
  }

  get metric(): Metric {
    const upTo = (index: number) =>
      this.#counts.slice(0, index + 1).reduce((sum, count) => sum + count, 0);
    const buckets = [...limits.map(String), "+Inf"].map((le, index): Sample => {
      return { value: upTo(index), labels: { le }, suffix: "_bucket" };
    });
    return {
      name: "xenon_event_loop_delay_seconds",
      type: "histogram",
      help: "Lateness of the agent's timers, sampled five times a second.",
      samples: [
        ...buckets,
        { value: this.#sum, suffix: "_sum" },
        { value: upTo(limits.length), suffix: "_count" },
      ],
    };
  }

  [Symbol.dispose](): void {
    this.#task.stop();
  }

  #sample(): void {
    const now = this.#clock.now();
    const seconds = Math.max(0, now - this.#dueAt) / 1_000;
    const found = limits.findIndex((limit) => seconds <= limit);
    const index = found < 0 ? limits.length : found;
    this.#counts[index] = (this.#counts[index] ?? 0) + 1;
    this.#sum += seconds;
    this.#dueAt = now + everyMs;
  }
}
