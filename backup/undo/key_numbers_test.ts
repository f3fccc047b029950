import assert from "node:assert/strict";
import { KeyNumbers } from "./key_numbers.ts";

Deno.test("each key keeps its number while the table grows", () => {
  const numbers = new KeyNumbers();
  const keys = Array.from({ length: 2_000 }, (_, at) => new TextEncoder().encode(String(at)));
  keys.forEach((key, at) => assert.deepEqual([numbers.find(key), numbers.add(key)], [0, at + 1]));
  for (const key of keys) assert.deepEqual(numbers.keyOf(numbers.find(key)), key);
  assert.equal(numbers.add(keys[6]!), 7);
});
