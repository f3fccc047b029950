import assert from "node:assert/strict";
import { compareReleases } from "./release_version.ts";

Deno.test("releases are ordered by number", () => {
  const ordered = ["0.8.0", "0.9.0+b725aba4", "0.9.2", "0.9.10", "0.10.0-dev+1a2b3c4d", "1.0.0"];
  assert.deepEqual(ordered.toReversed().sort(compareReleases), ordered);
});

Deno.test("builds of one release are equal", () => {
  assert.equal(compareReleases("0.10.0-dev+1a2b3c4d.modified", "0.10.0"), 0);
});
