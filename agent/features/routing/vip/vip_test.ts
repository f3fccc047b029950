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

Deno.test("waitBeforeAddMs() counts the old lease from the old leader's last heartbeat", () => {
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
  for (const [oldLeaderUnreachableMs, vipReleased, expected] of cases) {
    const claim = {
      oldLeaderUnreachableMs,
      vipReleased,
      sincePauseMs: null,
    };
    assert.equal(waitBeforeAddMs(claim, 2_000), expected);
  }
});

Deno.test("waitBeforeAddMs() allows for the longer lease of a pause", () => {
  const cases = [
    // Time since the last heartbeat, time since the pause ended, expected wait.
    [0, 0, 10_300],
    [4_000, 0, 6_300],
    [4_000, 7_000, 3_300],
    [null, 9_000, 2_300],
    [60_000, 0, 0],
  ] as const;
  for (const [oldLeaderUnreachableMs, sincePauseMs, expected] of cases) {
    const claim = {
      oldLeaderUnreachableMs,
      vipReleased: false,
      sincePauseMs,
    };
    assert.equal(waitBeforeAddMs(claim, 2_000), expected);
    assert.equal(waitBeforeAddMs({ ...claim, vipReleased: true }, 2_000), 0);
  }
});

Deno.test("leaseFreshness() is fresh, then aging, then expired", () => {
  assert.equal(leaseFreshness(leadership, 10_000), "fresh");
  assert.equal(leaseFreshness(leadership, 10_000 + confirmationAgeMsMax), "fresh");
  assert.equal(leaseFreshness(leadership, 10_001 + confirmationAgeMsMax), "aging");
  assert.equal(leaseFreshness(leadership, 11_499), "aging");
  assert.equal(leaseFreshness(leadership, 11_500), "expired");
  assert.equal(
    leaseFreshness({ confirmedAt: -Infinity, leaseMs: 1_500, paused: false }, 0),
    "over",
  );
});

Deno.test("leaseFreshness() ends a lease that is shorter than the freshness limit in time", () => {
  assert.equal(leaseFreshness({ confirmedAt: 0, leaseMs: 200, paused: false }, 200), "expired");
});

Deno.test("leaseFreshness() is never over during a pause", () => {
  assert.equal(leaseFreshness({ ...leadership, paused: true }, 99_000), "aging");
});

Deno.test("confirmedAt() is the heartbeat's send time, or now if no lease is needed", () => {
  assert.equal(confirmedAt({ endAt: 11_500, leaseMs: 1_500 }, 10_700), 10_000);
  assert.equal(confirmedAt({ endAt: Infinity, leaseMs: 1_500 }, 10_700), 10_700);
  assert.equal(confirmedAt({ endAt: -Infinity, leaseMs: 1_500 }, 10_700), -Infinity);
});

Deno.test("renewalDue() needs a new, fresh confirmation and no running command", () => {
  assert.equal(renewalDue(idle, leadership, 10_010), true);
  assert.equal(renewalDue({ ...idle, underWay: true }, leadership, 10_010), false);
  assert.equal(renewalDue({ ...idle, renewedFor: 10_000 }, leadership, 10_010), false);
  assert.equal(renewalDue({ ...idle, renewedAt: 9_900 }, leadership, 10_010), false);
  assert.equal(renewalDue(idle, leadership, 10_001 + confirmationAgeMsMax), false);
  assert.equal(renewalDue(idle, leadership, 60_000), false);
});

Deno.test("a lease outlasts a new leader's wait by at most the age of its confirmation", () => {
  const addressMs = idle.addressMs;
  for (let now = 10_000; now < 14_000; now += 7) {
    if (!renewalDue(idle, leadership, now)) continue;
    // Worst case: a follower received the heartbeat when it was sent, and wins at once.
    const addedAt = leadership.confirmedAt +
      waitBeforeAddMs(
        { oldLeaderUnreachableMs: 0, vipReleased: false, sincePauseMs: null },
        addressMs,
      );
    assert.ok(now + addressMs + kernelLateMs - addedAt <= confirmationAgeMsMax);
  }
});

Deno.test("afterCommand() removes what a late command brought back", () => {
  assert.equal(afterCommand({ wanted: true, standing: "fresh" }), "keep");
  assert.equal(afterCommand({ wanted: true, standing: "aging" }), "keep");
  assert.equal(afterCommand({ wanted: true, standing: "expired" }), "suspend");
  assert.equal(afterCommand({ wanted: true, standing: "over" }), "remove");
  assert.equal(afterCommand({ wanted: false, standing: "fresh" }), "remove");
});

Deno.test("announcements are frequent at first and never stop", () => {
  const times = [0];
  for (let count = 0; count < 6; count++) {
    times.push((times.at(-1) ?? 0) + nextAnnouncementMs(count));
  }
  assert.deepEqual(times, [0, 200, 1_000, 3_000, 10_000, 40_000, 70_000]);
});

Deno.test("without a virtual IP, take() waits for the promotion and fails with it", async () => {
  const { signal } = new AbortController();
  const claim = { oldLeaderUnreachableMs: 0, vipReleased: false, sincePauseMs: null, signal };
  await noVirtualIp.take({ ...claim, opened: Promise.resolve() });
  const opened = Promise.reject(new Error("no quorum"));
  await assert.rejects(noVirtualIp.take({ ...claim, opened }), /no quorum/);
  assert.equal(noVirtualIp.holds(), false);
});
