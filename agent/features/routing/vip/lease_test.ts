/** The virtual IP lease against a fake kernel that expires leases and can be slow. */
import assert from "node:assert/strict";
import { vip, VipTestHost } from "../../../../tests/fakes/vip_host.ts";
import { settle } from "../../../../tests/fakes/clock.ts";
import { otherHardware } from "../../../../tests/fakes/kernel.ts";

/** The state of a promise, without awaiting it. */
function watch(promise: Promise<unknown>): { state: string } {
  const seen = { state: "pending" };
  promise.then(() => seen.state = "done", (error) => seen.state = (error as Error).message);
  return seen;
}

Deno.test("a released address is taken at once, without a probe, and announced", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  assert.equal(stage.kernel.count("-D"), 0);
  assert.deepEqual([stage.announcedAt.length, stage.kernel.count("arping")], [1, 0]);
  await stage.lead(3_500);
  assert.equal(stage.announcedAt.length, 4);
  assert.equal(stage.kernel.count("arping -U"), 3);
  assert.equal(stage.kernel.count("arping -A"), 3);
});

Deno.test("the address is announced before the take ends, although arping hangs", async () => {
  const stage = new VipTestHost();
  stage.kernel.slowCommands.set("arping", 60_000);
  const takenAt = stage.clock.now();
  await stage.taken();
  assert.deepEqual(stage.announcedAt, [takenAt]);
  assert.equal(await stage.address.announced(), takenAt);
});

Deno.test("without raw sockets, a late arping is timed but not awaited", async () => {
  const stage = new VipTestHost();
  stage.hasRawSockets = false;
  stage.kernel.slowCommands.set("arping", 1_120);
  const takenAt = stage.clock.now();
  await stage.taken();
  await stage.lead(1_500);
  assert.equal(await stage.address.announced(), takenAt + 120);
});

Deno.test("taking and releasing the address are logged", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  await stage.address.drop();
  await stage.address.drop();
  assert.deepEqual(stage.news, [
    "Added the virtual IP 192.0.2.9 on eth0",
    "Released the virtual IP 192.0.2.9",
  ]);
});

Deno.test("the address stays while it is renewed, and expires otherwise", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  await stage.lead(10_000);
  assert.ok(stage.kernel.present && stage.address.holds());
  const renewals = stage.kernel.count("replace");
  assert.ok(renewals >= 10 && renewals <= 41, `${renewals} renewals in 10 s`);
  await stage.clock.advance(2_000);
  assert.ok(!stage.kernel.present && !stage.address.holds());
});

Deno.test("an old quorum confirmation does not renew the lease", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  const before = stage.kernel.count("replace");
  await stage.clock.advance(600);
  stage.address.renew();
  stage.confirmedAt = stage.clock.now() - 501;
  stage.address.renew();
  assert.equal(stage.kernel.count("replace"), before);
});

Deno.test("an address that expired between renewals is added and announced again", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  stage.confirmedAt += 1_000;
  await stage.clock.advance(2_100);
  assert.ok(!stage.kernel.present);
  const announced = stage.announcedAt.length;
  stage.confirm();
  await settle();
  assert.ok(stage.kernel.present && stage.address.holds());
  assert.equal(stage.announcedAt.length, announced + 1);
  assert.match(stage.warnings.join("\n"), /its lease had expired between two renewals/);
  await stage.address.drop();
});

Deno.test("a failed renewal is reported from the expiry until the address is back", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  stage.kernel.permitted = false;
  await stage.lead(1_000);
  assert.equal(stage.address.renewalFailure, null, "the host still has the address");
  await stage.lead(1_500);
  assert.match(stage.address.renewalFailure ?? "", /^Cannot renew .* not permitted/);
  stage.kernel.permitted = true;
  await stage.lead(1_000);
  assert.equal(stage.address.renewalFailure, null);
  await stage.address.drop();
});

Deno.test("an unreleased address is added after the old lease and the promotion", async () => {
  const stage = new VipTestHost();
  const server = Promise.withResolvers<void>();
  const taking = stage.address.take(
    stage.claim({ vipReleased: false, oldLeaderUnreachableMs: 300, opened: server.promise }),
  );
  const seen = watch(taking);
  await stage.lead(1_900);
  server.resolve();
  await stage.clock.advance(99);
  assert.deepEqual([seen.state, stage.kernel.count("replace")], ["pending", 0]);
  await stage.clock.advance(2);
  assert.deepEqual([seen.state, stage.kernel.looks], ["done", 1]);
  await stage.address.drop();
});

Deno.test("the address waits for a promotion that outlasts the old lease", async () => {
  const stage = new VipTestHost();
  const server = Promise.withResolvers<void>();
  const seen = watch(
    stage.address.take(stage.claim({ vipReleased: false, opened: server.promise })),
  );
  await stage.lead(5_000);
  assert.deepEqual([seen.state, stage.kernel.count("replace")], ["pending", 0]);
  // Another host could have taken it since the first probe, so the probe was repeated.
  const looks = stage.kernel.looks;
  assert.ok(looks >= 3 && looks <= 5, `${looks} looks in 5 s`);
  server.resolve();
  await stage.lead(100);
  assert.equal(seen.state, "done");
  await stage.address.drop();
});

Deno.test("the take waits while another host answers for the address", async () => {
  const stage = new VipTestHost();
  stage.kernel.otherUntil = stage.clock.now() + 700;
  const seen = watch(stage.address.take(stage.claim({ vipReleased: false })));
  await stage.lead(700);
  assert.equal(seen.state, "pending");
  await stage.lead(200);
  assert.equal(seen.state, "done");
  await stage.address.drop();
});

Deno.test("an address that another host keeps is not taken, and the host is named", async () => {
  const stage = new VipTestHost();
  stage.kernel.otherUntil = Infinity;
  const seen = watch(stage.address.take(stage.claim({ vipReleased: false })));
  await stage.lead(2_800);
  assert.equal(
    seen.state,
    'Cannot take the virtual IP 192.0.2.9 on "eth0": another host has it ' +
      `(MAC address ${otherHardware}): remove it there, or give this cluster another ` +
      "address in [vip] if it belongs to another cluster",
  );
  assert.equal(stage.kernel.count("replace"), 0);
});

Deno.test("a failed promotion or a lost leadership ends the wait without adding the address", async () => {
  const failed = new VipTestHost();
  const opened = Promise.reject(new Error("no quorum"));
  await assert.rejects(
    failed.address.take(failed.claim({ vipReleased: false, opened })),
    /no quorum/,
  );
  const lost = new VipTestHost();
  const seen = watch(
    lost.address.take(lost.claim({ vipReleased: false, oldLeaderUnreachableMs: 0 })),
  );
  await lost.lead(1_000);
  lost.leadership.abort(new Error("a later term exists"));
  await settle();
  assert.equal(seen.state, "a later term exists");
  for (const { kernel, clock } of [failed, lost]) {
    assert.deepEqual([kernel.count("replace"), clock.waiting], [0, 0]);
  }
});

Deno.test("the address is added only after a fresh quorum confirmation", async () => {
  const stage = new VipTestHost();
  stage.confirmedAt = stage.clock.now() - 600;
  const seen = watch(stage.address.take(stage.claim()));
  await stage.clock.advance(200);
  assert.deepEqual([seen.state, stage.kernel.count("replace")], ["pending", 0]);
  stage.confirm();
  await stage.clock.advance(20);
  assert.equal(seen.state, "done");
  await stage.address.drop();
});

Deno.test("a renewal delayed by a host freeze does not bring the address back", async () => {
  const stage = new VipTestHost();
  const renewed = await stage.renewing();
  stage.clock.freeze(20_000);
  assert.ok(!stage.kernel.present);
  renewed();
  await settle();
  assert.ok(!stage.kernel.present && !stage.address.holds());
  assert.match(stage.warnings.join("\n"), /renewal came too late/);
  await stage.lead(100);
  assert.ok(stage.kernel.present, "it returns with the quorum");
  assert.equal(stage.kernel.count("--kill") + stage.kernel.count("reject"), 0);
});

Deno.test("a resumed leader neither adds nor renews the address before a quorum replies", async () => {
  for (const leftMs of [0, 1_000]) {
    const stage = new VipTestHost();
    const { address, kernel, clock } = stage;
    Object.assign(kernel, { expiresAt: clock.now() + leftMs, connectedUntil: Infinity });
    stage.confirmedAt = -Infinity;
    await address.removeAtBoot(true);
    const seen = watch(address.resumeLeading(stage.leadership.signal));
    await clock.advance(5_000);
    address.renew();
    assert.equal(kernel.count("replace"), 0);
    await stage.lead(400);
    assert.deepEqual([seen.state, kernel.present], ["done", true]);
    assert.equal(kernel.count("--kill") + kernel.count("reject"), 0);
  }
});

Deno.test("a renewal that returns after the address was dropped is undone", async () => {
  const stage = new VipTestHost();
  const renewed = await stage.renewing();
  const dropping = watch(stage.address.drop());
  await stage.clock.advance(100);
  assert.equal(dropping.state, "done");
  renewed();
  await settle();
  assert.ok(!stage.kernel.present);
});

Deno.test("a drop during the add command leaves no address", async () => {
  const stage = new VipTestHost();
  const gate = Promise.withResolvers<void>();
  stage.kernel.gate = gate.promise;
  const taking = watch(stage.address.take(stage.claim()));
  await settle();
  stage.leadership.abort(new Error("fenced"));
  const dropping = watch(stage.address.drop());
  await stage.clock.advance(100);
  gate.resolve();
  await settle();
  assert.deepEqual([dropping.state, stage.kernel.present], ["done", false]);
  assert.match(taking.state, /released meanwhile/);
});

Deno.test("clients are reset before the removal, even if a renewal ends during the drop", async () => {
  for (let steps = 0; steps < 20; steps++) {
    const stage = new VipTestHost();
    const renewed = await stage.renewing();
    // The renewal notices that it is late a few steps before the drop.
    stage.confirmedAt = -Infinity;
    renewed();
    await settle(steps);
    await stage.address.drop();
    const [told = -1, gone = -1] = ["--kill", "addr del"].map((part) =>
      stage.kernel.commands.findIndex((command) => command.includes(part))
    );
    assert.ok(told >= 0 && told < gone, `after ${steps} steps: ${stage.kernel.commands}`);
  }
});

Deno.test("renewals do not pile up behind a slow command", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  const gate = Promise.withResolvers<void>();
  stage.kernel.gate = gate.promise;
  const before = stage.kernel.count("replace");
  await stage.lead(900);
  assert.equal(stage.kernel.count("replace"), before + 1);
  gate.resolve();
  await settle();
  assert.ok(stage.kernel.present);
  await stage.address.drop();
});

Deno.test("a dropped address stays removed and is no longer announced", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  await stage.address.drop();
  await stage.address.drop();
  assert.ok(!stage.kernel.present && !stage.address.holds());
  const announced = stage.kernel.count("arping");
  await stage.lead(20_000);
  stage.address.announce();
  assert.deepEqual([stage.kernel.count("arping"), stage.clock.waiting], [announced, 0]);
  assert.ok(!stage.kernel.present);
});

Deno.test("an address that cannot be removed is an error, not a release", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  stage.kernel.removable = false;
  await assert.rejects(stage.address.drop(), /Cannot remove the virtual IP 192.0.2.9/);
});

Deno.test("a healed partition starts the announcements again", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  await stage.lead(12_000);
  const announced = stage.announcedAt.length;
  stage.address.announce();
  await stage.lead(300);
  assert.equal(stage.announcedAt.length, announced + 2);
  await stage.address.drop();
});

Deno.test("removeAtBoot() removes what an earlier run left", async () => {
  const stage = new VipTestHost();
  stage.kernel.expiresAt = Infinity;
  await stage.address.removeAtBoot();
  assert.deepEqual([stage.kernel.present, stage.warnings], [false, []]);
});

Deno.test("during a pause the address survives an agent restart and is renewed again", async () => {
  const stage = new VipTestHost();
  stage.paused = true;
  await stage.taken();
  await stage.clock.advance(9_000);
  assert.ok(stage.kernel.present && stage.address.holds());

  const next = new VipTestHost();
  next.paused = true;
  next.kernel.expiresAt = next.clock.now() + 3_000;
  await next.address.removeAtBoot(true);
  await next.address.resumeLeading(new AbortController().signal);
  assert.ok(next.kernel.present && next.address.holds());
  await next.lead(4_000);
  assert.deepEqual([next.kernel.present, next.warnings], [true, []]);

  // After the pause, the next renewal restores the normal lifetime.
  next.paused = false;
  await next.lead(500);
  await next.clock.advance(2_100);
  assert.equal(next.kernel.present, false);
});

Deno.test("an agent that stops during a pause leaves the address with the long lease", async () => {
  const stage = new VipTestHost();
  await stage.taken();
  stage.paused = true;
  await stage.address.leave();
  assert.equal(stage.kernel.expiresAt - stage.clock.now(), 5 * vip.leaseMs);
});

Deno.test("removeAtBoot() names the fix for a missing permission or program", async () => {
  const forbidden = new VipTestHost();
  forbidden.kernel.permitted = false;
  await assert.rejects(forbidden.address.removeAtBoot(), /capabilities CAP_NET_ADMIN/);
  const bare = new VipTestHost();
  bare.kernel.missing.add("ip");
  await assert.rejects(bare.address.removeAtBoot(), /install the package iproute2/);
});

Deno.test("without arping the address is still taken, with one warning", async () => {
  const stage = new VipTestHost();
  stage.kernel.missing.add("arping");
  await stage.address.removeAtBoot();
  const seen = watch(stage.address.take(stage.claim({ vipReleased: false })));
  await stage.lead(2_000);
  assert.deepEqual([seen.state, stage.kernel.present], ["done", true]);
  assert.equal(stage.warnings.length, 1);
  assert.match(stage.warnings[0] ?? "", /install the package iputils-arping/);
  await stage.address.drop();
});

Deno.test("outside the host's networks, arping listens for a full second", async () => {
  const stage = new VipTestHost();
  stage.kernel.onLink = false;
  stage.kernel.slowMs = 300;
  stage.kernel.otherUntil = stage.clock.now() + 600;
  const seen = watch(stage.address.take(stage.claim({ vipReleased: false })));
  await stage.lead(1_600);
  assert.deepEqual([seen.state, stage.kernel.present], ["pending", false]);
  await stage.lead(1_000);
  assert.deepEqual([seen.state, stage.kernel.present], ["done", true]);
  await stage.address.drop();
});

Deno.test("a probe that never ran or was killed proves nothing, and the address is not taken", async () => {
  const missing = new VipTestHost();
  missing.kernel.missing.add("arping");
  const killed = new VipTestHost();
  killed.kernel.slowMs = Infinity;
  for (const stage of [missing, killed]) {
    stage.kernel.onLink = false;
    const seen = watch(stage.address.take(stage.claim({ vipReleased: false })));
    await stage.lead(9_000);
    assert.match(
      seen.state,
      /^Cannot take .*: the check for another holder failed: "arping/,
    );
    assert.equal(stage.kernel.count("replace"), 0);
  }
});

Deno.test("the removal waits briefly for a dead server's connections if the kernel cannot reset them", async () => {
  const cases = [
    { resets: true, connectedMs: 100, serverDied: true, staysMs: 0 },
    { resets: false, connectedMs: 0, serverDied: true, staysMs: 0 },
    { resets: false, connectedMs: 100, serverDied: true, staysMs: 100 },
    { resets: false, connectedMs: 60_000, serverDied: true, staysMs: 300 },
    { resets: false, connectedMs: 60_000, serverDied: false, staysMs: 0 },
  ];
  for (const { resets, connectedMs, serverDied, staysMs } of cases) {
    const stage = new VipTestHost();
    const { clock, kernel } = stage;
    await stage.taken();
    const begunAt = clock.now();
    Object.assign(kernel, { resets, connectedUntil: begunAt + connectedMs });
    const dropped = stage.address.drop({ serverDied });
    await settle();
    while (kernel.present) await clock.advance(10);
    await dropped;
    assert.equal(
      clock.now() - begunAt,
      staysMs,
      JSON.stringify({ resets, connectedMs, serverDied }),
    );
  }
});

Deno.test("a lease that replaces hooks is taken although a member has kept the address", async () => {
  const host = new VipTestHost(undefined, true);
  host.kernel.otherUntil = Infinity;
  const taken = host.address.take(host.claim({ vipReleased: false }));
  await host.lead(2_000);
  assert.ok(!host.kernel.present, "a lease on the other host could still expire");
  await host.lead(1_000);
  await taken;
  assert.ok(host.kernel.present && host.address.holds());
});
