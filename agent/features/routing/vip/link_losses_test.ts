import assert from "node:assert/strict";
import { LinkLosses } from "./link_losses.ts";

const electionMs = 3_000;

/** When the link first counts as unstable, if it goes down `times` times; null if it never does. */
function unstableAt(downMs: number, upMs: number, times: number): number | null {
  const losses = new LinkLosses(electionMs);
  const period = downMs + upMs;
  for (let at = 0; at < times * period + 60_000; at += 100) {
    if (losses.observe(at >= times * period || at % period >= downMs, at)) return at;
  }
  return null;
}

Deno.test("a link that is mostly down is unstable within seconds", () => {
  assert.ok(unstableAt(2_500, 300, 100)! < 15_000);
});

Deno.test("a few losses, rare ones and one long loss leave a link stable", () => {
  assert.equal(unstableAt(2_500, 300, 4), null);
  assert.equal(unstableAt(2_500, 30_000, 100), null);
  assert.equal(unstableAt(600_000, 300, 1), null);
});

Deno.test("a link is stable again after an election timeout without a loss", () => {
  const losses = new LinkLosses(electionMs);
  for (let at = 0; at < 28_000; at += 100) losses.observe(at % 2_800 >= 2_500, at);
  assert.deepEqual([losses.observe(true, 29_000), losses.observe(true, 31_000)], [true, false]);
});
