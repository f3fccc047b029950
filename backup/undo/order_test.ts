import assert from "node:assert/strict";
import fc from "fast-check";
import { memoryStorage } from "../../tests/fakes/undo_table.ts";
import { Dependencies, halves } from "./order.ts";

const { pages } = memoryStorage();
const count = 8;
const change = fc.nat(count - 1);

Deno.test("changes follow what they need, and only those that need each other form a group", () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(change, change), { maxLength: 14 }), (edges) => {
      const dependencies = new Dependencies(pages, count);
      for (const [one, change] of edges) dependencies.add(one, { change, obstacle: "duplicate" });
      const order = dependencies.order();
      const { groups, levels, vacates } = order;
      const changes = [...order.changes];
      const reaches = (from: number, to: number) => {
        const found = new Set([from]);
        for (const one of found) {
          for (const need of dependencies.needsOf(one)) found.add(need.change);
        }
        return found.has(to);
      };
      assert.equal(new Set(changes).size, count);
      for (const [one, needed] of edges) {
        assert.equal(groups.at(one) === groups.at(needed), reaches(needed, one));
        if (groups.at(one) === groups.at(needed)) assert.equal(vacates.at(needed), 1);
        else {
          assert.ok(changes.indexOf(needed) < changes.indexOf(one));
          assert.ok(levels.at(needed) < levels.at(one));
        }
      }
      const [first, second] = halves(changes, order) ?? [];
      if (first && second) assert.ok(groups.at(first.at(-1)!) < groups.at(second[0]!));
      else assert.equal(order.largestGroup, count);
    }),
    { seed: 1, numRuns: 500 },
  );
});
