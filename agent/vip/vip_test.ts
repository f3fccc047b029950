import assert from "node:assert/strict";
import {
  afterCommand,
  confirmationAgeMsMax,
  confirmedAt,
  kernelLateMs,
  leaseFreshness,
  nextAnnouncementMs,
  noVirtualIp,
  renewalDue,
  waitBeforeAddMs,
} from "./vip.ts";

const leadership = { confirmedAt: 10_000, leaseMs: 1_500, paused: false };
const idle = { renewedFor: 9_000, renewedAt: 9_000, underWay: false, addressMs: 2_000 };

Deno.test("waitBeforeAddMs() counts the old lease from the last word of the old leader", () => {
  const cases = [
    [0, false, 2_300],
    [300, false, 2_000],
    [2_299, false, 1],
    [2_300, false, 0],
    [60_000, false, 0],
    [null, false, 2_300],
    [0, true, 0],
    [null, true, 0],
  ] as const;
  for (const [oldLeaderSilentMs, released, expected] of cases) {
    const claim = { oldLeaderSilentMs, released, sincePauseMs: null };
    assert.equal(waitBeforeAddMs(claim, 2_000), expected);
  }
});

Deno.test("waitBeforeAddMs() knows that the address lives longer in a pause", () => {
  const cases = [
    // Silent for so long, so long ago the pause ended, and the wait.
    [0, 0, 10_300],
    [4_000, 0, 6_300],
    [4_000, 7_000, 3_300],
    [null, 9_000, 2_300],
    [60_000, 0, 0],
  ] as const;
  for (const [oldLeaderSilentMs, sincePauseMs, expected] of cases) {
    const claim = { oldLeaderSilentMs, released: false, sincePauseMs };
    assert.equal(waitBeforeAddMs(claim, 2_000), expected);
    assert.equal(waitBeforeAddMs({ ...claim, released: true }, 2_000), 0);
  }
});

Deno.test("standing() is fresh, then aging, then over", () => {
  assert.equal(leaseFreshness(leadership, 10_000), "fresh");
  assert.equal(leaseFreshness(leadership, 10_000 + confirmationAgeMsMax), "fresh");
  assert.equal(leaseFreshness(leadership, 10_001 + confirmationAgeMsMax), "aging");
  assert.equal(leaseFreshness(leadership, 11_499), "aging");
  assert.equal(leaseFreshness(leadership, 11_500), "over");
  assert.equal(
    leaseFreshness({ confirmedAt: -Infinity, leaseMs: 1_500, paused: false }, 0),
    "over",
  );
});

Deno.test("standing() of a leadership lease shorter than the freshness is over in time", () => {
  assert.equal(leaseFreshness({ confirmedAt: 0, leaseMs: 200, paused: false }, 200), "over");
});

Deno.test("standing() in a pause is never over by itself", () => {
  assert.equal(leaseFreshness({ ...leadership, paused: true }, 99_000), "aging");
});

Deno.test("confirmedAt() is the sending of the round, and now where no lease is needed", () => {
  assert.equal(confirmedAt({ endAt: 11_500, leaseMs: 1_500 }, 10_700), 10_000);
  assert.equal(confirmedAt({ endAt: Infinity, leaseMs: 1_500 }, 10_700), 10_700);
  assert.equal(confirmedAt({ endAt: -Infinity, leaseMs: 1_500 }, 10_700), -Infinity);
});

Deno.test("renewalDue() wants a new and fresh word of the quorum, one command at a time", () => {
  assert.equal(renewalDue(idle, leadership, 10_010), true);
  assert.equal(renewalDue({ ...idle, underWay: true }, leadership, 10_010), false);
  assert.equal(renewalDue({ ...idle, renewedFor: 10_000 }, leadership, 10_010), false);
  assert.equal(renewalDue({ ...idle, renewedAt: 9_900 }, leadership, 10_010), false);
  assert.equal(renewalDue(idle, leadership, 10_001 + confirmationAgeMsMax), false);
  assert.equal(renewalDue(idle, leadership, 60_000), false);
});

Deno.test("no renewal outlives the wait of a winner by more than the age of its confirmation", () => {
  const addressMs = idle.addressMs;
  for (let now = 10_000; now < 14_000; now += 7) {
    if (!renewalDue(idle, leadership, now)) continue;
    // A follower heard the confirmed round not before it was sent, and wins at once.
    const addedAt = leadership.confirmedAt +
      waitBeforeAddMs({ oldLeaderSilentMs: 0, released: false, sincePauseMs: null }, addressMs);
    assert.ok(now + addressMs + kernelLateMs - addedAt <= confirmationAgeMsMax);
  }
});

Deno.test("afterCommand() removes what a late command brought back", () => {
  assert.equal(afterCommand({ wanted: true, standing: "fresh" }), "keep");
  assert.equal(afterCommand({ wanted: true, standing: "aging" }), "keep");
  assert.equal(afterCommand({ wanted: true, standing: "over" }), "remove");
  assert.equal(afterCommand({ wanted: false, standing: "fresh" }), "remove");
});

Deno.test("announcements are dense after a take-over and never stop", () => {
  const times = [0];
  for (let count = 0; count < 6; count++) {
    times.push((times.at(-1) ?? 0) + nextAnnouncementMs(count));
  }
  assert.deepEqual(times, [0, 200, 1_000, 3_000, 10_000, 40_000, 70_000]);
});

Deno.test("without a virtual address a take waits for the opening, and fails with it", async () => {
  const { signal } = new AbortController();
  const claim = { oldLeaderSilentMs: 0, released: false, sincePauseMs: null, signal };
  await noVirtualIp.take({ ...claim, opened: Promise.resolve() });
  const opened = Promise.reject(new Error("no quorum"));
  await assert.rejects(noVirtualIp.take({ ...claim, opened }), /no quorum/);
  assert.equal(noVirtualIp.holds(), false);
});
