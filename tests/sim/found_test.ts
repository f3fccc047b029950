/**
 * Regression tests for bugs that the simulator found. A change of the model can end the
 * replay of a seed, so each bug of the core also needs a scenario, a unit test or an injected bug.
 */
import assert from "node:assert/strict";
import { tellAll } from "../scenario.ts";
import { generalMix, profiles } from "./profiles.ts";
import { run } from "./world.ts";

const found: readonly (readonly [number, string])[] = [
  [74_811, "no member stores a forced list that its target has refused"],
  [84_707, "the same, in another run"],
  [15_166, "no campaign waits for the record of a voter without its state file"],
  [15_194, "a leader that continues from a snapshot has the rest of its lease"],
];

for (const [seed, story] of found) {
  Deno.test(`seed ${seed}: ${story}`, () => {
    assert.equal(run(seed, generalMix).violation, null);
  });
}

Deno.test("a primary that has forgotten its resignation stops, even with all lost GTIDs reused", () => {
  for (let seed = 1; seed <= 10; seed++) {
    assert.equal(run(seed, profiles.revertedAfterResignation).violation, null, `seed ${seed}`);
  }
});

Deno.test("a node stops deferring to the last leader once that one has requested votes", () => {
  const { config, state } = tellAll(["started 20 last=b term=3 position=m3"]).node;
  const defersAfter = (from: string) =>
    tellAll(
      [`vote 2000 from=${from} term=4 position=m3`, "receiverStopped 2010 position=m3"],
      { config, state: { ...state, defersToLastLeader: true } },
    ).node.state.defersToLastLeader;
  assert.deepEqual(["b", "c"].map(defersAfter), [false, true]);
});
