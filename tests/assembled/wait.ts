/** Waits on the fake clock, where only the number of polls costs time. */
import assert from "node:assert/strict";
import { pollFor } from "../../lib/real_clock.ts";
import type { Probe } from "../../sandbox/wait.ts";

const polling = { everyMs: 250, limitMs: 40_000 };

export async function waitFor<T>(
  probe: Probe<T>,
  message: string | (() => Promise<string>),
): Promise<T> {
  const result = await pollFor(polling, async () => await probe() || null);
  return result ?? assert.fail(typeof message === "string" ? message : await message());
}
