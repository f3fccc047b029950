/** A voter is removed with a vacancy, and another node joins. */
import assert from "node:assert/strict";
import { fault } from "./injected_faults.ts";
import type { Random } from "./random.ts";
import { threeVoters } from "./shape.ts";
import { run } from "./world.ts";
import { voters } from "../../raft/model/quorum.ts";
import { replacementProfiles, suspensionWithoutWitness } from "./replacements.ts";
import { shortTrace } from "./trace.ts";
import { type Core, realCore } from "./core.ts";

const seeds = Array.from({ length: 30 }, (_, index) => index + 1);

/** The leader fails at some point of the replacement. The operator repeats refused requests. */
function replacement(random: Random) {
  const node = random.below(3);
  const failure = random.pick(["agentCrash", "serverCrash", "powerLoss", "isolate"] as const);
  return [
    fault("replace", { at: 3000, node, forMs: 0 }),
    fault(failure, { at: random.between(3000, 7000), node: "leader", forMs: 1500 }),
    ...[5000, 7000, 9000].map((at) => fault("add", { at, node, forMs: 0 })),
  ];
}

/** Throws if a leader turns semi-sync off, or a safety property is violated. */
function simulate(tested: Core["step"], minAcknowledgements: number): void {
  let promotionsOfTwo = 0;
  const step: Core["step"] = (...input) => {
    const [state, effects] = tested(...input);
    const { membership } = state.durable;
    for (const effect of effects) {
      if (effect.kind === "setWaitCount") assert.equal(effect.k, 1, "semi-sync is off");
      if (effect.kind !== "promote") continue;
      assert.equal(effect.promotion.k, 1, "semi-sync is off");
      if (membership !== null && voters(membership).length === 2) promotionsOfTwo++;
    }
    return [state, effects];
  };
  const core = { ...realCore, step };
  const shape = { ...threeVoters, careful: true, minAcknowledgements };
  for (const seed of seeds) {
    const options = { core, shape, priorities: false, forcesFailover: false, aim: replacement };
    const { violation } = run(seed, options);
    assert.equal(violation, null, `seed ${seed}: ${violation?.message}`);
  }
  assert.ok(promotionsOfTwo > 0);
}

Deno.test("a vacancy keeps semi-sync on, also if the leader fails meanwhile", () => {
  for (const minimum of [0, 1]) simulate(realCore.step, minimum);
});

Deno.test("a leader that ignores the vacancy is detected", () => {
  const ignoring: Core["step"] = (config, state, event) =>
    event.kind === "changeMember" && event.change.kind === "remove"
      ? realCore.step(config, state, { ...event, change: { ...event.change, replaced: false } })
      : realCore.step(config, state, event);
  // With the default minimum of 1, two voters keep semi-sync on without the vacancy too.
  assert.throws(() => simulate(ignoring, 0), /semi-sync is off/);
});

for (const [name, options] of Object.entries(replacementProfiles)) {
  Deno.test(`${name}: the replacement finishes, and no write has fewer copies`, () => {
    for (const seed of seeds.slice(0, 4)) {
      if (run(seed, options).violation !== null) assert.fail(shortTrace(seed, options).join("\n"));
    }
  });
}

Deno.test("writes are suspended only if the leader can be elected again", () => {
  for (const starts of [false, true]) {
    for (const seed of seeds.slice(0, 6)) {
      assert.equal(run(seed, suspensionWithoutWitness({ starts })).violation, null, `seed ${seed}`);
    }
  }
});
