/** Sends systemd the agent's readiness, watchdog pings and status message. */
import type { Log } from "../ports.ts";
import type { ServiceManager } from "./service_manager.ts";

/** The notification interval, unless the watchdog timeout needs a shorter one. */
const everyMsMax = 2_500;
/** Several pings per watchdog timeout, because one may be late on a busy host. */
const pingsPerTimeout = 4;

export interface Reports {
  /** The agent is stopping, and may need time for a switchover. */
  stopping(): void;
  [Symbol.dispose](): void;
}

/** Reports readiness, then pings periodically. If the event loop hangs, the pings stop. */
export function reportTo(
  manager: ServiceManager | null,
  { message, log }: { readonly message: () => string; readonly log: Log },
): Reports {
  if (manager === null) return { stopping() {}, [Symbol.dispose]() {} };
  const { watchdogMs } = manager;
  if (!manager.send("READY=1")) {
    log.write(
      "warning",
      "Cannot notify systemd that the agent is ready: its socket is not listening",
      {},
    );
  }
  let lastStatus = "";
  const notify = () => {
    if (watchdogMs !== null) manager.send("WATCHDOG=1");
    const current = message().replace(/\s+/g, " ");
    if (current !== lastStatus) manager.send(`STATUS=${current}`);
    lastStatus = current;
  };
  notify();
  const timer = setInterval(
    notify,
    Math.min(everyMsMax, (watchdogMs ?? Infinity) / pingsPerTimeout),
  );
  return {
    stopping: () => void manager.send("STOPPING=1"),
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
