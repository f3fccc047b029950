import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import {
  clusterUpstream,
  gtids,
  plainUpstream,
  standbyFacts,
  uuid,
} from "../../../../tests/fakes/standby.ts";
import type { StandbyFacts } from "./divergence.ts";
import { ReuseSchedule } from "./reuse_schedule.ts";

/** A standby after its first check, at which it had applied a:1-5. */
async function checkedStandby(received = "a:1-5", upstream = plainUpstream) {
  const clock = new FakeClock();
  const schedule = new ReuseSchedule(clock, upstream);
  let startedAt = -3_600_000;
  const history = () => ({ uptimeMs: Math.floor((clock.now() - startedAt) / 1_000) * 1_000 });
  /** Returns the sets that the next check compares. */
  async function check(facts: StandbyFacts) {
    clock.freeze(5_400);
    const compared: string[] = [];
    await schedule.compare(facts, history(), (applied) => {
      compared.push(applied.replace(uuid("a"), "a"));
      return Promise.resolve(null);
    });
    const stopped = facts.upstream?.receiver === "stopped";
    schedule.passed({ at: clock.now(), executed: facts.executed, stopped });
    return compared.sort();
  }
  assert.deepEqual(await check(standbyFacts("a:1-5", { received })), ["a:1-5"]);
  return { schedule, check, history, restartSource: () => startedAt = clock.now() };
}

Deno.test("no binary log is read while the source and the receiver keep running", async () => {
  const { check } = await checkedStandby();
  for (const last of [6, 7, 8, 9]) assert.deepEqual(await check(standbyFacts(`a:1-${last}`)), []);
});

Deno.test("a restart of the source causes one comparison, which includes the earlier position", async () => {
  for (const upstream of [plainUpstream, clusterUpstream]) {
    const { check, restartSource } = await checkedStandby("a:1-5", upstream);
    restartSource();
    assert.deepEqual(await check(standbyFacts("a:1-9")), ["a:1-5", "a:1-9"]);
    assert.deepEqual(await check(standbyFacts("a:1-9")), []);
  }
});

Deno.test("each lost connection to a plain source causes one comparison", async () => {
  const { check, schedule } = await checkedStandby();
  const stopped = standbyFacts("a:1-5", { receiver: "stopped" });
  assert.deepEqual(await check(stopped), ["a:1-5"]);
  assert.deepEqual(await check(stopped), []);
  schedule.receiverStarted();
  assert.deepEqual(await check(stopped), ["a:1-5"]);
});

Deno.test("what was received before a restart is compared once it is applied, also after an error", async () => {
  const { check, restartSource, schedule, history } = await checkedStandby("a:1-7");
  restartSource();
  await check(standbyFacts("a:1-5", { received: "a:1-9" }));
  assert.deepEqual(await check(standbyFacts("a:1-6", { received: "a:1-9" })), []);
  const applied = standbyFacts("a:1-9");
  await assert.rejects(
    schedule.compare(applied, history(), () => Promise.reject(new Error("timeout"))),
    /timeout/,
  );
  assert.deepEqual(await check(applied), ["a:1-7"]);
  assert.deepEqual(await check(applied), []);
});

Deno.test("a reused GTID is reported although the newest transaction is equal", async () => {
  const { restartSource, schedule, history } = await checkedStandby();
  restartSource();
  const find = (applied: string) => Promise.resolve(applied === gtids("a:1-5") ? "reused" : null);
  assert.equal(await schedule.compare(standbyFacts("a:1-9"), history(), find), "reused");
});
