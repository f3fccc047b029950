import assert from "node:assert/strict";
import * as v from "valibot";
import { fakeStatus } from "../../../../tests/fakes/status.ts";
import { Samples } from "./samples.ts";
import { nodeStatusSchema } from "../../../schemas/status.ts";
import { decodeKeys } from "../../../schemas/released_keys.ts";

function replica(last: number, state: "ALIVE" | "DEAD" = "ALIVE") {
  const executed = `3e11fa47-71ca-11e1-9e33-c80aa9429562:1-${last}`;
  return decodeKeys(
    v.parse(nodeStatusSchema, fakeStatus("b:8801", { executed, state, secondsBehind: "7" })),
  );
}

Deno.test("the rate is unknown at first, across a restart, and after a rewind", () => {
  const samples = new Samples();
  const seen = [replica(10), replica(60), replica(60, "DEAD"), replica(90), replica(80)];
  for (const [index, status] of seen.entries()) samples.add(index * 5_000, status);
  assert.deepEqual(
    samples.list().map((sample) => [sample.lagSeconds, sample.transactionsPerSecond]),
    [[7, null], [7, 10], [null, null], [7, null], [7, null]],
  );
});

Deno.test("only the last 30 minutes are kept", () => {
  const samples = new Samples();
  for (let index = 1; index <= 400; index++) samples.add(index * 5_000, replica(index));
  assert.equal(samples.list().length, 360);
  assert.equal(samples.list().at(-1)?.at, 2_000_000);
});
