import assert from "node:assert/strict";
import { impairments, leaderlessRun, predictionRun } from "./prediction.ts";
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

Deno.test("without a leader, status and the dry run predict the election", () => {
  const predictions = new Set<string>();
  const violations = Array.from(
    { length: 10 * seeds },
    (_, at) => run(at + 1, leaderlessRun(predictions)),
  )
    .flatMap(({ seed, violation }) => violation ? `seed ${seed}: ${violation.message}` : []);
  assert.deepEqual(violations, []);
  assert.deepEqual([...predictions].sort(), ["blocked", "elected", "uncertain"]);
});

Deno.test("seed 363: a leader without a quorum killed a server whose replicas still acknowledged", () => {
  assert.equal(run(363, leaderlessRun()).violation?.message, undefined);
});
