/** Waiting for a condition, for the demo, the benchmarks and the live tests. */
import { pause } from "../lib/real_clock.ts";

/** Long enough for a busy machine. Speed is measured in bench/, not by deadlines. */
export const defaultDeadlineMs = 120_000;
const intervalMs = 20;
const intervalMsMax = 200;

type Pending = null | undefined | false;

/** Returns null, undefined or false until the condition is met. */
export type Probe<T> = () => T | Pending | Promise<T | Pending>;

/** Returns the first result of `probe`. On a timeout it throws `message`, by default the probe's source. */
export async function waitFor<T>(
  probe: Probe<T>,
  message: string | (() => unknown) = String(probe),
  deadlineMs = defaultDeadlineMs,
): Promise<T> {
  const startedAt = performance.now();
  while (true) {
    const result = await probe();
    if (result !== null && result !== undefined && result !== false) return result;
    const waitedMs = performance.now() - startedAt;
    if (waitedMs >= deadlineMs) {
      const text = typeof message === "string" ? message : await message();
      throw new Deno.errors.TimedOut(`Timed out after ${deadlineMs / 1_000} s: ${text}`);
    }
    // A long wait polls less often, to leave the CPU to what it waits for.
    await pause(Math.min(intervalMsMax, intervalMs + waitedMs / 10));
  }
}

/** For a wait whose timeout is a result to report, not a failure. */
export async function nullOnTimeout<T>(wait: Promise<T>): Promise<T | null> {
  try {
    return await wait;
  } catch (error) {
    if (error instanceof Deno.errors.TimedOut) return null;
    throw error;
  }
}
