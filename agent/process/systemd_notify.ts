/** What the agent tells the service manager about itself: that it is ready, that it lives, what it does. */
import type { Log } from "../ports.ts";
import type { ServiceManager } from "../host/service_manager.ts";

/** How often it hears from the agent, where its own patience does not ask for more. */
const everyMsMax = 2_500;
/** A word may come late on a busy host. */
const wordsInPatience = 4;

export interface Reports {
  /** The agent was told to stop, and may need time for a hand-over. */
  stopping(): void;
  [Symbol.dispose](): void;
}

/** Says that the agent is ready, and from then on what it does. A program that hangs falls silent. */
export function reportTo(
  manager: ServiceManager | null,
  { sentence, log }: { readonly sentence: () => string; readonly log: Log },
): Reports {
  if (manager === null) return { stopping() {}, [Symbol.dispose]() {} };
  const { patienceMs } = manager;
  if (!manager.tell("READY=1")) {
    log.write("warning", "Cannot tell systemd that the agent is ready: it does not listen", {});
  }
  let said = "";
  const live = () => {
    if (patienceMs !== null) manager.tell("WATCHDOG=1");
    const current = sentence().replace(/\s+/g, " ");
    if (current !== said) manager.tell(`STATUS=${current}`);
    said = current;
  };
  live();
  const timer = setInterval(live, Math.min(everyMsMax, (patienceMs ?? Infinity) / wordsInPatience));
  return {
    stopping: () => void manager.tell("STOPPING=1"),
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
