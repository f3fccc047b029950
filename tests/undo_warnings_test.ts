/** The warnings of an undo, for generated traffic of the selected shape. */
import assert from "node:assert/strict";
import { ofShapes, unfiltered } from "../backup/undo/selection.ts";
import { parseShape, type Shape } from "../backup/undo/shapes.ts";
import { Surroundings } from "../backup/undo/surroundings.ts";
import { uuid } from "./fakes/catalog.ts";
import { Random } from "./sim/random.ts";

const price: Shape = { ...parseShape("shop.orders:update:price")!, parents: [] };
const range = { from: 1_000_000, to: 1_010_000 };

interface Loop {
  readonly sessions?: true;
  /** Further changes of the script: the time of the first, and their number. */
  readonly more?: readonly [number, number];
  readonly isMoreOwn?: true;
}

/** A loop fills the range, and the application makes the same change five times a second. */
function amongTraffic(seed: number, { sessions, more: [start, count] = [0, 0], isMoreOwn }: Loop) {
  const random = new Random(seed);
  const surroundings = new Surroundings({
    ...unfiltered,
    range,
    ...ofShapes([price]),
    ...sessions && { sessions: [{ id: 9, server: "" }] },
  }, range.from);
  const commits = [
    ...Array.from({ length: 1_500 }, () => ({ at: 800_000 + random.below(300_000), isOwn: false })),
    ...Array.from({ length: 1_000 }, (_, step) => ({ at: range.from + 10 * step, isOwn: true })),
    ...Array.from({ length: count }, (_, step) => ({ at: start + 10 * step, isOwn: !!isMoreOwn })),
  ].sort((one, other) => one.at - other.at);
  for (const [index, { at, isOwn }] of commits.entries()) {
    const transaction = { source: uuid, number: BigInt(index + 1), at };
    const isInRange = at >= range.from && at <= range.to;
    const isOther = !!sessions && !isOwn;
    const counts = new Map([[price, 1]]);
    if (isInRange && !isOther) surroundings.addSelected(transaction, counts, false, 9);
    else surroundings.addKept(transaction, counts, isInRange, isOwn ? 9 : 100 + index);
  }
  return surroundings.warnings({ startedAt: 1_095_000, now: 1_100_000, lacksLead: false });
}

Deno.test("changes at the usual rate get no command, and are no running mistake", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const found = amongTraffic(seed, {}).map(({ reason, wider }) => [reason, wider]);
    assert.deepEqual(found, [["usualChanges", null]], `seed ${seed}`);
    assert.deepEqual(amongTraffic(seed, { sessions: true }), [], `seed ${seed}`);
  }
});

Deno.test("the rest of a loop is found among usual changes", () => {
  const [after] = amongTraffic(1, { more: [1_010_010, 200] });
  assert.ok(after?.reason === "after" && after.at! >= 1_012_000 && after.at! < 1_020_000);
  const found = (loop: Loop) =>
    amongTraffic(1, { sessions: true, ...loop })
      .map(({ reason, wider }) => [reason, wider && wider.sessions?.length]);
  assert.deepEqual(found({ more: [1_010_010, 1], isMoreOwn: true }), [["after", 1]]);
  assert.deepEqual(found({ more: [990_000, 200] }), [["before", null]]);
  assert.deepEqual(found({ more: [1_002_000, 300] }), [["otherSessions", null]]);
});

Deno.test("other sessions that write as fast as the script all the time are no warning", () => {
  assert.deepEqual(amongTraffic(1, { sessions: true, more: [700_000, 39_000] }), []);
});
