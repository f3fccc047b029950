import assert from "node:assert/strict";
import { killPartialAppliersUntil } from "./partial_transaction.ts";

Deno.test("a partial transaction that is read late does not block STOP REPLICA", async () => {
  const { promise: stopped, resolve: stop } = Promise.withResolvers<void>();
  let looks = 0;
  await killPartialAppliersUntil(stopped, () => {
    looks++;
    // The first check is also too early.
    if (looks === 2) stop();
    return Promise.reject(new Error("it was killed with its connection"));
  });
  assert.equal(looks, 2);
});

Deno.test("nothing is killed if the stop is quick or fails", async () => {
  let looks = 0;
  const look = () => Promise.resolve(looks++);
  await killPartialAppliersUntil(Promise.resolve(), look);
  await killPartialAppliersUntil(Promise.reject(new Error("lost")), look);
  assert.equal(looks, 0);
});
