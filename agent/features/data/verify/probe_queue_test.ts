import assert from "node:assert/strict";
import { ProbeQueue } from "./probe_queue.ts";

const large = { schema: "d", name: "large" };
const small = { schema: "d", name: "small" };
const more = { layout: "", after: [], rangeRows: 1 };

Deno.test("a large table delays no other, and constant hints take 2% of the time", async () => {
  let now = 0;
  let readMs = 0;
  const queue = new ProbeQueue({ now: () => now });
  for (let round = 0; round < 240; round++) {
    now = round * 15_000;
    queue.add([large, small]);
    const { differing } = await queue.run((table) => {
      now += 50;
      readMs += 50;
      return Promise.resolve(table === small ? "differs" : more);
    });
    assert.deepEqual(differing, [small]);
  }
  assert.ok(readMs <= 30_000 + 0.02 * 3_600_000, `${readMs} ms in an hour`);
});

Deno.test("a table that cannot be read is tried again, and then named", async () => {
  const queue = new ProbeQueue({ now: () => 0 });
  queue.add([large]);
  for (const expected of [[], [], [large]]) {
    assert.deepEqual((await queue.run(() => Promise.resolve(null))).unfinished, expected);
  }
  assert.deepEqual(queue.tables, []);
});
