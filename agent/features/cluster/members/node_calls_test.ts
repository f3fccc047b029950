import assert from "node:assert/strict";
import { wait } from "../../../../lib/clock.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { fakeReplication, uuidOf } from "../../../../tests/fakes/replication.ts";
import type { Peers } from "../../../transport/rpc/calls.ts";
import { untilCaughtUp } from "./node_calls.ts";

/** The outcome after 10 s, with one commit per millisecond and reads that take 700 ms. */
async function outcomeOf(lagMs: number, applied: boolean): Promise<string> {
  const clock = new FakeClock();
  const call: Peers["call"] = async (id) => {
    await wait(clock, 700);
    const last = 100_000 + clock.now() - (id === "primary" ? 0 : lagMs);
    return { ok: fakeReplication(1, { gtidExecuted: `${uuidOf(1)}:1-${last}` }) };
  };
  const goal = { primary: "primary", replicas: ["replica"], needed: 1, applied };
  let outcome = "pending";
  untilCaughtUp({ clock, peers: { call } as Peers }, goal).then(
    () => outcome = "caught up",
    (error: Error) => outcome = error.name,
  );
  await clock.advance(10_000);
  return outcome;
}

Deno.test("slow reads do not prolong the wait for a replica", async () => {
  assert.equal(await outcomeOf(60_000, true), "NotCaughtUp");
});

Deno.test("a constant lag allows comparing tables, but not turning semi-sync on", async () => {
  assert.equal(await outcomeOf(2_000, true), "caught up");
  assert.equal(await outcomeOf(2_000, false), "NotCaughtUp");
});
