import assert from "node:assert/strict";
import { wait } from "../../../../lib/clock.ts";
import type { ComparedServer } from "../../../../mysql/verify/compared_server.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { SlowAgent } from "../../../../tests/fakes/slow_agent.ts";
import { callSlow } from "../../../transport/rpc/slow_calls.ts";
import { SessionCalls } from "./session_calls.ts";

const position = { executed: "", owned: "" };

/** A server whose snapshot takes 100 s. */
function scene() {
  const clock = new FakeClock();
  const events: string[] = [];
  const server = {
    snapshot: () => wait(clock, 100_000).then(() => position),
    [Symbol.asyncDispose]: () => Promise.resolve(void events.push("closed")),
  } as Partial<ComparedServer> as ComparedServer & AsyncDisposable;
  const agent = new SlowAgent(
    clock,
    new SessionCalls(clock, () => Promise.resolve(server)).methods(),
  );
  const answer = callSlow(agent, "a:1", {
    method: "verify.snapshot",
    params: { session: "s", after: "", waitMs: 600_000 },
    deadlineMs: 5_000,
    clock,
    report: (message) => events.push(message),
  });
  return { clock, agent, events, answer };
}

Deno.test("a session says what it waits for, and expires only between calls", async () => {
  const { clock, events, answer } = scene();
  await clock.advance(159_000);
  assert.deepEqual(await answer, { ok: position });
  assert.deepEqual(events, [30, 60].map((s) => `has been catching up with the primary for ${s} s`));
  await clock.advance(2_000);
  assert.equal(events.at(-1), "closed");
});

Deno.test("the query of a caller that has gone is ended", async () => {
  const { clock, agent, events, answer } = scene();
  await clock.advance(2_500);
  agent.link = "refused";
  await clock.advance(31_000);
  assert.ok("failed" in await answer);
  assert.deepEqual(events, ["closed"]);
});
