import assert from "node:assert/strict";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import fc from "fast-check";
import type { ArchiveHold } from "../../../../backup/archive/purge_hold.ts";
import { fakeStatus } from "../../../../tests/fakes/status.ts";
import { followerWith } from "../../../../tests/fakes/mysql_server.ts";
import type { BinaryLog } from "../../../../mysql/plans/plan_purge.ts";
import type { Membership, NodeId } from "../../../../raft/model/types.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import type { Administration } from "../../../ports.ts";
import { BinlogPurger } from "./purger.ts";
import { fakeConfig, fakeStore, memberState } from "../../../../tests/fakes/context.ts";
import type { CallResult } from "../../../transport/rpc/calls.ts";
import type { State } from "../../../../raft/model/state.ts";

const uuid = "aaaaaaaa-0000-4000-8000-000000000001";
const intervalMs = 300_000;

/** Three members. This node is "a" and has one file per ten transactions. */
class World {
  readonly clock = new FakeClock();
  readonly logged: string[] = [];
  warning = "";
  stopped = "";
  role = "leader";
  enabled = true;
  retentionMs = 0;
  leftToMysql = false;
  hold: ArchiveHold | null = null;
  disk = { freeBytes: 500, totalBytes: 1_000 };
  files: readonly BinaryLog[] = filesFrom(1, 5);
  readonly executed: Record<string, number | null> = { b: 45, c: 45 };
  backup = "NONE";
  standbys: readonly { cluster: string; executed: string; seenAt: number }[] = [];
  membership: Membership | null = membershipOf("a", "b", "c");
  readonly rounds = new BinlogPurger({
    self: "a",
    reportFindings: (_, findings) =>
      void (this.warning = (findings as readonly Finding[])[0]?.message ?? ""),
    config: fakeConfig(() => ({
      raft: {
        purgeBinlog: this.enabled,
        purgeBinlogIntervalMs: intervalMs,
        purgeBinlogRetentionMs: this.retentionMs,
      },
    })),
    archiveHold: () => this.hold,
    date: () => this.clock.now(),
    clock: this.clock,
    peers: { call: (id) => Promise.resolve(this.#answer(id)) },
    administration: this.#administration(),
    log: { write: (_level, message) => this.logged.push(message) },
    state: () =>
      ({
        ...memberState(
          this.membership &&
            { ...this.membership, ...this.leftToMysql && { adoptedPrimary: "a" as NodeId } },
        ),
        role: this.role,
        leader: null,
      }) as State,
    facts: () => followerWith({ executed: `${uuid}:1-45`, replication: null }),
    store: fakeStore(() => ({ standbys: this.standbys })),
  });

  #answer(id: string): CallResult {
    const last = this.executed[id] ?? null;
    if (last === null) return { failed: { kind: "timeout", message: "no answer" } };
    const status = statusOf(id, { executed: `${uuid}:1-${last}`, backup: this.backup });
    return { ok: { ...status, mysql: { ...status.mysql, receiverRunning: id !== this.stopped } } };
  }

  #administration(): Administration {
    return {
      binaryLogs: () => Promise.resolve(this.files),
      binaryLogDisk: () => Promise.resolve(this.disk),
      purge: (to) => {
        this.files = this.files.slice(this.files.findIndex(({ name }) => name === to));
        return Promise.resolve();
      },
    } as Partial<Administration> as Administration;
  }

  get names(): readonly string[] {
    return this.files.map(({ name }) => name.slice(-1));
  }
}

function filesFrom(first: number, last: number): readonly BinaryLog[] {
  return Array.from({ length: last - first + 1 }, (_, index) => {
    const number = first + index;
    const previous = number === 1 ? "" : `${uuid}:1-${10 * (number - 1)}`;
    return { name: `binlog.00000${number}`, bytes: 10, previous };
  });
}

function membershipOf(...ids: readonly string[]): Membership {
  const members = ids.map((id) => ({ id, member: id, kind: "voter" }));
  return { cluster: "c", epoch: 1, members } as unknown as Membership;
}

Deno.test("unneeded files are purged one interval after they are found", async () => {
  const world = new World();
  world.rounds.start();
  await world.clock.advance(intervalMs);
  assert.deepEqual(world.names, ["1", "2", "3", "4", "5"]);
  await world.clock.advance(intervalMs);
  assert.deepEqual(world.names, ["4", "5"]);
  assert.match(world.logged.join(), /Removed 3 binary logs before binlog\.000004/);
  world.rounds.stop();
  assert.equal(world.clock.waiting, 0);
});

Deno.test("files that became needed again during the interval are kept", async () => {
  const world = new World();
  await world.rounds.round();
  // A member came back with older data.
  world.executed.b = 15;
  await world.rounds.round();
  assert.deepEqual(world.names, ["2", "3", "4", "5"]);
});

Deno.test("an unreachable member blocks the purge, with one warning", async () => {
  const world = new World();
  await world.rounds.round();
  world.executed.c = null;
  await world.rounds.round();
  await world.rounds.round();
  assert.deepEqual(world.names, ["1", "2", "3", "4", "5"]);
  assert.equal(world.rounds.blocker, "the position of c is unknown: no answer");
  assert.equal(world.logged.length, 1);
  world.executed.c = 45;
  // The interval starts again.
  await world.rounds.round();
  assert.deepEqual([world.names.length, world.rounds.blocker], [5, null]);
  await world.rounds.round();
  assert.deepEqual(world.names, ["4", "5"]);
});

Deno.test("nothing is purged during a rebuild or backup, or for an hour afterwards", async () => {
  const world = new World();
  world.backup = "BACKUPING";
  await world.rounds.round();
  world.backup = "NONE";
  await world.rounds.round();
  await world.rounds.round();
  assert.deepEqual(world.names.length, 5);
  assert.match(world.rounds.blocker ?? "", /recently rebuilt or backed up/);
  world.clock.freeze(3_600_000);
  await world.rounds.round();
  await world.rounds.round();
  assert.deepEqual(world.names, ["4", "5"]);
});

Deno.test("nothing is purged or logged if purging is off or the node is not a member", async () => {
  const changes: readonly ((world: World) => void)[] = [
    (world) => world.enabled = false,
    (world) =>
      Object.assign(world, { leftToMysql: true, disk: { freeBytes: 0, totalBytes: 1_000 } }),
    (world) => world.membership = null,
    (world) => world.membership = membershipOf("b", "c"),
  ];
  for (const change of changes) {
    const world = new World();
    change(world);
    await world.rounds.round();
    await world.rounds.round();
    assert.deepEqual([world.names.length, world.rounds.blocker], [5, null]);
  }
});

const dayMs = 86_400_000;

async function twoRounds(world: World): Promise<readonly string[]> {
  await world.rounds.round();
  await world.rounds.round();
  return world.names;
}

Deno.test("files stay for the retention, counted from their last write", async () => {
  const world = new World();
  world.retentionMs = 3 * dayMs;
  world.files = world.files.map((file, index) => ({
    ...file,
    writtenAt: world.clock.now() - (3.5 - index) * dayMs,
  }));
  assert.deepEqual(await twoRounds(world), ["2", "3", "4", "5"]);
  assert.deepEqual([world.rounds.blocker, world.rounds.notes], [null, []]);
  world.clock.freeze(dayMs);
  assert.deepEqual(await twoRounds(world), ["3", "4", "5"]);
});

Deno.test("a file without a readable time is dated from when the agent first saw it closed", async () => {
  const world = new World();
  world.retentionMs = dayMs;
  assert.equal((await twoRounds(world)).length, 5);
  world.clock.freeze(dayMs);
  assert.deepEqual(await twoRounds(world), ["4", "5"]);
});

Deno.test("low disk space purges as few files as possible, and none that a member needs", async () => {
  const world = new World();
  world.retentionMs = dayMs;
  world.disk = { freeBytes: 95, totalBytes: 1_000 };
  assert.deepEqual(await twoRounds(world), ["2", "3", "4", "5"]);
  assert.match(world.rounds.notes.join(), /purged before raft.purge-binlog-retention/);
  assert.match(world.logged.join(), /1 file too early/);
  world.disk = { freeBytes: 0, totalBytes: 1_000 };
  world.executed.b = 25;
  assert.deepEqual(await twoRounds(world), ["3", "4", "5"]);
});

function statusOf(id: string, said: { readonly executed: string; readonly backup: string }) {
  const status = fakeStatus(id, { executed: said.executed });
  return { ...status, backup: { ...status.backup, state: said.backup } };
}

Deno.test("the warning is cleared when the unreachable member is back or removed", async () => {
  const returns: readonly ((world: World) => void)[] = [
    (world) => world.executed.c = 45,
    (world) => world.membership = membershipOf("a", "b"),
  ];
  for (const comesBack of returns) {
    const world = new World();
    world.executed.c = null;
    await world.rounds.round();
    world.rounds.start();
    await world.clock.advance(6_000);
    assert.match(world.rounds.blocker ?? "", /the position of c is unknown/);
    comesBack(world);
    await world.clock.advance(6_000);
    assert.deepEqual([world.rounds.blocker, world.names.length], [null, 5]);
    world.rounds.stop();
    assert.equal(world.clock.waiting, 0);
  }
});

Deno.test("unarchived files stay, up to the limit and while the disk has space", async () => {
  const after = async (change: Partial<World>) => {
    const world = Object.assign(new World(), { hold: { covered: "", bytesMax: Infinity } }, change);
    await world.rounds.round();
    await world.rounds.round();
    return { files: world.names.join(""), warned: /were not archived/.test(world.logged.join()) };
  };
  assert.deepEqual(await after({}), { files: "12345", warned: false });
  const partly = { covered: `${uuid}:1-25`, bytesMax: Infinity };
  assert.deepEqual(await after({ hold: partly }), { files: "345", warned: false });
  assert.deepEqual(await after({ hold: { covered: "", bytesMax: 0 } }), {
    files: "45",
    warned: true,
  });
  assert.equal((await after({ disk: { freeBytes: 0, totalBytes: 1_000 } })).warned, true);
});

Deno.test("files stay for a standby, unless it is gone or the disk is short of space", async () => {
  const standby = { cluster: "s", executed: `${uuid}:1-15`, seenAt: 0 };
  const after = async (change: Partial<World>) => {
    const node = Object.assign(new World(), { standbys: [standby] }, change);
    await node.rounds.round();
    await node.rounds.round();
    return [node.names.join(""), /although a standby/.test(node.logged.join())];
  };
  assert.deepEqual(await after({}), ["2345", false]);
  assert.deepEqual(await after({ standbys: [{ ...standby, seenAt: -8 * 86_400_000 }] }), [
    "45",
    false,
  ]);
  assert.deepEqual(await after({ disk: { freeBytes: 0, totalBytes: 1_000 } }), ["45", true]);
});

Deno.test("a short absence causes no forecast, unless little time is left", async () => {
  const world = new World();
  const gigabyte = 2 ** 30;
  world.files = world.files.map((file, index) => ({
    ...file,
    bytes: gigabyte,
    writtenAt: world.clock.now() - (4 - index) * 3_600_000,
  }));
  const warningWithout = async (member: string, free: number) => {
    world.stopped = member;
    world.disk = { freeBytes: free * gigabyte, totalBytes: 1_000 * gigabyte };
    await world.rounds.round();
    return world.warning;
  };
  assert.equal(await warningWithout("b", 20), "");
  assert.equal(await warningWithout("c", 20), "");
  assert.match(await warningWithout("c", 20), /can be kept for c/);
  assert.match(await warningWithout("b", 1), /no longer kept for b/);
});

Deno.test("an absent member is given up only when the disk is about to fill", async () => {
  const world = new World();
  const gigabyte = 2 ** 30;
  const withFree = (free: number) => {
    world.disk = { freeBytes: free * gigabyte, totalBytes: 1_000 * gigabyte };
    return twoRounds(world).then((names) => names.join(""));
  };
  world.files = world.files.map((file, index) => ({
    ...file,
    bytes: gigabyte,
    writtenAt: world.clock.now() - (4 - index) * 3_600_000,
  }));
  world.executed.c = null;
  assert.deepEqual([await withFree(500), world.warning], ["12345", ""]);
  assert.equal(await withFree(52.5), "12345");
  assert.match(world.warning, /kept for c for about 48 h more/);
  world.role = "follower";
  assert.equal(await withFree(3.5), "12345", "no leader is known");
  world.role = "leader";
  assert.equal(await withFree(3.5), "2345");
  assert.match(world.warning, /no longer kept for c/);
  world.executed.b = 25;
  assert.equal(await withFree(0), "345", "a member that replicates is not given up");
  Object.assign(world, { executed: { b: 45, c: 5 }, stopped: "c" });
  assert.equal(await withFree(0), "45", "it has returned, and cannot replicate");
  assert.match(world.warning, /no longer kept for c/);
  world.stopped = "";
  world.executed.c = 45;
  await world.rounds.pollAgain();
  assert.equal(world.warning, "");
});

Deno.test("a purge passes files whose Previous_gtids were not read", async () => {
  const world = new World();
  world.hold = { covered: `${uuid}:1-45`, bytesMax: Infinity };
  world.files = world.files.map((file, index) => index === 2 ? { ...file, previous: null } : file);
  assert.deepEqual(await twoRounds(world), ["4", "5"]);
});

Deno.test("a file that a member may need goes only if it is absent, the disk is short and there is a leader", async () => {
  const position = fc.option(fc.integer({ min: 1, max: 45 }), { freq: 3 });
  const round = fc.record({
    executed: fc.record({ b: position, c: position }),
    stopped: fc.constantFrom("", "b", "c"),
    role: fc.constantFrom("leader", "leader", "follower", "candidate"),
    backup: fc.constantFrom("NONE", "NONE", "BACKUPING"),
    disk: fc.record({ freeBytes: fc.nat(150), totalBytes: fc.constant(1_000) }),
  });
  let givenUp = 0;
  await fc.assert(
    fc.asyncProperty(fc.array(round, { minLength: 4 }), async (rounds) => {
      const world = new World();
      for (const now of rounds) {
        const before = Object.assign(world, now).files.length;
        await world.rounds.round();
        const removed = before - world.files.length;
        assert.ok(world.files.length >= 2);
        for (const [id, executed] of Object.entries(now.executed)) {
          if (removed === 0 || (executed ?? 0) >= 10 * (5 - world.files.length)) continue;
          givenUp++;
          assert.ok(executed === null || id === now.stopped, "the member replicates");
          assert.equal(now.role, "leader");
          assert.ok(now.disk.freeBytes + 10 * (removed - 1) < 100, "fewer files were enough");
          assert.match(world.warning, /may need a rebuild/);
        }
      }
    }),
    { numRuns: 300 },
  );
  assert.ok(givenUp > 0);
});

/** Writes a file of 64 MB every 15 s to a disk of 3 GB. Returns the warnings until it is full. */
async function fillQuickly(world: World): Promise<string> {
  const bytes = 2 ** 26;
  const totalBytes = 3 * 2 ** 30;
  const warnings = new Set<string>();
  world.files = [];
  world.rounds.start();
  for (let number = 1; number <= 100 && world.disk.freeBytes > 0; number++) {
    const file = { name: `binlog.${number}`, bytes, previous: "", writtenAt: world.clock.now() };
    world.files = [...world.files, file];
    world.disk = { totalBytes, freeBytes: 2 ** 30 - world.files.length * bytes };
    await world.clock.advance(15_000);
    warnings.add(world.warning);
  }
  world.rounds.stop();
  return [...warnings].join();
}

Deno.test("a disk that would fill within one interval is freed in time", async () => {
  const world = new World();
  world.executed.c = null;
  assert.match(await fillQuickly(world), /can be kept for c.*no longer kept/);
  assert.ok(world.disk.freeBytes > 0);
});

Deno.test("where purging is off, a filling disk is reported and nothing is removed", async () => {
  const world = Object.assign(new World(), { leftToMysql: true });
  assert.match(await fillQuickly(world), /in about 1 min.*xenon does not purge/);
  assert.equal(world.files.length, 16);
});

Deno.test("a file with a time in the future expires with the next one", async () => {
  const world = new World();
  world.retentionMs = intervalMs;
  const ages = [1, -1_000, 1, 0, 0];
  world.files = world.files.map((file, index) => ({
    ...file,
    writtenAt: world.clock.now() - ages[index]! * intervalMs,
  }));
  await world.rounds.round();
  await world.rounds.round();
  assert.deepEqual(world.names, ["4", "5"]);
});
