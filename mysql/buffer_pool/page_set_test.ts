import assert from "node:assert/strict";
import { countPages, dumpLines, firstPages, hasPage, parseDump, withoutPages } from "./page_set.ts";

const parse = (...chunks: string[]) =>
  parseDump(ReadableStream.from(chunks.map((chunk) => new TextEncoder().encode(chunk))));

Deno.test("a dump is read wherever its chunks end, and written in batches", async () => {
  const lines = ["7,0\n", "7,65535\n", "7,65536\n", "4294967294,4294967295\n"];
  const set = await parse(...lines.join(""));
  assert.deepEqual([...dumpLines(set, 3)], [lines.slice(0, 3), lines.slice(3)]);
  assert.deepEqual([0, 1, 65_536].map((page) => hasPage(set, 7, page)), [true, false, true]);
  await assert.rejects(parse("root:x:0\n"), /unknown format/);
});

Deno.test("bitmaps are truncated and subtracted", () => {
  const full = Uint8Array.of(255, 255);
  assert.deepEqual([-9, 0, 3, 8, 99].map((n) => countPages(firstPages(full, n))), [0, 0, 3, 8, 16]);
  assert.deepEqual(withoutPages(full, Uint8Array.of(15)), Uint8Array.of(240, 255));
});
