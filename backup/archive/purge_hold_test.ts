import assert from "node:assert/strict";
import { upTo, uuid } from "../../tests/fakes/catalog.ts";
import { releasable } from "./purge_hold.ts";

const logs = [0, 10, 20, 30].map((last) => ({ name: `${last}`, bytes: 100, previous: upTo(last) }));

Deno.test("only completely archived files are released", () => {
  assert.deepEqual(releasable(logs, { covered: upTo(19), bytesMax: 1_000 }), {
    archived: 1,
    released: 1,
  });
  assert.deepEqual(releasable(logs, { covered: null, bytesMax: 1_000 }), {
    archived: 0,
    released: 0,
  });
});

Deno.test("beyond the limit, the oldest files are released unarchived", () => {
  assert.deepEqual(releasable(logs, { covered: upTo(10), bytesMax: 150 }), {
    archived: 1,
    released: 3,
  });
});

Deno.test("without a repository nothing is held", () => {
  assert.deepEqual(releasable(logs, null), { archived: 4, released: 4 });
});

Deno.test("a gap that was purged long ago holds no later file", () => {
  const hold = { covered: `${uuid}:1-3:8-30`, bytesMax: 1_000 };
  assert.deepEqual(releasable(logs.slice(1), hold, upTo(10)), { archived: 2, released: 2 });
});
