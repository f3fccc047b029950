/** A node that was switched off for a while is switched on again by its own agent, also by one started later. */
import type { Clock, Log } from "../ports.ts";
import type { OperatorAnswer } from "../rpc/requests.ts";
import type { Store } from "../state/store.ts";

export interface AutoEnableOptions {
  readonly clock: Clock;
  /** The wall clock: the host may be restarted meanwhile. */
  readonly date: () => number;
  readonly store: Store;
  readonly log: Log;
  readonly enable: () => Promise<OperatorAnswer>;
}

const lookEveryMs = 1_000;

/** One for each agent. */
export class AutoEnable {
  readonly #options: AutoEnableOptions;

  constructor(options: AutoEnableOptions) {
    this.#options = options;
    this.#lookLater();
  }

  /** Null: an operator switches it on. On disk when it returns. */
  async plan(forMs: number | null): Promise<void> {
    const { store, date } = this.#options;
    const disabledUntil = forMs === null ? null : date() + forMs;
    if (store.current.memory.disabledUntil === disabledUntil) return;
    await store.remember({ disabledUntil });
  }

  #lookLater(): void {
    this.#options.clock.after(lookEveryMs, () => {
      this.#look().catch((error) => {
        this.#options.log.write("error", `Cannot switch this node on again: ${error}`, {});
      }).finally(() => this.#lookLater());
    });
  }

  async #look(): Promise<void> {
    const { store, date, log, enable } = this.#options;
    const { disabledUntil } = store.current.memory;
    if (disabledUntil === null || date() < disabledUntil) return;
    const { refused } = await enable();
    if (refused !== null) return;
    await this.plan(null);
    log.write(
      "info",
      "Switched on again, as the time is over: this node votes and acknowledges",
      {},
    );
  }
}
