import assert from "node:assert/strict";
import { Random } from "./random.ts";
import type { Fault } from "./faults.ts";
import { fault } from "./injected_faults.ts";
import { threeVoters } from "./shape.ts";
import { run } from "./world.ts";

const seeds = 50;

/** Each agent is stopped or killed twice, for as long as several elections would take. */
function restarts(random: Random): readonly Fault[] {
  return [0, 1, 2, 0, 1, 2].map((node) =>
    fault(random.pick(["leave", "agentCrash"]), {
      at: random.between(4000, 8000),
      node,
      forMs: random.between(50, 2500),
    })
  );
}

/** The number of terms that had a leader, with three voters. */
function termsLed(seed: number, faults: (random: Random) => readonly Fault[]): number {
  const pause = fault("pause", { at: 3500, node: 0, forMs: 7500 });
  const { violation, leaders } = run(seed, {
    shape: threeVoters,
    // If no node can be the primary, a restarted agent has no leadership to resume.
    priorities: false,
    aim: (random) => [pause, ...faults(random)],
  });
  assert.equal(violation, null, `seed ${seed}: ${violation?.message}`);
  return leaders;
}

Deno.test("stopping, killing and restarting agents during a pause does not change the leader", () => {
  const changed = [];
  for (let seed = 1; seed <= seeds; seed++) {
    const calm = termsLed(seed, () => []);
    const restarted = termsLed(seed, restarts);
    if (restarted !== calm) changed.push([seed, calm, restarted]);
  }
  assert.deepEqual(changed, []);
});
