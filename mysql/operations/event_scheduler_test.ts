import assert from "node:assert/strict";
import { EventScheduler } from "./event_scheduler.ts";
import { followerFacts } from "../../tests/fakes/mysql_server.ts";

Deno.test("failed checks back off, and a new term resets the backoff", async () => {
  let [now, asked] = [0, 0];
  const sessions = { get: () => Promise.reject(new Error("it is locked")) };
  const keeper = new EventScheduler({ sessions, statementMs: () => 1, now: () => now });
  const keep = async (term: number) => {
    await assert.rejects(
      keeper.keep(null as never, { facts: followerFacts, term, account: null }),
      /it is locked/,
    );
    asked++;
  };
  for (; now < 3_600_000; now += 1_000) if (keeper.isDue(1)) await keep(1);
  assert.ok(asked > 5 && asked < 20, `${asked} tries in an hour`);
  assert.ok(keeper.isDue(2));
  await keep(2);
  now += 5_000;
  assert.ok(keeper.isDue(2));
});
