import assert from "node:assert/strict";
import { MisdirectedWriters } from "./misdirected_writers.ts";

Deno.test("no session is closed once the agent no longer manages the server", async () => {
  let [now, managed, checks] = [0, true, 0];
  const writers = new MisdirectedWriters({
    clock: { now: () => now },
    database: { closeRejectedWriters: () => (checks++, Promise.resolve([])) },
    log: { write: () => {} },
    managed: () => managed,
  });
  writers.wasPrimary();
  await writers.observe();
  assert.equal(checks, 1);
  [now, managed] = [10_000, false];
  await writers.observe();
  assert.equal(checks, 1);
});
