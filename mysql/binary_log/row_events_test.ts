import assert from "node:assert/strict";
import { knownMapOf, readTableMap, RowCounter } from "./row_events.ts";

const idAndFlags = [1, 0, 0, 0, 0, 0, 0, 0];
const names = [1, 0x73, 0, 1, 0x74, 0];
/** s.t (BLOB, INT, JSON) */
const { columns } = readTableMap(Uint8Array.of(...idAndFlags, ...names, 3, 252, 3, 245, 2, 2, 4));
const header = [...idAndFlags, 2, 0, 3];

/** The INT is NULL if the length is odd. */
function image(length: number): readonly number[] {
  const value = Array(length).fill(0xff);
  const integer = length % 2 === 1 ? [] : [7, 7, 7, 7];
  return [length % 2 << 1, length, 0, ...value, ...integer, length, 0, 0, 0, ...value];
}

function count(type: number, event: readonly number[], partBytes = Infinity): number | null {
  const body = Uint8Array.from(event);
  const counter = new RowCounter(type, columns!, body.subarray(0, partBytes), body.length);
  for (let offset: number | null = 0; offset !== null;) {
    offset = counter.read(body.subarray(offset, offset + partBytes), offset);
  }
  return counter.rows;
}

Deno.test("the count does not depend on where the parts of an event end", () => {
  const images = [0, 1, 90, 3, 8, 41].map(image);
  const options = (index: number) => index % 2 === 0 ? [0] : [1, 1];
  const events: readonly (readonly [number, readonly number[]])[] = [
    [23, [...idAndFlags, 3, 7, ...images.flat()]],
    [32, [...header, 7, ...images.flat()]],
    [31, [...header, 7, 7, ...images.flatMap((one) => [...one, ...one])]],
    [31, [...header, 7, 0, ...images.flat()]],
    [39, [...header, 7, 7, ...images.flatMap((one, at) => [...one, ...options(at), ...one])]],
  ];
  for (const [type, event] of events) {
    for (let partBytes = 16; partBytes <= event.length; partBytes++) {
      assert.equal(count(type, event, partBytes), images.length, `${type}, ${partBytes} bytes`);
    }
  }
});

Deno.test("a truncated row, an empty image and an unknown type give no count", () => {
  const row = [...image(4), ...image(5)];
  for (let length = 1; length < row.length; length++) {
    assert.equal(count(31, [...header, 7, 7, ...row.slice(0, length)]), null);
  }
  assert.equal(count(30, [...header, 0]), null);
  assert.deepEqual(readTableMap(Uint8Array.of(...idAndFlags, ...names, 1, 200, 0)), {
    database: "s",
    table: "t",
    columns: null,
  });
});

Deno.test("a table ID that is used again does not get the earlier table or columns", () => {
  const body = Uint8Array.of(...idAndFlags, ...names, 1, 3, 0);
  const first = knownMapOf(body);
  assert.equal(knownMapOf(body.slice()), first);
  body[body.length - 2] = 8;
  assert.deepEqual([first, knownMapOf(body)].map(({ columns }) => columns![0]!.type), [3, 8]);
  body[idAndFlags.length + 4] = 0x75;
  assert.equal(knownMapOf(body).table, "u");
});
