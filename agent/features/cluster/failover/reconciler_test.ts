/** How the reconciler treats blocked commits and changed settings. */
import assert from "node:assert/strict";
import { followerWith } from "../../../../tests/fakes/mysql_server.ts";
import { FakeClock, settle } from "../../../../tests/fakes/clock.ts";
import { dependsOnReconnecting, Reconciler, type ReconcilerOptions } from "./reconciler.ts";
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import { purposeUuid } from "../../../../mysql/sql/empty_transaction.ts";
import { fakeStore, memberState } from "../../../../tests/fakes/context.ts";
import { UNSEEN_SERVER } from "../../../../raft/model/server_view.ts";

const lookMs = 200;
const members = ["a", "b", "c"].map((id) => ({ id, kind: "voter" }));

/**
 * The leader of three nodes, with blocked commits. No-op commits wait until they are acknowledged.
 */
class Stage {
  readonly clock = new FakeClock();
  readonly lines: string[] = [];
  readonly rooms: number[] = [];
  clients = 0;
  waitForCount = 1;
  waiting = 0;
  blocked = true;
  exhausted = false;
  corrected = "";
  stage = "leading";
  transfer: { readonly candidate: string } | null = null;
  readonly requests: unknown[] = [];
  findings: readonly { readonly name: string }[] = [];
  readonly reconciler = new Reconciler({
    clock: this.clock,
    reportFindings: (_: string, findings: unknown) => this.findings = findings as Stage["findings"],
    database: {
      eventWarning: "1 scheduled event is disabled",
      commitNoop: () => {
        this.waiting++;
        return Promise.reject(new Error("Cannot release commits: no answer"));
      },
      raiseConnectionLimit: (more: number) => {
        if (!this.exhausted) return Promise.resolve(null);
        this.rooms.push(more);
        return Promise.resolve(151 + more);
      },
      reconcilePrimary: ({ staysReadOnly }: { readonly staysReadOnly?: boolean }) => {
        this.requests.push(staysReadOnly);
        return Promise.resolve({ settled: true, reason: null, corrected: this.corrected });
      },
    },
    log: { write: (_: string, message: string) => void this.lines.push(message) },
    recordEvent: () => {},
    throttle: { adjust: () => null },
    applier: { observe: () => Promise.resolve(false) },
    interpreter: { busy: false, following: null },
    state: () => ({
      role: "leader",
      stage: this.stage,
      change: null,
      replies: {},
      transfer: this.transfer,
      durable: { membership: { cluster: "c", epoch: 1, members }, term: 1 },
    }),
    store: fakeStore(),
  } as unknown as ReconcilerOptions);

  async pass(seconds: number): Promise<void> {
    for (let look = 0; look < seconds * 1_000 / lookMs; look++) {
      await this.clock.advance(lookMs);
      const base = followerWith({ replication: null });
      const source = purposeUuid(base.serverUuid);
      const owned = this.waiting === 0 ? "" : `${source}:1-${this.waiting}`;
      const { clients, waitForCount } = this;
      const semiSyncSource = { ...base.semiSyncSource, clients, waitForCount, waitSessions: 1 };
      const view = { health: this.blocked ? "blocked" : "alive", superWritable: true };
      const facts = { ...base, owned, semiSyncSource };
      this.reconciler.observe(view as Parameters<Reconciler["observe"]>[0], facts);
      await settle();
    }
  }
}

Deno.test("a blocked primary sends at most two unacknowledged no-op commits", async () => {
  const stage = new Stage();
  stage.clients = 1;
  await stage.pass(300);
  assert.equal(stage.waiting, 2);
  assert.equal(stage.lines.filter((line) => line.includes("no-op commit")).length, 2);
  stage.waiting = 0;
  await stage.pass(2);
  assert.equal(stage.waiting, 1);
});

Deno.test("a term marker that waits for a second connected replica triggers a no-op commit", async () => {
  const nudges = async (how: Partial<Stage>) => {
    const opening = { stage: "promoting", blocked: false, waitForCount: 2, clients: 2 };
    const stage = Object.assign(new Stage(), opening, how);
    await stage.pass(lookMs / 1_000);
    return stage.waiting;
  };
  assert.equal(await nudges({}), 1);
  assert.equal(await nudges({ clients: 1 }), 0, "the second one is not there yet");
  assert.equal(await nudges({ waitForCount: 1 }), 0, "the first one is heard at once");
  assert.equal(await nudges({ stage: "leading" }), 0, "some commit of a busy leader always waits");
});

Deno.test("a blocked primary raises max_connections once if clients use all connections", async () => {
  const stage = new Stage();
  await stage.pass(10);
  assert.deepEqual(stage.rooms, []);
  stage.exhausted = true;
  await stage.pass(300);
  assert.deepEqual(stage.rooms, [3]);
  assert.equal(stage.lines.filter((line) => line.includes("max_connections is 154")).length, 1);
  for (let times = 0; times < 20; times++) {
    stage.blocked = false;
    await stage.pass(1);
    stage.blocked = true;
    await stage.pass(4);
  }
  assert.equal(stage.rooms.length, 8);
});

Deno.test("a primary with enough replicas does not raise max_connections", async () => {
  const stage = new Stage();
  stage.exhausted = true;
  stage.clients = 1;
  await stage.pass(10);
  stage.blocked = false;
  stage.clients = 0;
  await stage.pass(10);
  assert.deepEqual(stage.rooms, []);
});

Deno.test("a repair is logged once, and again if the setting is changed again", async () => {
  const stage = new Stage();
  stage.blocked = false;
  for (const [corrected, said] of [["", 0], ["x", 1], ["x", 1], ["", 1], ["x", 2]] as const) {
    stage.corrected = corrected;
    await stage.pass(1);
    assert.equal(stage.lines.length, said);
  }
});

Deno.test("an interim leader maintains the accounts, but a promoting leader does not yet", async () => {
  const stage = new Stage();
  stage.blocked = false;
  for (
    const [name, requests] of [["promoting", []], ["interim", [true]], ["leading", [
      false,
    ]]] as const
  ) {
    stage.stage = name;
    stage.requests.length = 0;
    await stage.pass(lookMs / 1_000);
    assert.deepEqual(stage.requests, requests, name);
  }
});

Deno.test("a voter does not reconnect to an unreachable primary while its term is being written", async () => {
  const replication = { ...followerWith({}).replication!, receiver: "stopped" } as const;
  const following = { source: { host: replication.sourceHost, port: replication.sourcePort } };
  const server = { ...UNSEEN_SERVER, superWritable: false };
  const state = { ...memberState({ members: [] }), role: "follower", leaderHeardAt: null, server };
  const sources: unknown[] = [];
  let voting = false;
  const reconciler = new Reconciler({
    clock: new FakeClock(),
    protocol: { heartbeatMs: 200 },
    takesConnections: () => Promise.resolve(false),
    database: {
      prepareTls: () => Promise.resolve(),
      follow: ({ source }: { readonly source: unknown }) => {
        sources.push(source);
        return Promise.resolve({ settled: false, reason: null });
      },
    },
    log: { write: () => {} },
    reportFindings: () => {},
    throttle: { adjust: () => null },
    applier: { observe: () => Promise.resolve(false) },
    // The effect that stops the receiver reaches the interpreter only after the write.
    interpreter: { busy: false, following },
    state: () => ({ ...state, following: voting ? null : following }),
  } as unknown as ReconcilerOptions);
  for (voting of [false, false, true]) {
    reconciler.observe(server, followerWith({ replication }));
    await settle();
  }
  assert.deepEqual(sources, [following.source, null, null]);
});

Deno.test("a plugin without its library is installed every 30 s, and after a restart", async () => {
  const clock = new FakeClock();
  const cause = new DatabaseError("", { kind: "sql", code: "ER_CANT_OPEN_LIBRARY", errno: 1126 });
  const attempts: number[] = [];
  const lines: string[] = [];
  const startedAt = clock.now();
  const reconciler = new Reconciler({
    clock,
    protocol: { heartbeatMs: 200 },
    database: {
      prepare: () => {
        attempts.push((clock.now() - startedAt) / 1_000);
        return Promise.reject(new Error("Cannot install the plugin", { cause }));
      },
    },
    log: { write: (_: string, message: string) => void lines.push(message) },
    reportFindings: () => {},
    throttle: { adjust: () => null },
    interpreter: { busy: false, following: null },
    state: () => ({ ...memberState({ members: [] }), role: "follower", following: null }),
  } as unknown as ReconcilerOptions);
  for (let second = 0; second < 50; second++) {
    const incarnation = { process: second < 40 ? "first" : "second" };
    const view = { ...UNSEEN_SERVER, superWritable: false, incarnation };
    reconciler.observe(
      view as Parameters<Reconciler["observe"]>[0],
      followerWith({ replication: null }),
    );
    await settle();
    await clock.advance(1_000);
  }
  assert.deepEqual(attempts, [0, 30, 40]);
  assert.deepEqual(lines, ["Cannot reconcile MySQL yet: Cannot install the plugin"]);
});

Deno.test("disabled events are a health warning only on a writable primary", async () => {
  const stage = new Stage();
  await stage.pass(1);
  assert.deepEqual(stage.findings.map(({ name }) => name), ["events_disabled"]);
  stage.stage = "interim";
  await stage.pass(1);
  assert.deepEqual(stage.findings, []);
});

Deno.test("beside a held or rebooted replica, account changes wait until another has caught up", () => {
  const connected = { acknowledges: true, caughtUp: false };
  assert.equal(dependsOnReconnecting([connected], 1), false);
  for (const ineligibleName of ["transactions_uncertain", "applier_failed", "replica_delayed"]) {
    const unstable = { ...connected, ineligibleName };
    assert.equal(dependsOnReconnecting([unstable], 1), true);
    assert.equal(dependsOnReconnecting([unstable, connected], 1), true);
    assert.equal(dependsOnReconnecting([unstable, { ...connected, caughtUp: true }], 1), false);
  }
});
