import assert from "node:assert/strict";
import type { Effect } from "../../raft/model/effect.ts";
import { type Core, realCore } from "./core.ts";
import { onEffect } from "./injected_core.ts";
import { fault } from "./injected_faults.ts";
import type { Random } from "./random.ts";
import { threeVoters } from "./shape.ts";
import { run } from "./world.ts";

/** The primary a fails. In half of the runs only b has received its last writes. */
function primaryFails(random: Random) {
  const at = random.between(4500, 6000);
  return [
    fault("takeover", { at: 2000, node: 0, forMs: 0 }),
    fault("takeover", { at: 3500, node: 1, forMs: 0 }),
    ...random.chance(0.5) ? [fault("isolate", { at: at - 400, node: 2, forMs: 400 })] : [],
    fault(random.pick(["powerLoss", "serverCrash"]), { at, node: 0, forMs: 6000 }),
  ];
}

function opens(effect: Effect): boolean {
  return effect.kind === "promote" && !effect.promotion.staysReadOnly;
}

/** The seeds with which b, which joined empty, is made writable. No run may lose a write or stay read-only. */
function promotionsOfB(inner: Core): readonly number[] {
  return Array.from({ length: 24 }, (_, index) => index + 1).filter((seed) => {
    let promoted = false;
    const core: Core = {
      ...inner,
      step(config, state, event) {
        const startedEmpty = config.id === "b";
        const seen = event.kind === "server"
          ? { ...event, view: { ...event.view, suspect: startedEmpty, startedEmpty } }
          : event;
        const [next, effects] = inner.step(config, state, seen);
        promoted ||= startedEmpty && effects.some(opens);
        return [next, effects];
      },
    };
    const options = { aim: primaryFails, shape: threeVoters, forcesFailover: false };
    const { violation } = run(seed, { ...options, core, priorities: false });
    if (inner === realCore) assert.equal(violation?.message, undefined, `seed ${seed}`);
    return promoted;
  });
}

Deno.test("a server that joined empty passes on acknowledged writes, and is never writable", () => {
  assert.deepEqual(promotionsOfB(realCore), []);
});

Deno.test("injected bug: a server that joined empty is made writable", () => {
  const core = onEffect("promote", ({ promotion: { staysReadOnly: _, ...promotion }, ...rest }) => {
    return { ...rest, promotion };
  });
  assert.notDeepEqual(promotionsOfB(core), []);
});
