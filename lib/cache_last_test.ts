import assert from "node:assert/strict";
import { cacheLast } from "./cache_last.ts";

Deno.test("cacheLast() computes again when any argument changes", () => {
  const list = cacheLast((...values: number[]) => [...values]);
  assert.equal(list(1, 2), list(1, 2));
  for (const values of [[1, 3], [1, 3, 4], [1], []]) assert.deepEqual(list(...values), values);
});

Deno.test("cacheLast() repeats an error instead of the result before it", () => {
  const parse = cacheLast(JSON.parse);
  assert.equal(parse("1"), 1);
  assert.throws(() => parse("{"), SyntaxError);
  assert.throws(() => parse("{"), SyntaxError);
});
