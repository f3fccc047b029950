import assert from "node:assert/strict";
import { type Core, realCore } from "./core.ts";
import { fault } from "./injected_faults.ts";
import type { Random } from "./random.ts";
import { threeVoters } from "./shape.ts";
import { run } from "./world.ts";

/** Reports these nodes as suspect, and records which nodes made their server writable. */
function withSuspects(suspects: string, primaries: string[] = []): Core {
  return {
    ...realCore,
    step(config, state, event) {
      const suspect = suspects.includes(config.id);
      const seen = event.kind === "server" ? { ...event, view: { ...event.view, suspect } } : event;
      const [next, effects] = realCore.step(config, state, seen);
      const opens = effects.some((one) => one.kind === "promote" && !one.promotion.staysReadOnly);
      if (opens) primaries.push(config.id);
      return [next, effects];
    },
  };
}

/** The primary a fails. In half of the runs only b has received its last writes. */
function primaryFails(random: Random) {
  const at = random.between(4500, 6000);
  return [
    fault("takeover", { at: 2000, node: 0, forMs: 0 }),
    ...random.chance(0.5) ? [fault("isolate", { at: at - 400, node: 2, forMs: 400 })] : [],
    fault(random.pick(["powerLoss", "serverCrash"]), { at, node: 0, forMs: 6000 }),
  ];
}

Deno.test("a suspect replica passes on acknowledged writes, and another is promoted", () => {
  const promotionsOfB = (suspects: string) =>
    Array.from({ length: 12 }, (_, index) => index + 1).filter((seed) => {
      const primaries: string[] = [];
      const core = withSuspects(suspects, primaries);
      const options = {
        core,
        aim: primaryFails,
        shape: threeVoters,
        forcesFailover: false,
        priorities: false,
      };
      assert.equal(run(seed, options).violation?.message, undefined, `seed ${seed}`);
      return primaries.slice(1).includes("b");
    });
  assert.deepEqual(promotionsOfB("b"), []);
  assert.notDeepEqual(promotionsOfB("abc"), []);
});

Deno.test("under any faults, suspect members lose no write and keep no cluster read-only", () => {
  for (let seed = 1; seed <= 24; seed++) {
    const core = withSuspects(["b", "ac", "bcde", "abcdefg"][seed % 4] ?? "");
    assert.equal(run(seed, { core }).violation?.message, undefined, `seed ${seed}`);
  }
});
