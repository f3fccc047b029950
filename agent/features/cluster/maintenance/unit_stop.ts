/**
 * Records that systemd stopped the server, so that the agent neither undoes the stop nor lets the
 * server be elected while it stops. Unlike `mysql stop`, this ends with the next start or boot.
 * A package upgrade's stop ends with the process, and the monitor starts MySQL after the upgrade.
 */
import { messageOf } from "../../../../lib/text.ts";
import type { Clock, Server } from "../../../ports.ts";
import type { Context } from "../../context.ts";
import type { ServerProcess } from "../../../../mysql/server/server_process.ts";

export interface UnitStopOptions extends Pick<Context, "log" | "store"> {
  readonly clock: Pick<Clock, "after">;
  readonly server: Pick<Server, "bootId" | "isPackageUpgrading">;
  readonly watch: { readonly identity: ServerProcess | null };
}

const checkEveryMs = 250;

export class UnitStop {
  readonly #options: UnitStopOptions;
  #cancel = () => {};

  constructor(options: UnitStopOptions) {
    this.#options = options;
  }

  async record({ incarnation }: ServerProcess): Promise<void> {
    const { server, store } = this.#options;
    const unitStopByPackage = await server.isPackageUpgrading?.() ?? false;
    await store.remember({ stopped: true, unitStop: incarnation, unitStopByPackage });
    this.start();
  }

  /** Polls only while a stop is recorded. */
  start(): void {
    const { clock, store, server, watch, log } = this.#options;
    this.#cancel();
    const { unitStop = null, unitStopByPackage = false } = store.current.memory;
    if (unitStop === null) return;
    const restarted = (watch.identity?.incarnation ?? unitStop) !== unitStop;
    const rebooted = !unitStop.startsWith(server.bootId?.() ?? "");
    const exitedForUpgrade = unitStopByPackage && watch.identity === null;
    if (!restarted && !rebooted && !exitedForUpgrade) {
      this.#cancel = clock.after(checkEveryMs, () => this.start());
      return;
    }
    store.remember({ stopped: false, unitStop: null }).catch((error) => {
      log.write("error", `Cannot record that MySQL may run again: ${messageOf(error)}`, {});
    });
  }

  stop(): void {
    this.#cancel();
  }
}
