import assert from "node:assert/strict";
import fc from "fast-check";
import { memoryStorage } from "../../tests/fakes/undo_table.ts";
import { changesIn, Dependencies, halves, partsIn } from "./order.ts";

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
      const [, second] = halves(order, { start: 0, end: count }) ?? [];
      if (second) {
        assert.ok(groups.at(changes[second.start - 1]!) < groups.at(changes[second.start]!));
      } else assert.equal(order.largestGroup, count);
    }),
    { seed: 1, numRuns: 500 },
  );
});

Deno.test("tied changes are in one part, in which each still follows what it needs", () => {
  const pairs = fc.array(fc.tuple(change, change), { maxLength: 6 });
  fc.assert(
    fc.property(pairs, pairs, (edges, ties) => {
      const [plain, tied] = [[], ties].map((own) => {
        const dependencies = new Dependencies(pages, count);
        for (const [one, change] of edges) dependencies.add(one, { change, obstacle: "duplicate" });
        for (const [one, other] of own) dependencies.tie(one, other);
        return dependencies.order();
      });
      const order = tied!;
      const changes = [...order.changes];
      const parts = [...partsIn(order, { start: 0, end: count })]
        .map((span) => [...changesIn(order, span)]);
      assert.deepEqual(changes.toSorted(), [...Array(count).keys()]);
      assert.deepEqual([...order.vacates], [...plain!.vacates]);
      for (const [one, other] of ties) {
        assert.ok(parts.find((part) => part.includes(one))!.includes(other));
        assert.equal(order.isTied.at(order.parts.at(one)), 1);
      }
      for (const [one, needed] of edges) {
        const isSameGroup = order.groups.at(one) === order.groups.at(needed);
        assert.ok(isSameGroup || changes.indexOf(needed) < changes.indexOf(one));
      }
    }),
    { seed: 1, numRuns: 500 },
  );
});
