import assert from "node:assert/strict";
import { exponentialSearch } from "./exponential_search.ts";

Deno.test("exponentialSearch() finds the first result, with few probes also if it is far", async () => {
  for (const first of [...Array(40).keys(), 9_999]) {
    let probes = 0;
    const found = await exponentialSearch((index) => {
      probes++;
      return Promise.resolve(index >= first ? index : null);
    });
    assert.equal(found, first);
    assert.ok(probes <= 2 * Math.log2(first + 1) + 2, `${probes} probes for ${first}`);
  }
});
