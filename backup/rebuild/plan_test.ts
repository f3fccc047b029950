import assert from "node:assert/strict";
import { phases } from "./checkpoint.ts";
import { afterRestart, type PlanFacts, rebuildPlan, rollbackPlan, stepNames } from "./plan.ts";

const facts: PlanFacts = {
  method: "clone",
  donor: "b:1",
  runs: true,
  oldData: ["/var/lib/mysql"],
  aside: ".xenon-old-1",
  prepares: false,
  member: true,
  keepOld: false,
};

Deno.test("rebuildPlan() lists every step of radondb/xenon in order, including skipped ones", () => {
  const bare = { ...facts, runs: false, oldData: [], member: false };
  for (const one of [facts, bare]) {
    assert.deepEqual(rebuildPlan(one).map(({ name }) => name), stepNames);
  }
  const notNeeded = rebuildPlan(bare).filter((step) => step.notNeeded !== null);
  assert.deepEqual(notNeeded.map(({ name }) => name), ["S6", "S8", "S15", "S17", "S18", "end"]);
});

Deno.test("rebuildPlan() deletes nothing before the new server is verified", () => {
  const names = rebuildPlan(facts).filter(({ destructive }) => destructive);
  assert.deepEqual(names.map(({ name }) => name), ["end"]);
  const kept = rebuildPlan({ ...facts, keepOld: true }).filter(({ destructive }) => destructive);
  assert.deepEqual(kept, []);
});

Deno.test("rollback is possible only until the new server may have acknowledged a commit", () => {
  assert.deepEqual(phases.map(rollbackPlan), [
    "nothing",
    "rollBack",
    "rollBack",
    "rollBack",
    "rollBack",
    "rollBack",
    "none",
    "rollBack",
  ]);
});

Deno.test("a restarted agent rolls back a partial copy and resumes after a complete one", () => {
  assert.deepEqual(phases.map(afterRestart), [
    "nothing",
    "rollBack",
    "rollBack",
    "rollBack",
    "goOn",
    "goOn",
    "goOn",
    "rollBack",
  ]);
});
