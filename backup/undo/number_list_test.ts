import assert from "node:assert/strict";
import fc from "fast-check";
import { memoryPageFile } from "../../tests/fakes/undo_table.ts";
import { NumberList } from "./number_list.ts";
import { NumberPages } from "./number_pages.ts";

Deno.test("lists that share a cache of two pages behave as arrays", () => {
  const index = fc.oneof(fc.nat(9), fc.nat(5_000));
  const step = fc.tuple(fc.nat(2), index, fc.constantFrom(null, 0, 1, 7, 2 ** 32 - 1));
  fc.assert(
    fc.property(fc.array(step, { minLength: 40 }), (steps) => {
      const pages = new NumberPages(memoryPageFile(), 8_192);
      const pairs = [0, 1, 2].map(() => ({ list: new NumberList(pages), array: [] as number[] }));
      for (const [which, index, number] of steps) {
        const { list, array } = pairs[which]!;
        assert.equal(list.at(index), array[index] ?? 0);
        if (number === null) {
          list.truncate(index);
          array.splice(index);
        } else list.set(index, array[index] = number);
      }
      for (const { list, array } of pairs) {
        assert.equal([...list].join(), Array.from(array, (one) => one ?? 0).join());
      }
    }),
    { seed: 1, numRuns: 50 },
  );
});
