import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { expose } from "../../../transport/http/exposition.ts";
import { LoopDelay } from "./loop_delay.ts";

Deno.test("a stalled event loop is measured", async () => {
  const clock = new FakeClock();
  const delay = new LoopDelay(clock);
  await clock.advance(600);
  clock.freeze(500);
  await clock.advance(0);
  const text = expose([delay.metric]);
  assert.match(text, /_bucket\{le="0.005"\} 3\n/);
  assert.match(text, /_bucket\{le="0.25"\} 3\n/);
  assert.match(text, /_bucket\{le="0.5"\} 4\n/);
  assert.match(text, /_bucket\{le="\+Inf"\} 4\n.*_sum 0.3\n.*_count 4\n$/s);
  delay[Symbol.dispose]();
  assert.equal(clock.waiting, 0);
});
