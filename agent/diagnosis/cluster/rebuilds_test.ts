import assert from "node:assert/strict";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import { rebuildLines } from "./rebuilds.ts";

function linesFor(...problems: readonly (string[] | null)[]) {
  const nodes = guideNodes.map((id, at) => {
    const status = statusOf(id);
    const rebuildProblems = problems[at];
    return {
      id,
      ok: { ...status, backup: { ...status.backup, ...rebuildProblems && { rebuildProblems } } },
    };
  });
  return rebuildLines({ nodes });
}

Deno.test("the status names each obstacle to a rebuild once", () => {
  const [first] = guideNodes;
  assert.deepEqual(linesFor(), []);
  assert.deepEqual(linesFor(["a\x1b[2J"]), [
    `Warning: ${first} could not be rebuilt now.`,
    "- a [2J",
  ]);
  assert.deepEqual(linesFor(["a", "b"], ["a"], ["a"]), [
    "Warning: no member could be rebuilt or replaced now.",
    "- a",
    `- For ${first}: b`,
  ]);
});
