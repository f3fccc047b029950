import assert from "node:assert/strict";
import { guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { coldLines } from "./warm.ts";

function linesFor(listedMegabytes: number, missingMegabytes: number): readonly string[] {
  const [id = ""] = guideNodes;
  const bufferPool = {
    listedBytes: listedMegabytes * 2 ** 20,
    missingBytes: missingMegabytes * 2 ** 20,
    unmatchedBytes: 0,
    measuredAt: "2026-07-31T15:58:00.000Z",
  };
  const ok = statusOf(id, {
    mysqld: { running: "RUNNING", monitor: "ON", restarting: false, bufferPool },
  });
  return coldLines({ nodes: [{ id, ok }] });
}

Deno.test("a buffer pool is cold only if both the missing share and its size matter", () => {
  assert.deepEqual(linesFor(8, 8), []);
  assert.deepEqual(linesFor(10_000, 1_000), []);
  assert.match(linesFor(1_000, 900).join(), /is cold: it lacks 90%/);
});
