/** Ends a drill's snapshot before the undo logs that it retains fill the server's disk. */
import type { Clock } from "../../lib/clock.ts";
import { Periodic } from "../../lib/periodic.ts";

const floorBytesMax = 8 * 2 ** 30;
const intervalMs = 5_000;

/** A disk that is already below twice the floor may lose half of its free space. */
export function guardUndoSpace(
  clock: Pick<Clock, "after">,
  freeBytes: () => Promise<number>,
): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController();
  let floor: number | undefined;
  const run = async () => {
    const free = await freeBytes();
    if (free >= (floor ??= Math.min(floorBytesMax, free / 2))) return;
    controller.abort(
      new Error(
        "The drill was stopped because its snapshot retains undo logs, and their disk is filling up",
      ),
    );
  };
  const checks = new Periodic({ clock, run, intervalMs }).start(0);
  return { signal: controller.signal, [Symbol.dispose]: () => checks.stop() };
}
