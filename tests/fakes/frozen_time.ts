/** A fake clock for tests of code that uses real processes or sockets, and so takes no `Clock`. */
import assert from "node:assert/strict";
import { setTimeout as realPause } from "node:timers/promises";
import { FakeClock } from "./clock.ts";

const pollMs = 5;
/** Only ends a test that hangs. */
const waitMsMax = 120_000;

/**
 * Replaces `setTimeout` and `performance.now` until it is disposed. However slow the machine is, no
 * timeout expires before the test advances the time.
 */
export class FrozenTime extends FakeClock implements Disposable {
  readonly #timers = { setTimeout, clearTimeout };
  readonly #realNow = performance.now;

  constructor() {
    super();
    this.freeze(Math.ceil(performance.now()) - this.now());
    const { clearTimeout } = this.#timers;
    performance.now = this.now;
    Object.assign(globalThis, {
      setTimeout: (call: () => void, ms = 0) => this.after(ms, call),
      clearTimeout: (timer?: number | (() => void)) =>
        typeof timer === "function" ? timer() : clearTimeout(timer),
    });
  }

  /** Advances the time in steps until `work` settles. Real I/O proceeds between the steps. */
  async advanceUntil<T>(work: Promise<T>, stepMs = 100): Promise<T> {
    let settled = false;
    work.then(() => settled = true, () => settled = true);
    await until(async () => {
      await this.advance(stepMs);
      return settled;
    });
    return await work;
  }

  [Symbol.dispose](): void {
    Object.assign(globalThis, this.#timers);
    performance.now = this.#realNow;
  }
}

/** Polls in real time, also while the time is frozen. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  for (let waitedMs = 0; !await condition(); waitedMs += pollMs) {
    assert.ok(waitedMs < waitMsMax, `Timed out waiting for ${condition}`);
    await realPause(pollMs);
  }
}
