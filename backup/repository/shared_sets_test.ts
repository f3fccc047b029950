import assert from "node:assert/strict";
import fc from "fast-check";
import { compare, count, format, parse, subtract } from "../../mysql/gtid.ts";
import { SetSharer } from "./shared_sets.ts";

const sourceOf = (number: number) =>
  `${String(number).padStart(8, "0")}-0000-4000-8000-000000000000`;

Deno.test("a shared set equals the original, whatever came before it", () => {
  const change = fc.tuple(fc.nat(150), fc.constantFrom("", ":1", ":1-5", ":1-5:9", ":tag:1"));
  fc.assert(
    fc.property(fc.array(change, { minLength: 40, maxLength: 80 }), (changes) => {
      const sharer = new SetSharer();
      const numbers = new Map(Array.from({ length: 50 }, (_, at) => [2 * at + 10, ":1"]));
      const pairs = changes.map(([source, text]) => {
        if (text === "") numbers.delete(source);
        else numbers.set(source, text);
        const set = parse([...numbers].map(([source, text]) => sourceOf(source) + text).join(","));
        return [set, sharer.share(set)] as const;
      });
      const first = pairs[0]![0];
      for (const [set, shared] of pairs) {
        assert.equal(format(shared), format(set));
        assert.equal(format(subtract(first, shared)), format(subtract(first, set)));
        assert.deepEqual([compare(shared, set), count(shared)], ["equal", count(set)]);
      }
    }),
    { numRuns: 10 },
  );
});
