import assert from "node:assert/strict";
import { PackedRows, sortRows } from "./packed_rows.ts";

type Row = readonly [key: string, group: number];

const rowOf = (number: number): Row => [String(number).padStart(6, "0"), Math.floor(number / 7)];
const upTo = (length: number) => Array.from({ length }, (_, number) => rowOf(number));

Deno.test("rows are sorted across batches, and a repeated key counts once", async () => {
  const length = 25_000;
  const shuffled = Array.from({ length }, (_, at) => rowOf(at * 7_919 % length));
  for (const input of [[...shuffled, ...upTo(3)], upTo(length)]) {
    assert.equal(String([...(await sortRows(input)).slice()]), String(upTo(length)));
  }
  assert.deepEqual([...(await sortRows([])).slice()], []);
});

Deno.test("rows are found by key and by position, also after encoding", async () => {
  const original = await sortRows(upTo(1_000));
  for (const table of [original, PackedRows.decode<Row>(original.encode())]) {
    for (const at of [0, 255, 256, 999]) assert.deepEqual(table.find(rowOf(at)[0]), rowOf(at));
    for (const key of ["", "000255x", "001000"]) assert.equal(table.find(key), undefined);
    assert.deepEqual([...table.slice(250, 600)], upTo(600).slice(250));
  }
});

Deno.test("a damaged or truncated table is empty", async () => {
  const content = (await sortRows(upTo(10))).encode();
  for (const damaged of [content.subarray(0, -1), content.with(50, 0), new Uint8Array()]) {
    assert.equal(PackedRows.decode(damaged).length, 0);
  }
});
