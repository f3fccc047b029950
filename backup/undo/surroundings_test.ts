import assert from "node:assert/strict";
import { parse } from "../../mysql/gtid.ts";
import { uuid } from "../../tests/fakes/catalog.ts";
import { ofShapes, type Selection, unfiltered } from "./selection.ts";
import { parseShape, type Shape } from "./shapes.ts";
import { Surroundings } from "./surroundings.ts";

const shape = (text: string, parent?: Shape): Shape => ({
  ...parseShape(`shop.${text}`)!,
  parents: parent ? [parent] : [],
});
const price = shape("orders:update:price");
const both = shape("orders:update:price,tax");
const removed = shape("orders:delete");
const removedItem = shape("items:delete", removed);
const range = { from: 1_000_000, to: 1_010_000 };

/** The times are in seconds, and also number the transactions. */
function scene(selection: Partial<Selection>) {
  const surroundings = new Surroundings({ ...unfiltered, range, ...selection }, range.from);
  const at = (second: number) => ({ source: uuid, number: BigInt(second), at: second * 1_000 });
  const warnings = (reading = {}) =>
    surroundings.warnings({ startedAt: 2e6, now: 2e6, lacksLead: false, ...reading });
  return {
    surroundings,
    warnings,
    reasons: (reading = {}) => warnings(reading).map(({ reason }) => reason),
    select: (second: number, one: Shape, rows = 1, isUndo = false) =>
      surroundings.addSelected(at(second), new Map([[one, rows]]), isUndo),
    keep: (second: number, one: Shape, rows = 1) =>
      surroundings.addKept(at(second), new Map([[one, rows]]), second >= 1_000 && second <= 1_010),
  };
}

Deno.test("changes before the range count until an undo has reversed all of them", () => {
  const { surroundings, warnings, reasons, select, keep } = scene({});
  for (const second of [800, 920, 960]) keep(second, price);
  select(1_000, price);
  assert.deepEqual(warnings()[0]?.wider?.range, { from: 920_000, to: range.to });
  const undoOneRow = () => surroundings.addUndo(parse(`${uuid}:900-999`), new Map([[price, 1]]));
  undoOneRow();
  assert.deepEqual(reasons(), ["before"]);
  undoOneRow();
  assert.deepEqual(reasons(), []);
});

Deno.test("a slow job counts as running until its next change is overdue", () => {
  const { reasons, select } = scene({});
  for (const second of [1_000, 1_005, 1_010]) select(second, price);
  assert.deepEqual(reasons({ startedAt: 1_011_000, now: 1_014_000 }), ["ongoing"]);
  assert.deepEqual(reasons({ startedAt: 1_011_000, now: 1_021_000 }), []);
});

Deno.test("beside one large transaction, only another large one is a warning", () => {
  const { reasons, select, keep } = scene({ range: parse(`${uuid}:1000`) });
  select(1_000, price, 500);
  keep(1_011, price);
  assert.deepEqual(reasons({ lacksLead: true }), []);
  keep(1_012, price, 400);
  assert.deepEqual(reasons(), ["after"]);
});

Deno.test("children that a script deleted before their parents are added to the selection", () => {
  const { warnings, select, keep } = scene({ tables: [removed] });
  keep(990, removedItem, 100);
  select(1_000, removed, 50);
  const [{ reason, wider } = assert.fail()] = warnings();
  assert.deepEqual([reason, wider?.range], ["dependentRows", { from: 990_000, to: range.to }]);
  assert.deepEqual(wider?.tables.map(({ name }) => name), ["orders", "items"]);
});

Deno.test("the command for children selects no updates that the selection has kept", () => {
  const stock = shape("stock:update:count");
  const { surroundings, warnings, keep } = scene(ofShapes([removed, stock]));
  keep(990, removedItem, 100);
  const transaction = { source: uuid, number: 1_000n, at: range.from };
  surroundings.addSelected(transaction, new Map([[removed, 50], [stock, 50]]), false);
  keep(1_011, removed, 50);
  const [after, dependents] = warnings();
  assert.deepEqual(after?.wider?.shapes, [removed, stock]);
  assert.deepEqual([dependents?.isSeparate, dependents?.wider], [true, {
    ...unfiltered,
    range: { from: 990_000, to: range.to },
    tables: [{ schema: "shop", name: "items" }],
    verbs: ["DELETE"],
  }]);
});

Deno.test("GTIDs of several kinds of change are not widened to all changes of their tables", () => {
  const { warnings, select, keep } = scene({ range: parse(`${uuid}:1000-1001`) });
  select(1_000, price);
  select(1_001, removedItem);
  keep(1_011, price);
  assert.deepEqual(warnings().map(({ reason, wider }) => [reason, wider]), [["after", null]]);
});

/** The rows of `relatedChanges`, if the selection is a loop of `own`, and `other` is kept. */
function relatedRows(own: Shape, other: Shape, seconds: readonly number[], reading = {}): number {
  const { warnings, select, keep } = scene(ofShapes([own]));
  for (const second of [1_000, 1_010]) select(second, own);
  for (const second of seconds) keep(second, other);
  return warnings(reading).find(({ reason }) => reason === "relatedChanges")?.changes.get(other) ??
    0;
}

Deno.test("updates of a part of the columns are named, also as the first or last of a loop", () => {
  for (const seconds of [[1_001], [999, 1_001], [1_001, 1_011], [999], [1_011]]) {
    assert.equal(relatedRows(both, price, seconds), seconds.length, `${seconds}`);
  }
});

Deno.test("updates of a part of the columns are usual only at the rate of other times", () => {
  assert.equal(relatedRows(both, price, [800, 900, 990, 1_001, 1_100]), 0);
  assert.equal(relatedRows(both, price, [800, 1_001, 1_002, 1_003, 1_004]), 4);
  assert.equal(relatedRows(both, price, [990, 1_001, 1_020, 1_030], { startedAt: 1_025_000 }), 0);
});

Deno.test("updates on the other side of an added column are named", () => {
  const earlier = shape("orders:update:@3");
  assert.equal(relatedRows(price, earlier, [900, 950, 999]), 3);
  assert.equal(relatedRows(earlier, price, [1_011]), 1);
  assert.equal(relatedRows(price, earlier, [900]), 0);
  assert.equal(relatedRows(price, shape("items:update:@3"), [999]), 0);
});

Deno.test("GTIDs of an undo are a warning only among other changes", () => {
  const { reasons, select } = scene({ range: parse(`${uuid}:1000-1001`) });
  select(1_000, price, 1, true);
  assert.deepEqual(reasons(), []);
  select(1_001, price);
  assert.deepEqual(reasons(), ["earlierUndo"]);
});

Deno.test("updates of more columns are of another statement only if the constants differ", () => {
  const writing = (one: Shape, before: number | null, after: number | null): Shape => {
    const value = (byte: number | null) => byte === null ? null : Uint8Array.of(byte);
    return {
      ...one,
      written: new Map([["price", { before: value(before), after: value(after) }]]),
    };
  };
  const related = (own: Shape, after: number | null) =>
    relatedRows(own, writing(both, null, after), [1_001]);
  assert.deepEqual([7, 0, null].map((after) => related(writing(price, null, 0), after)), [0, 1, 1]);
  // One formula turns each old price into its own new one.
  assert.equal(related(writing(price, 5, 10), 14), 1);
});
