import assert from "node:assert/strict";
import { count, parse } from "../../mysql/gtid.ts";
import { day, segment, uuid } from "../../tests/fakes/catalog.ts";
import { archivedBefore, loggedBefore } from "./log_start.ts";
import type { Selection } from "./selection.ts";

Deno.test("the archive is skipped up to the range, but not over a gap that may lie in it", () => {
  const skipped = (range: Selection["range"]) =>
    count(archivedBefore([segment(2, 3), segment(6, 8)], range, ({ before }) => before));
  assert.deepEqual(
    ["1", "3:7", "4", "7", "9"].map((numbers) => skipped(parse(`${uuid}:${numbers}`))),
    [0n, 1n, 3n, 5n, 8n],
  );
  assert.deepEqual([1, 3, 4, 7, 9].map((days) => skipped({ from: days * day, to: 9 * day })), [
    0n,
    1n,
    3n,
    5n,
    8n,
  ]);
});

Deno.test("the search finds the last file before the range, or with few probes an earlier one", async () => {
  const files = Array.from({ length: 20 }, (_, at) => String(at + 1));
  for (let last = 0n; last <= files.length; last++) {
    const probe = (file: string) =>
      Promise.resolve(BigInt(file) <= last ? parse(`${uuid}:1-${file}`) : null);
    assert.equal(count(await loggedBefore(files, probe, Infinity)), last);
    const rough = count(await loggedBefore(files, probe, 2));
    assert.ok(rough <= last && (rough > 0n || last === 0n));
  }
});
