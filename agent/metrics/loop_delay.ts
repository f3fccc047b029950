/** How late the agent comes to its work: a timer that should ring every so often, and does so later. */
import type { Clock } from "../ports.ts";
import { Periodic } from "../../lib/periodic.ts";
import type { Metric, Sample } from "./exposition.ts";

/** As often as a follower has a reason to wake anyway. */
const everyMs = 200;
/** In seconds. Heartbeats and leases are a matter of some hundred milliseconds. */
const limits = [0.005, 0.02, 0.05, 0.1, 0.25, 0.5, 1, 2.5];

/** Measures until it is disposed of. */
export class LoopDelay implements Disposable {
  readonly #clock: Clock;
  /** One for each limit, and one for what is beyond all of them. */
  readonly #counts: number[] = Array.from({ length: limits.length + 1 }, () => 0);
  readonly #task: Periodic;
  #sum = 0;
  #dueAt: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#dueAt = clock.now() + everyMs;
    this.#task = new Periodic({ clock, run: () => this.#ring(), intervalMs: everyMs }).start();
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
      help: "How late timers of the agent ring, looked at five times a second.",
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

  #ring(): void {
    const now = this.#clock.now();
    const seconds = Math.max(0, now - this.#dueAt) / 1_000;
    const found = limits.findIndex((limit) => seconds <= limit);
    const index = found < 0 ? limits.length : found;
    this.#counts[index] = (this.#counts[index] ?? 0) + 1;
    this.#sum += seconds;
    this.#dueAt = now + everyMs;
  }
}
