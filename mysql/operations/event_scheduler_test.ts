import assert from "node:assert/strict";
import { EventScheduler } from "./event_scheduler.ts";
import { SchedulerPause } from "./scheduler_pause.ts";
import type { Statement } from "../plans/plan.ts";
import { eventsQuery, schedulerQuery } from "../plans/events.ts";
import { parseSysvars } from "../sql/sysvars.ts";
import { followerFacts } from "../../tests/fakes/mysql_server.ts";

Deno.test("failed checks back off, and a new term resets the backoff", async () => {
  let now = 0;
  let asked = 0;
  const runner = { query: () => Promise.reject(new Error("it is locked")) };
  const settings = { now: () => now, leaderSysvars: parseSysvars("") };
  const keeper = new EventScheduler(settings, new SchedulerPause());
  const keep = async (term: number) => {
    await assert.rejects(
      keeper.keep(runner as never, { facts: followerFacts, term, account: null }),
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

const startedAt = 1_000;

/** A primary with one enabled event, after its first checks. `recorded` is the note's scheduler. */
async function afterPromotion(own: string, recorded: object | null, sysvars = "") {
  let scheduler = own;
  const event = {
    event_schema: "d",
    name: "e",
    definer: "a@b",
    status: "ENABLED",
    character_set: "utf8",
    collation: "utf8_bin",
    altered_at: "1",
    is_over: "0",
    is_once: "0",
  };
  const query = (sql: string) => {
    if (sql === eventsQuery) return [event];
    return [
      sql === schedulerQuery
        ? { scheduler }
        : { note: { term: 1, number: 1, scheduler: recorded } },
    ];
  };
  const runner = {
    query,
    run(statements: readonly Statement[]) {
      for (const { sql } of statements) {
        scheduler = /event_scheduler = (\w+)/.exec(sql)?.[1] ?? scheduler;
      }
    },
  };
  const settings = { now: () => 0, leaderSysvars: parseSysvars(sysvars) };
  const keeper = new EventScheduler(settings, new SchedulerPause());
  const facts = { ...followerFacts, startedAt };
  while (keeper.isDue(2)) {
    await keeper.keep(runner as never, { facts, term: 2, account: null });
  }
  return `${scheduler}${keeper.round.reason === null ? "" : " with a warning"}`;
}

Deno.test("event_scheduler is taken over only from another process, and never stays off silently", async () => {
  const on = { value: "ON", run: "another" };
  const ownRun = `${followerFacts.serverUuid} ${startedAt}`;
  assert.equal(await afterPromotion("OFF", on), "ON");
  assert.equal(await afterPromotion("ON", null), "ON");
  assert.equal(await afterPromotion("OFF", null), "OFF with a warning");
  assert.equal(await afterPromotion("DISABLED", on), "DISABLED with a warning");
  assert.equal(await afterPromotion("OFF", { ...on, run: ownRun }), "OFF with a warning");
  assert.equal(await afterPromotion("ON", { ...on, value: "OFF" }), "OFF with a warning");
  assert.equal(await afterPromotion("ON", { ...on, value: "OFF" }, "event_scheduler=on"), "ON");
});

Deno.test("a restart applies the value that the option files of both servers have", async () => {
  const edited = { value: "ON", run: "another", next: "OFF" };
  assert.equal(
    await afterPromotion("OFF", { ...edited, since: startedAt - 1 }),
    "OFF with a warning",
  );
  assert.equal(await afterPromotion("OFF", { ...edited, since: startedAt + 1 }), "ON");
  assert.equal(await afterPromotion("ON", { ...edited, value: "OFF", next: "ON", since: 0 }), "ON");
});
