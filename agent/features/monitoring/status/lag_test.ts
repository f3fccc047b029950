import assert from "node:assert/strict";
import { position } from "../../../schemas/positions.ts";
import { ReplicaLag } from "./lag.ts";

const origin = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

/** Polls once a second, while one transaction a second arrives. */
function after(seconds: number, unapplied: (second: number) => number, caughtUp = true) {
  const lag = new ReplicaLag();
  for (let second = 0; second <= seconds; second++) {
    const all = position(`${origin}:1-${10_000 + second}`);
    lag.observe({ origin, position: all, unapplied: unapplied(second), caughtUp }, 1_000 * second);
  }
  return lag;
}

Deno.test("a primary's clock that was set back adds no lag", () => {
  assert.equal(after(10, () => 0).seconds(30), 0);
  assert.equal(after(10, () => 1).seconds(30), 1);
});

Deno.test("a primary's clock that was set forward hides no lag", () => {
  assert.equal(after(21, (second) => second).seconds(0), 20);
  assert.equal(after(7_201, (second) => second).seconds(0), 7_200);
});

Deno.test("MySQL's value stands where the agent has seen nothing against it", () => {
  assert.equal(after(3, () => 3_600).seconds(3_600), 3_600);
  assert.equal(after(10, () => 0, false).seconds(500), 500);
  assert.equal(after(10, () => 0).seconds(null), null);
});
