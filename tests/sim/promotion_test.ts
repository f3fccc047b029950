import assert from "node:assert/strict";
import { obstacles, obstructedRun } from "./promotion.ts";
import { run } from "./world.ts";

/** Use PROMOTION_SEEDS=200 for a long run. */
const seeds = Number(Deno.env.get("PROMOTION_SEEDS") ?? 6);

for (const obstacle of obstacles) {
  Deno.test(`with one voter down, a promotion yields to another member: ${obstacle}`, () => {
    const violations = Array.from({ length: seeds }, (_, index) => index + 1).flatMap((seed) => {
      const { violation } = run(seed, obstructedRun(obstacle, seed % 3 === 0 ? 5 : 3));
      return violation === null ? [] : [`seed ${seed}: ${violation.message}`];
    });
    assert.deepEqual(violations, []);
  });
}
