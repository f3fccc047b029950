import assert from "node:assert/strict";
import { wait } from "../../../../lib/clock.ts";
import type { State } from "../../../../raft/model/state.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { followCampaign } from "./campaign.ts";

const promoting = { role: "leader", stage: "promoting", why: null } as const;
const leading = { ...promoting, stage: "leading" } as const;

/** The request expires after 10 s, and the state changes after 40 s. */
async function campaign(before: Partial<State>, after: Partial<State>, limitMs: number) {
  const clock = new FakeClock();
  const startedAt = clock.now();
  const state = () => (clock.now() - startedAt < 40_000 ? before : after) as State;
  const request = wait(clock, 10_000).then(() => ({ refused: "expired", temporary: false }));
  const result = followCampaign({ clock, state }, request, limitMs)
    .then((refused) => ({ refused, tookMs: clock.now() - startedAt }));
  await clock.advance(limitMs);
  return await result;
}

Deno.test("a campaign succeeds if its election or promotion outlasts the request", async () => {
  for (const before of [{ role: "candidate" } as const, promoting]) {
    assert.deepEqual(await campaign(before, leading, 60_000), { refused: null, tookMs: 40_000 });
  }
});

Deno.test("a campaign reports why a slow promotion failed", async () => {
  const why = { name: "promotion_failed", cause: "disk full" } as const;
  const { refused } = await campaign(promoting, { role: "fencing", why }, 60_000);
  assert.match(refused ?? "", /disk full/);
});

Deno.test("a campaign that reaches the caller's limit is reported as in progress", async () => {
  const { refused, tookMs } = await campaign(promoting, leading, 20_000);
  assert.match(refused ?? "", /still in progress/);
  assert.equal(tookMs, 20_000);
});

Deno.test("a refused follower does not wait", async () => {
  const result = await campaign({ role: "follower" }, leading, 60_000);
  assert.deepEqual(result, { refused: "expired", tookMs: 10_000 });
});
