import assert from "node:assert/strict";
import { basicBugs, type InjectedBug } from "./injected.ts";
import { disturbanceBugs } from "./injected_disturbances.ts";
import { errantBugs } from "./injected_errant.ts";
import { forcedFailoverBugs } from "./injected_forced_quorum.ts";
import { ruleBugs } from "./injected_rules.ts";
import { divergenceBugs } from "./injected_diverged.ts";
import { timingBugs } from "./injected_time.ts";
import { run } from "./world.ts";

for (
  const bug of [
    ...basicBugs,
    ...ruleBugs,
    ...timingBugs,
    ...forcedFailoverBugs,
    ...divergenceBugs,
    ...errantBugs,
    ...disturbanceBugs,
  ]
) {
  Deno.test(`the simulator finds the injected bug: ${bug.name}`, () => {
    for (let seed = 1; seed <= bug.seedsMax; seed++) {
      const found = withBug(bug, seed);
      if (found === null) continue;
      assert.ok(found.expected, `seed ${seed}: ${found.message}`);
      assert.equal(withoutBug(bug, seed), null, "the same faults break the sound program too");
      return;
    }
    assert.fail(`not found in ${bug.seedsMax} seeds`);
  });
}

/** Turns off features that other runs draw and that would only hide the bug. */
const plain = {
  rewinds: false,
  forcesFailover: false,
  priorities: false,
  lateWitnesses: false,
} as const;

interface Found {
  readonly expected: boolean;
  readonly message: string;
}

/** The violation that the bug causes with this seed, or null. */
function withBug({ options, foundBy, leavesGap = false }: InjectedBug, seed: number): Found | null {
  try {
    const { violation } = run(seed, { ...plain, ...options });
    if (violation === null) return null;
    return { expected: foundBy.includes(violation.checker), message: violation.message };
  } catch (error) {
    if (!leavesGap || !(error instanceof RangeError)) throw error;
    return { expected: true, message: error.message };
  }
}

/** The same seed and faults without the bug. */
function withoutBug(bug: InjectedBug, seed: number): string | null {
  const { core: _core, flaws: _flaws, configure: _configure, ...conditions } = bug.options;
  const { violation } = run(seed, { ...plain, ...conditions });
  return violation?.message ?? null;
}
