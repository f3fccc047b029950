import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { findSetting } from "../../../config/config_schema.ts";
import { type AutomaticOptions, AutomaticVerification } from "./automatic.ts";

const saturday = Date.parse("2030-01-05T03:00:00Z");
const hourMs = 3_600_000;

/** A primary with the default schedule, on which another job runs. */
function agentStartedAt(start: number) {
  const clock = new FakeClock();
  const seen = { date: start, attempts: 0 };
  const options = {
    clock,
    date: () => seen.date,
    config: { verify: { schedule: findSetting("verify.schedule")?.fallback, timeZone: "UTC" } },
    log: { write() {} },
    node: () => ({ isPrimary: () => true }),
    store: { current: { memory: {} } },
    jobs: () => (seen.attempts++, { current: {} }),
  } as unknown as AutomaticOptions;
  const automatic = new AutomaticVerification(options);
  return {
    async triesAt(date: number): Promise<boolean> {
      Object.assign(seen, { date, attempts: 0 });
      await clock.advance(10_000);
      return seen.attempts > 0;
    },
    [Symbol.dispose]: () => automatic[Symbol.dispose](),
  };
}

Deno.test("by default a run is due on Saturday, and is left out if it cannot start that morning", async () => {
  using agent = agentStartedAt(saturday - hourMs);
  assert.equal(await agent.triesAt(saturday - 1), false);
  assert.equal(await agent.triesAt(saturday), true);
  assert.equal(await agent.triesAt(saturday + 5 * hourMs), true);
  assert.equal(await agent.triesAt(saturday + 7 * hourMs), false);
  assert.equal(await agent.triesAt(saturday + 168 * hourMs), true);
});

Deno.test("an agent that starts after the scheduled time waits for the next week", async () => {
  using agent = agentStartedAt(saturday + 1);
  assert.equal(await agent.triesAt(saturday + 1), false);
  assert.equal(await agent.triesAt(saturday + 55 * hourMs), false);
});
