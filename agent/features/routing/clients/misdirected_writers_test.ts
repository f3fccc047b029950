import assert from "node:assert/strict";
import { MisdirectedWriters } from "./misdirected_writers.ts";

Deno.test("no session is closed once the agent no longer manages the server", async () => {
  let now = 0;
  let managed = true;
  let checks = 0;
  const writers = new MisdirectedWriters({
    clock: { now: () => now },
    database: { closeRejectedWriters: () => (checks++, Promise.resolve([])) },
    log: { write: () => {} },
    managed: () => managed,
  });
  writers.wasPrimary();
  await writers.observe();
  assert.equal(checks, 1);
  now = 10_000;
  managed = false;
  await writers.observe();
  assert.equal(checks, 1);
});
