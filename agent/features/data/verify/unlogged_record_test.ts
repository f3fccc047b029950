import assert from "node:assert/strict";
import { freshMemory, Store } from "../../../state/store.ts";
import {
  compared,
  isUncompared,
  recordUnlogged,
  scopeOf,
  unloggedOf,
  updateUnlogged,
} from "./unlogged_record.ts";

async function open() {
  const files = { read: () => Promise.resolve(null), writeDurably: () => Promise.resolve() };
  return { store: await Store.open(files, "state", { member: "m" }), date: () => 7 };
}

Deno.test("a record outlasts the new server_uuid of a rewind, and a later write raises it", async () => {
  const options = await open();
  await recordUnlogged(options, "before", { tables: ["a.t"] });
  await updateUnlogged(options, "after");
  await recordUnlogged(options, "after", { tables: ["a.u"] });
  assert.deepEqual(unloggedOf(options), { firstAt: 7, changedAt: 8, tables: ["a.t", "a.u"] });
});

Deno.test("a record of 0.9.0 counts only for the server that it names", async () => {
  for (const [serverUuid, remains] of [["same", true], ["rebuilt", false]] as const) {
    const options = await open();
    await options.store.remember({ unlogged: { serverUuid: "same", changedAt: 3, tables: [] } });
    await updateUnlogged(options, serverUuid);
    await updateUnlogged(options, "rewound");
    assert.equal(unloggedOf(options) !== null, remains);
  }
});

Deno.test("a record with too many tables covers their schemas, or else all tables", async () => {
  const options = await open();
  const scopeAfter = async (tables: string[], schemas?: string[]) => {
    await recordUnlogged(options, "", { tables, ...schemas && { schemas } });
    return scopeOf(unloggedOf(options)!);
  };
  assert.deepEqual(await scopeAfter(["a.t"], ["a"]), ["a.t"]);
  assert.deepEqual(await scopeAfter(["b.1", "b.2", "b.3", "b.4"], ["b"]), ["a", "b"]);
  assert.deepEqual(await scopeAfter(["c.t"]), []);
  assert.deepEqual(await scopeAfter(["d.t"], ["d"]), []);
});

Deno.test("a former primary of 0.9.0 counts as not compared", () => {
  assert.equal(isUncompared(freshMemory), false);
  assert.equal(isUncompared({ ...freshMemory, unloggedSince: null }), true);
  assert.equal(isUncompared({ ...freshMemory, ...compared }), false);
});
