import assert from "node:assert/strict";
import { pollUntil } from "./clock.ts";

const polling = { everyMs: 40, limitMs: 100 };

function skippingClock() {
  let now = 0;
  return { now: () => now, sleep: (ms: number) => Promise.resolve(void (now += ms)) };
}

Deno.test("pollUntil returns the first result, even if it is 0", async () => {
  const clock = skippingClock();
  assert.equal(await pollUntil(clock, polling, (waitedMs) => waitedMs > 0 && 0), 0);
  assert.equal(clock.now(), 40);
});

Deno.test("pollUntil probes after its last pause, then gives up", async () => {
  const times: number[] = [];
  const result = await pollUntil(skippingClock(), polling, (waitedMs) => {
    times.push(waitedMs);
    return null;
  });
  assert.equal(result, null);
  assert.deepEqual(times, [0, 40, 80, 120]);
});

Deno.test("pollUntil ends its pause when the signal is aborted", async () => {
  const stop = new AbortController();
  const clock = { now: () => 0, after: () => () => {} };
  const polled = pollUntil(clock, { everyMs: 1, limitMs: 9, signal: stop.signal }, () => false);
  stop.abort(new Error("canceled"));
  await assert.rejects(polled, /canceled/);
});
