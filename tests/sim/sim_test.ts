import assert from "node:assert/strict";
import { generalMix } from "./profiles.ts";
import { shortTrace, tell } from "./trace.ts";
import { run } from "./world.ts";

/** The number of seeds in the gate. Use SEEDS=20000 for a long run. */
const seeds = readCount(Deno.env.get("SEEDS") ?? "350");
const batch = 100;

for (let from = 1; from <= seeds; from += batch) {
  const until = Math.min(from + batch - 1, seeds);
  Deno.test(`simulated clusters of seeds ${from} to ${until} violate no property`, () => {
    for (let seed = from; seed <= until; seed++) {
      if (run(seed, generalMix).violation === null) continue;
      assert.fail(shortTrace(seed, generalMix).join("\n"));
    }
  });
}

Deno.test("the same seed produces the same trace", () => {
  const first = tell(11);
  const second = tell(11);
  assert.ok(first.trace.length > 1000);
  assert.deepEqual(first.trace, second.trace);
});

Deno.test("simulated clusters change leaders and acknowledge writes", () => {
  const results = Array.from({ length: 40 }, (_, index) => run(index + 1));
  const leaders = results.reduce((sum, result) => sum + result.leaders, 0);
  const acknowledged = results.reduce((sum, result) => sum + result.acknowledged, 0);
  assert.ok(leaders > 60, `only ${leaders} leaders in 40 runs`);
  assert.ok(acknowledged > 10_000, `only ${acknowledged} writes in 40 runs`);
});

/** Rejects invalid values, which would silently run no seed. */
function readCount(text: string): number {
  const count = Number(text);
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw new Error(`Cannot run SEEDS=${JSON.stringify(text)}: wanted is a positive whole number`);
}
