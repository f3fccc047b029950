import assert from "node:assert/strict";
import { errantMix } from "./injected_errant.ts";
import { threeVoters } from "./shape.ts";
import { run } from "./world.ts";

for (const hosts of [3, 5]) {
  Deno.test(`among ${hosts} voters no errant write spreads and no acknowledged one is lost`, () => {
    const shape = { ...threeVoters, hosts, founders: hosts };
    for (let seed = 1; seed <= 60; seed++) {
      const { violation } = run(seed, {
        aim: errantMix,
        shape,
        forcesFailover: false,
        priorities: false,
      });
      assert.equal(violation?.message, undefined, `seed ${seed}`);
    }
  });
}
