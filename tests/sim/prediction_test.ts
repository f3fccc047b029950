import assert from "node:assert/strict";
import { impairments, predictionRun } from "./prediction.ts";
import { run } from "./world.ts";

/** Use PREDICTION_SEEDS=500 for a long run. */
const seeds = Number(Deno.env.get("PREDICTION_SEEDS") ?? 6);

Deno.test("status predicts the loss of each voter, and its advice restores writes", () => {
  const predictions = new Set<string>();
  const violations = [];
  for (let seed = 1; seed <= seeds; seed++) {
    for (const impairment of impairments) {
      for (const lost of [seed, seed + 1, seed + 2]) {
        const { violation } = run(seed, predictionRun(lost, impairment, predictions));
        if (violation) {
          violations.push(`seed ${seed}, ${impairment}, ${lost}: ${violation.message}`);
        }
      }
    }
  }
  assert.deepEqual(violations, []);
  assert.equal(predictions.size, 4, `only these predictions were made: ${[...predictions]}`);
});
