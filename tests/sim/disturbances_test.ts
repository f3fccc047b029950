import assert from "node:assert/strict";
import {
  lateRenewal,
  shortDisturbances,
  slowRestart,
  stableRun,
  totalOutage,
} from "./disturbances.ts";
import { fault } from "./injected_faults.ts";
import { run } from "./world.ts";

const seeds = 15;

const disturbances = {
  "disturbances of up to 2 s": shortDisturbances,
  "a slow restart of the leader's agent": slowRestart,
  "an outage between all agents": totalOutage,
  "a late renewal of the virtual IP": lateRenewal,
};

for (const [name, disturbance] of Object.entries(disturbances)) {
  Deno.test(`the primary stays through ${name}`, () => {
    for (let seed = 1; seed <= seeds; seed++) {
      const { violation } = run(seed, stableRun(disturbance, seed % 3 === 0 ? 5 : 3));
      assert.equal(violation, null, `seed ${seed}: ${violation?.message}`);
    }
  });
}

Deno.test("an agent that keeps crashing after it resumes gives up its term", () => {
  const terms = (crashes: number) => {
    const crash = (_: unknown, count: number) =>
      fault("agentCrash", { at: 6_500 + 500 * count, node: "leader", forMs: 100 });
    const options = stableRun(() => Array.from({ length: crashes }, crash));
    return run(1, { ...options, stableFromMs: Infinity }).leaders;
  };
  assert.deepEqual([terms(5), terms(6)], [1, 2]);
});
