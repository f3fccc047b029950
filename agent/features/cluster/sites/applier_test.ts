import assert from "node:assert/strict";
import { gtids, standbyFacts } from "../../../../tests/fakes/standby.ts";
import { ApplierRetries, committedLimit, finishProgress } from "./applier.ts";

const pending = standbyFacts("a:1-3", { received: "a:1-9" });
const duplicateKey = standbyFacts("", { applier: "stopped", applierErrorNumber: 1062 });
const lockTimeout = standbyFacts("", { applier: "stopped", applierErrorNumber: 1205 });
const healthy = { diverged: null, drainFailed: false, failure: null };
const forced = { until: null };

Deno.test("a failed applier is started again at once, and then every 10 s", () => {
  const retries = new ApplierRetries();
  const times = [0, 1, 9_999, 10_000, 10_001];
  assert.deepEqual(times.filter((at) => retries.mayApply(duplicateKey, false, at)), [0, 10_000]);
  assert.equal(retries.mayApply(pending, false, 10_002), true);
});

Deno.test("a blocked applier does not run, even for a forced promotion", () => {
  const retries = new ApplierRetries();
  assert.equal(retries.mayApply(pending, true, 0), false);
  assert.equal(retries.mayDrain(pending, true), false);
  assert.equal(retries.drainFailed, true);
});

Deno.test("each forced promotion retries a permanent error once, and a transient one three times", () => {
  const retries = new ApplierRetries();
  for (const [facts, expected] of [[duplicateKey, 1], [lockTimeout, 3], [pending, 10]] as const) {
    const rounds = Array.from({ length: 10 }, () => retries.mayDrain(facts, false));
    assert.equal(rounds.filter(Boolean).length, expected);
    assert.equal(retries.drainFailed, facts !== pending);
    retries.mayApply(facts, false, 0);
  }
});

Deno.test("only a promotion applies more than the upstream has reported as committed", () => {
  const committed = gtids("a:1-5");
  assert.equal(committedLimit(pending, "", null), null);
  assert.deepEqual(committedLimit(pending, committed, null), { before: gtids("a:6-9") });
  assert.deepEqual(committedLimit(pending, committed, { until: gtids("a:1-8") }), {
    before: gtids("a:9"),
  });
  assert.deepEqual(committedLimit(pending, committed, forced), { after: gtids("a:4-9") });
});

Deno.test("a planned promotion ends only with every final transaction of the same history", () => {
  const progress = (executed: string, changes = {}) =>
    finishProgress(standbyFacts(executed), { until: gtids("a:1-9") }, { ...healthy, ...changes });
  assert.equal(progress("a:1-8"), "applying");
  assert.equal(progress("a:1-4:6-9", { drainFailed: true }), "applying");
  assert.equal(progress("a:1-9", { failure: "unreachable" }), "complete");
  assert.throws(() => progress("a:1-8", { failure: "unreachable" }), /unreachable/);
  assert.throws(() => progress("a:1-9", { diverged: "reused" }), /reused/);
});

Deno.test("a forced promotion waits for the receiver to stop, and for all that can be applied", () => {
  const broken = { ...healthy, diverged: "reused", failure: "unreachable" };
  const stopped = (executed: string) =>
    standbyFacts(executed, { received: "a:1-9", receiver: "stopped" });
  assert.equal(
    finishProgress(standbyFacts("a:1-9", { receiver: "connecting" }), forced, broken),
    "applying",
  );
  assert.equal(finishProgress(stopped("a:1-8"), forced, broken), "applying");
  assert.equal(finishProgress(stopped("a:1-9"), forced, broken), "complete");
  assert.equal(finishProgress({ executed: "" }, forced, broken), "complete");
  assert.equal(
    finishProgress(stopped("a:1-8"), forced, { ...broken, drainFailed: true }),
    "incomplete",
  );
});
