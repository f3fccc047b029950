import assert from "node:assert/strict";
import { afterRestart, phases, rollbackPlan } from "./checkpoint.ts";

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
    "resume",
    "resume",
    "resume",
    "rollBack",
  ]);
});
