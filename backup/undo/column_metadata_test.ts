import assert from "node:assert/strict";
import { columnType, readTableMap } from "../../mysql/binary_log/row_events.ts";
import { hasLoggedPrecision } from "./column_metadata.ts";

function fits(type: string, logged: number, ...metadata: readonly number[]): boolean {
  const map = Uint8Array.of(...Array(12).fill(0), 1, logged, metadata.length, ...metadata);
  return hasLoggedPrecision(readTableMap(map).columns![0]!, { type });
}

Deno.test("a time must have the logged number of fractional digits", () => {
  for (const name of ["time", "datetime", "timestamp"] as const) {
    const digitsFor = (type: string) =>
      [0, 3, 4].filter((one) => fits(type, columnType[name], one));
    assert.deepEqual([name, `${name}(3)`, `${name}(6)`].map(digitsFor), [[0], [3], []]);
  }
});

Deno.test("a VARCHAR(0) must not have grown", () => {
  assert.ok(fits("varchar(0)", columnType.varchar, 0, 0));
  assert.ok(!fits("varchar(300)", columnType.varchar, 0, 0));
  assert.ok(fits("varchar(300)", columnType.varchar, 9, 0));
});
