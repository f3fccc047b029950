/** Re-enables a node when `raft disable --for` expires, even after an agent restart. */
import type { OperatorAnswer } from "../../../transport/rpc/requests.ts";
import type { Context } from "../../context.ts";
import { alignedDelayMs, Periodic } from "../../../../lib/periodic.ts";

export interface AutoEnableOptions extends Pick<Context, "clock" | "date" | "log" | "store"> {
  readonly enable: () => Promise<OperatorAnswer>;
}

const checkEveryMs = 1_000;

export class AutoEnable {
  readonly #options: AutoEnableOptions;

  constructor(options: AutoEnableOptions) {
    const { clock, log } = this.#options = options;
    const onError = (error: unknown) =>
      log.write("error", `Cannot re-enable this node: ${error}`, {});
    const intervalMs = () => alignedDelayMs(clock, checkEveryMs);
    new Periodic({ clock, run: () => this.#check(), onError, intervalMs }).start();
  }

  /**
   * Persists when to re-enable the node. With null it stays disabled until an operator enables it.
   */
  async plan(forMs: number | null): Promise<void> {
    const { store, date } = this.#options;
    const disabledUntil = forMs === null ? null : date() + forMs;
    if (store.current.memory.disabledUntil === disabledUntil) return;
    await store.remember({ disabledUntil });
  }

  async #check(): Promise<void> {
    const { store, date, log, enable } = this.#options;
    const { disabledUntil } = store.current.memory;
    if (disabledUntil === null || date() < disabledUntil) return;
    const { refused } = await enable();
    if (refused !== null) return;
    await this.plan(null);
    log.write(
      "info",
      "The disable period has ended: this node votes and acknowledges again",
      {},
    );
  }
}
