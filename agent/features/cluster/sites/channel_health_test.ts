import assert from "node:assert/strict";
import { ChannelHealth } from "./channel_health.ts";

/** Takes the error of each round by its time. */
function states(rounds: Record<number, string | null>, diverged: string | null = null) {
  const health = new ChannelHealth();
  return Object.entries(rounds).map(([at, error]) =>
    health.observe({ error, diverged }, Number(at)).state
  );
}

Deno.test("an interruption is a failure after 10 s, and a divergence at once", () => {
  assert.deepEqual(states({ 0: "refused", 9_999: "timeout", 10_000: "refused" }), [
    "connecting",
    "connecting",
    "failed",
  ]);
  assert.deepEqual(states({ 0: "reused" }, "reused"), ["failed"]);
});

Deno.test("a retry that hides the error briefly neither prevents nor ends a failure", () => {
  assert.deepEqual(
    states({ 0: "1062", 1_000: null, 10_000: "1062", 11_499: null, 11_500: null }),
    ["connecting", "replicating", "failed", "failed", "replicating"],
  );
});

Deno.test("separate interruptions do not add up", () => {
  assert.equal(states({ 0: "refused", 1_500: null, 10_000: "refused" }).at(-1), "connecting");
});
