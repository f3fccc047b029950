import assert from "node:assert/strict";
import { definition, memoryStorage } from "../../tests/fakes/undo_table.ts";
import { parseFinding, settle } from "./findings.ts";
import { Dependencies, type Obstacle } from "./order.ts";
import { States } from "./states.ts";

const { key, columns: compared } = definition({ isIgnored: true });
const update = (fields: string) => parseFinding({ key, compared }, "updated", fields);

/** The first change needs the second. */
function settled(obstacle: Obstacle, ...fields: readonly [string, string]) {
  const { pages } = memoryStorage();
  const states = new States(pages, [{ first: 0, records: fields }]);
  const progress = { dependencies: new Dependencies(pages, 2), states };
  progress.dependencies.add(0, { change: 1, obstacle });
  settle(progress, new Map(fields.map(update).entries()));
  return progress.states.of(0);
}

Deno.test("another value is a conflict, unless its column is ignored", () => {
  assert.equal(update("pending:-xn").state, "changed");
  assert.equal(update("pending:--x").state, "alreadyRestored");
  const { state, columns } = update("pending:-nx");
  assert.deepEqual([state, columns], ["pending", [compared[1]]]);
});

Deno.test("an obstacle is a conflict unless a pending change removes it", () => {
  assert.equal(settled("duplicate", "pending:-n-:1", "pending:-n-"), "pending");
  assert.equal(settled("duplicate", "pending:-n-:2", "pending:-n-"), "duplicate");
  assert.equal(settled("duplicate", "pending:-n-:1", "pending:-x-"), "duplicate");
  assert.equal(settled("parent", "pending:-n-", "pending:n--:1"), "parent");
});
