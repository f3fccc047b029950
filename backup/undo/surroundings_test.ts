import assert from "node:assert/strict";
import { parse } from "../../mysql/gtid.ts";
import { uuid } from "../../tests/fakes/catalog.ts";
import { ofShapes, type Selection, unfiltered } from "./selection.ts";
import { parseShape, type Shape } from "./shapes.ts";
import { Surroundings } from "./surroundings.ts";

const shape = (text: string): Shape => ({
  ...parseShape(`shop.${text}`)!,
  parents: [],
});
const price = shape("orders:update:price");
const both = shape("orders:update:price,tax");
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
  for (const second of [920, 960]) keep(second, price);
  select(1_000, price);
  assert.deepEqual(warnings()[0]?.corrected?.range, { from: 920_000, to: range.to });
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

/** The rows of `relatedChanges`, if the selection is a loop of `own`, and `other` is kept. */
function relatedRows(own: Shape, other: Shape, seconds: readonly number[]): number {
  const { warnings, select, keep } = scene(ofShapes([own]));
  for (const second of [1_000, 1_010]) select(second, own);
  for (const second of seconds) keep(second, other);
  return warnings().find(({ reason }) => reason === "relatedChanges")?.changes.get(other) ??
    0;
}

Deno.test("updates of a part of the columns are named, unless they are usual", () => {
  assert.equal(relatedRows(both, price, [1_001, 1_002]), 2);
  assert.equal(relatedRows(both, price, [800, 900, 990, 1_001]), 0);
});

Deno.test("updates on the other side of an added column are named", () => {
  const earlier = shape("orders:update:@3");
  assert.equal(relatedRows(price, earlier, [900, 950, 999]), 3);
  assert.equal(relatedRows(earlier, price, [1_011]), 1);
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
