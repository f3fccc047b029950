/** Fences, promotions and demotions, with the virtual IP and the hook commands. */
import assert from "node:assert/strict";
import type { Drain, FenceResult, PromoteRequest } from "../../../../mysql/database_types.ts";
import { wait } from "../../../../lib/clock.ts";
import { Traffic } from "../../routing/clients/traffic.ts";
import type { Promotion } from "../../../../raft/model/effect.ts";
import type { Event } from "../../../../raft/model/event.ts";
import { EMPTY_POSITION, freshDurable } from "../../../../raft/model/types.ts";
import { FakeClock, settle } from "../../../../tests/fakes/clock.ts";
import { Interpreter, type InterpreterOptions } from "./interpreter.ts";
import { Vetoed } from "./check_commands.ts";
import { type Claim, kernelLateMsMax, type VipRelease } from "../../routing/vip/vip.ts";
import { fakeConfig, noJobs } from "../../../../tests/fakes/context.ts";

const identity = { pid: 7, startTime: "1", bootId: "b", incarnation: "b/7/1" };
const leaseMs = 1_000;
const slow = { kind: "pending", stage: "started", reason: "it has not responded" } as const;

const promotion: Promotion = {
  term: 1,
  cluster: "c",
  k: 1,
  position: EMPTY_POSITION,
  incarnation: { boot: "b", process: "7/1" },
  oldLeaderUnreachableMs: null,
  vipReleased: true,
  sincePauseMs: null,
};

/** A node whose server is fenced at once, or cannot be fenced by SQL. */
class Stage {
  readonly clock = new FakeClock();
  readonly posted: Event[] = [];
  readonly done: string[] = [];
  /** How clients of the virtual IP are treated. */
  readonly clients: string[] = [];
  readonly partings: (VipRelease | undefined)[] = [];
  readonly said: string[] = [];
  /** Why the node is temporarily ineligible. */
  readonly ineligible: unknown[] = [];
  /** Number of times the virtual IP was taken. */
  taken = 0;
  removable = true;
  semiSyncOff = { sent: Promise.resolve(), done: Promise.resolve() };
  fenced: FenceResult = { kind: "closed" };
  frozen = false;
  promoting = (request: PromoteRequest) => Promise.resolve(request.beforeWrites?.());
  alive = true;
  /** The result of a demotion, and whether the server is writable afterwards. */
  closing: () => Promise<string> = () => Promise.resolve("");
  open = true;
  /** Called at each poll. */
  looked: () => void = () => {};
  /** The number and the result of searches for the mysqld process. */
  identified = 0;
  identifying: () => Promise<null> = () => Promise.reject(new Error("systemctl does not answer"));
  identity: typeof identity | null = identity;
  /** The result of leader-check-command. */
  allowed: () => Promise<void> = () => Promise.resolve();
  /** Runs for each command: "start" or "stop". */
  command: (name: string) => Promise<void> = () => Promise.resolve();
  readonly interpreter = new Interpreter({
    protocol: {
      id: "a",
      electionMs: 1_000,
      source: { host: "a", port: 3306 },
      positions: { subtract: (position: string) => position },
    },
    clock: this.clock,
    config: fakeConfig(),
    errants: { demandSeen: () => {}, promoting: async () => {}, promoted: async () => {} },
    store: {
      current: { durable: { membership: null }, memory: { errant: "" } },
      saveDurable: () => Promise.reject(new Error("The disk is full")),
    },
    database: {
      fence: async (ms: number) => {
        this.done.push("fence");
        if (this.fenced.kind === "pending") await wait(this.clock, ms);
        return this.fenced;
      },
      promote: (request: PromoteRequest) => this.promoting(request),
      demote: (_ms: number, _scope: unknown, drain: Drain) =>
        drain.holdConnections().then(() => this.closing()),
      disableSemiSync: () => {
        this.done.push("release");
        return this.semiSyncOff;
      },
      poll: () => {
        this.looked();
        const facts = { readOnly: !this.open, superReadOnly: !this.open };
        const semiSyncSource = { enabled: this.open };
        return Promise.resolve({ kind: "seen", facts: { ...facts, semiSyncSource } });
      },
    },
    server: {
      identify: () => {
        this.identified++;
        return this.identifying();
      },
      checkProcess: () => this.alive ? "running" : "dead",
      readUse: () => ({ cpuMs: 0, diskBytes: 0 }),
      kill: () => {
        this.done.push("kill");
        this.alive = false;
      },
    },
    watch: this.#watch(),
    checks: { beforePromotion: () => this.allowed() },
    hooks: { leaderStart: () => this.command("start"), leaderStop: () => this.command("stop") },
    vip: {
      address: "192.0.2.9",
      leaseMs,
      holds: () => true,
      rejectClients: () => void this.clients.push("refused"),
      hold: () => Promise.resolve(void this.clients.push("held")),
      flush: () => Promise.resolve(void this.clients.push("flushed")),
      admitClients: () => void this.clients.push("admitted"),
      cleared: () => Promise.resolve(),
      prepareWake: () => {},
      wakeClients: () => Promise.resolve(),
      announced: () => Promise.resolve(0),
      take: async ({ opened }: Claim) => {
        this.taken++;
        await opened;
      },
      drop: (release?: VipRelease) => {
        this.done.push("drop");
        this.partings.push(release);
        return this.removable ? Promise.resolve() : Promise.reject(new Error("it cannot"));
      },
    },
    log: { write: (_level: string, message: string) => void this.said.push(message) },
    traffic: new Traffic(this.clock),
    jobs: () => noJobs,
    post: (event: Event) => void this.posted.push(event),
  } as unknown as InterpreterOptions);

  #watch() {
    const current = () => this.identity;
    const frozen = () => this.frozen;
    return {
      get frozen() {
        return frozen();
      },
      get identity() {
        return current();
      },
      changed: () => {},
      pollNow: () => void this.done.push("poll"),
      ineligibleFor: (_ms: number, reason: unknown) => void this.ineligible.push(reason),
    };
  }

  get kinds(): readonly string[] {
    return this.posted.map(({ kind }) => kind);
  }

  /** Records the start and end of each hook command. The stop command is slow. */
  slowStop(ms: number): readonly string[] {
    const ran: string[] = [];
    this.command = async (name) => {
      ran.push(`${name} begins`);
      if (name === "stop") {
        await new Promise<void>((resolve) => void this.clock.after(ms, resolve));
      }
      ran.push(`${name} ends`);
    };
    return ran;
  }

  async lead(): Promise<void> {
    this.interpreter.interpret({ kind: "promote", op: 1, promotion });
    await settle();
    assert.deepEqual(this.kinds, ["promoted"]);
    assert.equal(this.done.pop(), "poll", "the status need not wait for the next one");
    this.posted.length = 0;
  }
}

Deno.test("an interim leader does not take the virtual IP, and waits until it is free", async () => {
  const stage = new Stage();
  const ran = stage.slowStop(0);
  stage.interpreter.interpret({
    kind: "promote",
    op: 1,
    promotion: {
      ...promotion,
      oldLeaderUnreachableMs: 400,
      vipReleased: false,
      staysReadOnly: true,
    },
  });
  await stage.clock.advance(leaseMs + kernelLateMsMax - 400 - 1);
  assert.deepEqual(stage.kinds, []);
  await stage.clock.advance(1);
  assert.deepEqual(stage.kinds, ["promoted"]);
  assert.deepEqual([stage.taken, ran], [0, []]);
});

Deno.test("a fenced interim leader stops waiting for the virtual IP", async () => {
  const stage = new Stage();
  const closed = { ...promotion, vipReleased: false, staysReadOnly: true } as const;
  stage.interpreter.interpret({ kind: "promote", op: 1, promotion: closed });
  await settle();
  stage.interpreter.interpret({ kind: "fence", op: 2, reason: { name: "quorum_silent", ms: 1 } });
  await settle();
  assert.deepEqual(stage.kinds, ["opFailed", "vipReleased", "fenced"]);
  assert.deepEqual([stage.interpreter.busy, stage.ineligible], [false, []]);
});

Deno.test("an interim leader runs no hook when its demotion is aborted", async () => {
  const stage = new Stage();
  // Every agent fences at startup.
  stage.interpreter.interpret({
    kind: "fence",
    op: 1,
    reason: { name: "agent_started", witness: false },
  });
  await settle();
  const ran = stage.slowStop(0);
  stage.open = false;
  stage.interpreter.interpret({
    kind: "promote",
    op: 2,
    promotion: { ...promotion, staysReadOnly: true },
  });
  await settle();
  let looks = 0;
  stage.closing = () => Promise.reject(new Error("a statement runs"));
  stage.looked = () => void looks++;
  for (const op of [3, 4]) {
    stage.interpreter.interpret({ kind: "demote", op });
    await stage.clock.advance(5_000);
  }
  assert.deepEqual([ran, looks], [[], 0]);
});

Deno.test("a fence reports the release of the virtual IP immediately", async () => {
  const stage = new Stage();
  await stage.lead();
  stage.interpreter.interpret({ kind: "fence", op: 2, reason: { name: "agent_stopping" } });
  await settle();
  assert.deepEqual(stage.kinds, ["vipReleased", "fenced"]);
  assert.deepEqual(stage.done, ["fence", "drop"]);
  assert.deepEqual(stage.partings, [{ serverDied: false }]);
});

Deno.test("a dead server's virtual IP is removed at once, while the fence waits for its sockets", async () => {
  const stage = new Stage();
  await stage.lead();
  const search = Promise.withResolvers<null>();
  Object.assign(stage, { alive: false, identity: null, identifying: () => search.promise });
  const why = { name: "server_unavailable", health: "dead" } as const;
  stage.interpreter.interpret({ kind: "fence", op: 2, reason: why });
  await settle();
  assert.deepEqual([stage.kinds, stage.partings], [["vipReleased"], [{ serverDied: true }]]);
  search.resolve(null);
  await settle();
  assert.deepEqual(stage.kinds, ["vipReleased", "fenced"]);
});

Deno.test("a virtual IP that cannot be removed is released only when its lease expires", async () => {
  const stage = new Stage();
  await stage.lead();
  stage.removable = false;
  stage.interpreter.interpret({ kind: "fence", op: 2, reason: { name: "agent_stopping" } });
  await stage.clock.advance(leaseMs + kernelLateMsMax - 1);
  assert.deepEqual(stage.kinds, []);
  await stage.clock.advance(1);
  assert.deepEqual(stage.kinds, ["vipReleased", "fenced"]);
});

Deno.test("a starting agent gives waiting commits a second to be acknowledged", async () => {
  const stage = new Stage();
  stage.fenced = { kind: "unsafe", reason: "commits wait" };
  const why = { name: "agent_started", witness: false } as const;
  stage.interpreter.interpret({ kind: "fence", op: 1, reason: why });
  await settle();
  await stage.clock.advance(900);
  assert.ok(stage.alive);
  await stage.clock.advance(400);
  assert.ok(!stage.alive);
});

Deno.test("a candidate that never became writable is waited for, and the status says so", async () => {
  const stage = Object.assign(new Stage(), { frozen: true });
  stage.promoting = () => Promise.reject(new Error("Cannot stop the applier"));
  await assert.rejects(stage.lead(), { actual: ["opFailed"] });
  stage.fenced = slow;
  stage.interpreter.interpret({ kind: "fence", op: 2, reason: { name: "agent_stopping" } });
  await settle();
  await stage.clock.advance(120_000);
  assert.equal(stage.interpreter.fencer.note, "fencing has taken 2 min: it has not responded");
  stage.fenced = { kind: "closed" };
  await stage.clock.advance(1_000);
  assert.deepEqual([stage.alive, stage.kinds.at(-1)], [true, "fenced"]);
});

Deno.test("a failing agent fences the server that it promoted", async () => {
  const stage = new Stage();
  await stage.interpreter.abandon("its record cannot be written");
  assert.deepEqual(stage.done, [], "it never led");
  await stage.lead();
  Object.assign(stage, { fenced: slow, frozen: true });
  const ended = stage.interpreter.abandon("its record cannot be written");
  await stage.clock.advance(1_000);
  await ended;
  assert.deepEqual([...stage.done].sort(), ["drop", "fence", "kill"]);
});

Deno.test("a demotion is reported while the statement that disables semi-sync runs", async () => {
  const stage = new Stage();
  const sent = Promise.withResolvers<void>();
  const done = Promise.withResolvers<void>();
  stage.semiSyncOff = { sent: sent.promise, done: done.promise };
  await stage.lead();
  stage.interpreter.interpret({ kind: "demote", op: 2 });
  await settle();
  assert.deepEqual([stage.kinds, stage.done], [[], ["drop", "release"]]);
  sent.resolve();
  await settle();
  assert.deepEqual(stage.kinds, ["demoted"]);
  assert.deepEqual(stage.clients, ["held", "flushed"]);
  done.resolve();
  await settle();
  assert.deepEqual(stage.done, ["drop", "release", "poll"]);
});

Deno.test("a demotion succeeds, and reports a virtual IP that cannot be removed", async () => {
  const stage = new Stage();
  await stage.lead();
  stage.removable = false;
  stage.interpreter.interpret({ kind: "demote", op: 2 });
  await settle();
  assert.partialDeepStrictEqual(stage.posted.at(-1), { kind: "demoted", vipReleased: false });
});

Deno.test("the stop command runs after the sessions are closed, and not if a demotion fails", async () => {
  const stage = new Stage();
  await stage.lead();
  const ran = stage.slowStop(500);
  stage.closing = () => Promise.reject(new Error("it is writable again"));
  stage.interpreter.interpret({ kind: "demote", op: 2 });
  await settle();
  assert.deepEqual([stage.kinds, ran, stage.clients], [["opFailed"], [], ["held", "admitted"]]);
  stage.closing = () => Promise.resolve("");
  stage.interpreter.interpret({ kind: "demote", op: 3 });
  await settle();
  assert.deepEqual([stage.kinds, ran], [["opFailed", "demoted"], ["stop begins"]]);
});

Deno.test("the next leadership's start command waits for a slow stop command", async () => {
  const stage = new Stage();
  await stage.lead();
  const ran = stage.slowStop(3_000);
  stage.interpreter.interpret({ kind: "fence", op: 2, reason: { name: "quorum_silent", ms: 1 } });
  await settle();
  stage.posted.length = 0;
  const again = stage.lead();
  await assert.rejects(again, { actual: [] }, "it is not promoted yet");
  assert.deepEqual(ran, ["stop begins"]);
  await stage.clock.advance(3_000);
  assert.deepEqual(ran, ["stop begins", "stop ends", "start begins", "start ends"]);
  assert.deepEqual(stage.kinds, ["promoted"]);
});

Deno.test("a failing check command aborts the promotion and makes the node ineligible", async () => {
  const stage = new Stage();
  const reason = { name: "leading_vetoed", cause: "not here (exit code 1)" } as const;
  stage.allowed = () => Promise.reject(new Vetoed(reason));
  await assert.rejects(stage.lead(), { actual: ["opFailed"] });
  assert.deepEqual(stage.kinds, ["opFailed"]);
  assert.deepEqual(stage.ineligible, [reason]);
});

Deno.test("a retried fence pauses, and does not repeat a successful stop command", async () => {
  const stage = new Stage();
  stage.identity = null;
  let stops = 0;
  stage.command = () => {
    stops++;
    return stops === 1 ? Promise.reject(new Error("busy")) : Promise.resolve();
  };
  const boot = 1_000;
  for (let op = 1; op <= 4; op++) {
    stage.interpreter.interpret({
      kind: "fence",
      op,
      reason: { name: "agent_started", witness: false },
    });
    await settle();
    assert.equal(stage.identified, op);
    assert.ok(!stage.kinds.includes("opFailed"), "not before the pause");
    await stage.clock.advance(boot);
    assert.ok(stage.kinds.includes("opFailed"));
    stage.posted.length = 0;
  }
  assert.equal(stops, 2, "the failed one is repeated, the other is not");
});

Deno.test("a background write is not waited for, and the next effect throws its failure", async () => {
  const { interpreter } = new Stage();
  const effect = { kind: "persist", durable: freshDurable("m"), background: true } as const;
  assert.equal(interpreter.interpret(effect), undefined);
  await settle();
  assert.throws(() => interpreter.interpret({ kind: "log", message: "next" }), /disk is full/);
});
