/** Ends a `SchedulerPause` once the server is read-only again. */
import { messageOf } from "../../lib/text.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { Executor } from "./executor.ts";

export class SchedulerResume {
  readonly #executor: Executor;
  #running: Promise<void> | null = null;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  /** Called for every poll. Works in the background. */
  observe({ superReadOnly }: ServerFacts): void {
    const { schedulerPause, queue, settings } = this.#executor;
    if (!schedulerPause.isActive || !superReadOnly || queue.busyWith !== null) return;
    this.#running ??= this.#resume()
      .catch((error) => settings.warn?.(`Cannot start the event scheduler: ${messageOf(error)}`))
      .finally(() => this.#running = null);
  }

  /** Never rejects. */
  async finish(): Promise<void> {
    await this.#running;
    if (this.#executor.schedulerPause.isActive) await this.#resume().catch(() => {});
  }

  #resume(): Promise<void> {
    return this.#executor.change("start the event scheduler", {}, async (runner) => {
      const { superReadOnly, readOnlyPending } = await this.#executor.readFacts("work");
      if (superReadOnly && !readOnlyPending) await this.#executor.schedulerPause.end(runner.query);
    });
  }
}
