import assert from "node:assert/strict";
import { pauseToRestore } from "./release.ts";
import { pauseMsMax } from "../agent/schemas/cluster.ts";

const dayMs = 86_400_000;

Deno.test("a release that cannot start restores an operator's pause, whatever its reason", () => {
  const reason = 'a release has begun; repeat "xenon cluster release"';
  for (const leftMs of [1, pauseMsMax, pauseMsMax + dayMs]) {
    assert.deepEqual(pauseToRestore({ leftMs, reason }), { forMs: leftMs, reason });
  }
});

Deno.test("a release that cannot start leaves no pause of a release", () => {
  for (const before of [null, { leftMs: 300 * dayMs, reason: "the text of another version" }]) {
    assert.deepEqual(pauseToRestore(before), { forMs: 0, reason: "" });
  }
});
