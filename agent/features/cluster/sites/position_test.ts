import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import type { CallResult } from "../../../transport/rpc/calls.ts";
import { PositionTracker } from "./position.ts";

const refused: CallResult = { failed: { kind: "refused", message: "connection refused" } };

function leads(host: string, term: number, cluster = "east"): CallResult {
  const primary = { term, source: { host, port: 3306 }, committed: "", origins: [] };
  return { ok: { cluster, members: ["a", "b", "c"], primary } };
}

/** Polls once with each set of replies. A member without a reply never responds. */
async function trackerAfter(...rounds: Record<string, CallResult>[]): Promise<PositionTracker> {
  const clock = new FakeClock();
  const tracker = new PositionTracker({ clock, cluster: "east", addresses: ["a"] });
  for (const replies of rounds) {
    const call = (id: string) =>
      new Promise<CallResult>((resolve) => replies[id] && resolve(replies[id]));
    tracker.poll({ call }, { cluster: "west", executed: "" });
    await clock.advance(5_000);
    await clock.advance(5_000);
  }
  return tracker;
}

Deno.test("a new primary is found among the reported members, although others hang", async () => {
  const tracker = await trackerAfter({ a: leads("a", 1) }, { c: leads("c", 2) });
  assert.deepEqual([tracker.primary?.source.host, tracker.error], ["c", null]);
});

Deno.test("the primary of an earlier term or of another cluster is ignored", async () => {
  const later = { a: refused, b: leads("b", 1), c: leads("c", 9, "north") };
  const tracker = await trackerAfter({ a: leads("a", 2) }, later);
  assert.equal(tracker.primary?.term, 2);
  assert.match(tracker.error ?? "", /no primary.*a: connection refused/);
});
