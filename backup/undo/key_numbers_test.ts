import assert from "node:assert/strict";
import { memoryStorage } from "../../tests/fakes/undo_table.ts";
import { hashOf, KeyNumbers } from "./key_numbers.ts";

Deno.test("each key keeps its number while the table grows", () => {
  const numbers = new KeyNumbers(memoryStorage());
  const keys = Array.from({ length: 2_000 }, (_, at) => new TextEncoder().encode(String(at)));
  keys.forEach((key, at) => assert.deepEqual([numbers.find(key), numbers.add(key)], [0, at + 1]));
  for (const key of keys) assert.deepEqual(numbers.keyOf(numbers.find(key)), key);
  assert.equal(numbers.add(keys[6]!), 7);
});

Deno.test("keys with the same hash have different numbers", () => {
  const numbers = new KeyNumbers(memoryStorage());
  const keys = [Uint8Array.of(1), Uint8Array.of(1, 0)];
  assert.equal(new Set(keys.map(hashOf)).size, 1);
  assert.deepEqual([...keys, ...keys].map((key) => numbers.add(key)), [1, 2, 1, 2]);
});
