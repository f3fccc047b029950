import assert from "node:assert/strict";
import { backoffMs } from "./backoff.ts";

Deno.test("each pause doubles, up to the limit", () => {
  const backoff = { firstMs: 100, maxMs: 500 };
  assert.deepEqual([0, 1, 2, 3].map((earlier) => backoffMs(backoff, earlier)), [
    100,
    200,
    400,
    500,
  ]);
  assert.equal(backoffMs({ firstMs: 100 }, 10), 102_400);
});

Deno.test("the limit also holds after more failures than a number can double", () => {
  assert.equal(backoffMs({ firstMs: 100, maxMs: 500 }, 5_000), 500);
});
