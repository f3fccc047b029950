import assert from "node:assert/strict";
import { wait } from "../../../../lib/clock.ts";
import { FakeClock, settle } from "../../../../tests/fakes/clock.ts";
import type { Administration, Database, Server } from "../../../ports.ts";
import type { CallResult, Peers } from "../../../transport/rpc/calls.ts";
import {
  type Leadership,
  ServerCommands,
  type ServerCommandsOptions,
  type WatchedServer,
} from "./server_commands.ts";
import { switchMethods } from "./switches.ts";
import { Fencer } from "../failover/fencer.ts";
import { UnitStop } from "./unit_stop.ts";
import { Store } from "../../../state/store.ts";
import { accessOf } from "../../../schemas/methods.ts";
import { RpcError } from "../../../schemas/rpc.ts";
import { fakeConfig, noJobs } from "../../../../tests/fakes/context.ts";

/** What a caller has received. The last sentence of a start or shutdown is its result or error. */
interface Received {
  state: "running" | "done" | "failed";
  readonly sentences: string[];
}

const identity = { pid: 7, startTime: "1", bootId: "b", incarnation: "b/7/1" };

/** A fake server and leadership that record every action in order. */
class World {
  readonly clock = new FakeClock();
  readonly done: string[] = [];
  runs = true;
  /** Whether a shutdown completes promptly. */
  stops = true;
  answers = true;
  leads = false;
  candidate: { readonly id: string } | { readonly reason: string } = { id: "other" };
  takeover: CallResult = { ok: { sentences: [] } };
  closes: Awaited<ReturnType<Database["fence"]>> = { kind: "closed" };
  fenced: () => void = () => {};
  launched = Promise.resolve();
  starts: () => unknown = () => {
    this.runs = true;
    this.answers = true;
  };
  store!: Store;
  upgrading = false;
  unitStop!: UnitStop;
  bootId = "b";
  /** The caller of the latest start or shutdown. */
  caller = new AbortController();
  #received: Received = { state: "done", sentences: [] };

  async commands(change: Partial<ServerCommandsOptions> = {}) {
    this.store = await Store.open(memoryFiles(), "/state", { member: "m" });
    const parts = {
      clock: this.clock,
      store: this.store,
      watch: new Watched(this),
      log: { write: () => {} },
    };
    this.unitStop = new UnitStop({
      ...parts,
      server: {
        bootId: () => this.bootId,
        isPackageUpgrading: () => Promise.resolve(this.upgrading),
      },
    });
    const commands = new ServerCommands({
      fencer: new Fencer({
        ...parts,
        config: fakeConfig(),
        server: this.#server(),
        database: this.#database(),
      }),
      member: () => true,
      unitStop: this.unitStop,
      config: fakeConfig(),
      clock: this.clock,
      store: this.store,
      server: this.#server(),
      database: this.#database(),
      administration: {
        setGlobals: ({ sql }) => Promise.resolve(void this.done.push(sql)),
      } as Partial<Administration> as Administration,
      peers: this.#peers(),
      log: { write: () => {} },
      watch: new Watched(this),
      leadership: this.#leadership(),
      monitored: () => true,
      jobs: () => noJobs,
      ...change,
    });
    const methods = commands.methods();
    return async (method: string, params: unknown = {}): Promise<Received> => {
      const received: Received = { state: "running", sentences: [] };
      const report = (message: string) => received.sentences.push(message);
      const { signal } = this.caller = new AbortController();
      const answer = methods[method]!(params, {
        from: null,
        cluster: null,
        remote: "",
        signal,
        report,
      });
      if (!accessOf(method).slow) return await answer as Received;
      const end = (state: Received["state"]) => (last: unknown) => {
        received.state = state;
        report(Object(last).message);
      };
      answer.then(end("done"), end("failed"));
      await settle();
      // A refusal comes before the first step.
      if (/busy|witness|controls/.test(received.sentences[0] ?? "")) await answer;
      return this.#received = received;
    };
  }

  #server(): Server {
    return {
      identify: () => Promise.resolve(this.runs ? identity : null),
      checkProcess: () => this.runs ? "running" : "dead",
      belongsTo: (_identity, pid) => pid === identity.pid,
      start: () => Promise.resolve(),
      startSettled: () => this.launched,
      kill: () => {
        this.done.push("kill");
        this.runs = false;
      },
      terminate: () => {
        this.done.push(`terminate, remembered ${this.store.current.memory.stopped}`);
        if (this.stops) this.runs = false;
        return Promise.resolve();
      },
      whyItDied: () => "its log says: out of memory",
    } as Partial<Server> as Server;
  }

  #database(): Database {
    return {
      fence: () => {
        this.done.push("fence");
        this.fenced();
        return Promise.resolve(this.closes);
      },
      finish: () => Promise.resolve(),
      stopBetweenOperations: (stop: () => Promise<void>) => stop(),
    } as Partial<Database> as Database;
  }

  #peers(): Peers {
    return {
      call: (endpoint, { method }) => {
        this.done.push(`${method} at ${endpoint}`);
        if ("ok" in this.takeover) this.leads = false;
        return Promise.resolve(this.takeover);
      },
    };
  }

  #leadership(): Leadership {
    return {
      leads: () => this.leads,
      successor: () => Promise.resolve(this.candidate),
      announceStop: () => Promise.resolve(null),
      requireSpare: () => Promise.resolve(),
      alone: () => false,
      leave: () => {
        this.done.push("leave");
        this.leads = false;
        return Promise.resolve("nobody could take over");
      },
    };
  }

  /** Runs the operation to its end, for at most a minute. */
  async finish(): Promise<Received> {
    for (let second = 0; second < 60; second++) {
      await this.clock.advance(1_000);
      if (this.#received.state !== "running") break;
    }
    return this.#received;
  }
}

/** The monitor's view of the fake server. */
class Watched implements WatchedServer {
  readonly condition = "unknown: it recovers";
  readonly note = null;
  readonly frozen = false;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  get identity() {
    return this.#world.runs ? identity : null;
  }

  get answeredAt() {
    return this.#world.runs && this.#world.answers ? Infinity : -Infinity;
  }

  async startNow(): Promise<void> {
    await this.#world.starts();
  }
}

function memoryFiles() {
  return { read: () => Promise.resolve(null), writeDurably: () => Promise.resolve() };
}

Deno.test("a replica is fenced and recorded as stopped before it is shut down", async () => {
  const world = new World();
  const call = await world.commands();
  await call("mysql.shutdown");
  const { state, sentences } = await world.finish();
  assert.deepEqual(world.done, ["fence", "terminate, remembered true"]);
  assert.equal(state, "done");
  assert.match(sentences.at(-1) ?? "", /mysqld is stopped; it stays down until/);
});

Deno.test("a shutdown also stops a server that the monitor is just starting", async () => {
  const world = new World();
  world.runs = false;
  world.launched = wait(world.clock, 100).then(() => void (world.runs = true));
  const call = await world.commands();
  await call("mysql.shutdown");
  assert.equal((await world.finish()).state, "done");
  assert.equal(world.runs, false);
});

Deno.test("a leader switches over before its server is touched", async () => {
  const world = new World();
  world.leads = true;
  const call = await world.commands();
  await call("mysql.shutdown");
  assert.equal((await world.finish()).state, "done");
  assert.deepEqual(world.done, [
    "raft.tryToLeader at other",
    "fence",
    "terminate, remembered true",
  ]);
});

Deno.test("a leader without a successor refuses a shutdown unless it is forced", async () => {
  const failures: readonly (readonly [World["candidate"], CallResult])[] = [
    [{ reason: "b does not answer" }, { ok: { sentences: [] } }],
    [{ id: "b" }, { failed: { kind: "rpc", name: "refused", message: "my applier stopped" } }],
  ];
  for (const [candidate, takeover] of failures) {
    const world = new World();
    Object.assign(world, { leads: true, candidate, takeover });
    const call = await world.commands();
    await call("mysql.shutdown");
    const { state, sentences } = await world.finish();
    assert.equal(state, "failed");
    assert.match(sentences.at(-1) ?? "", /Nothing was changed.*(does not answer|applier).*--force/);
    assert.ok(!world.store.current.memory.stopped && world.runs && world.leads);
    await call("mysql.shutdown", { force: true });
    assert.equal((await world.finish()).state, "done");
    assert.deepEqual(world.done.slice(-3), ["leave", "fence", "terminate, remembered true"]);
  }
});

Deno.test("a shutdown keeps the server running while its successor is still being promoted", async () => {
  const world = new World();
  world.leads = true;
  const peers: Peers = {
    call() {
      world.leads = false;
      return Promise.resolve({ failed: { kind: "timeout", message: "no answer" } });
    },
  };
  const call = await world.commands({ peers });
  await call("mysql.shutdown");
  assert.match((await world.finish()).sentences.at(-1) ?? "", /MySQL keeps running/);
  assert.ok(world.runs);
});

Deno.test("a server that cannot be fenced by SQL is killed instead of shut down", async () => {
  const world = new World();
  world.closes = { kind: "unsafe", reason: "XA transactions are pending" };
  const call = await world.commands();
  await call("mysql.shutdown");
  assert.equal((await world.finish()).state, "done");
  assert.deepEqual([...new Set(world.done)], ["fence", "kill"]);
});

Deno.test("a stop waits for a server that is starting, and names the way to force it", async () => {
  const world = new World();
  world.closes = { kind: "failed", stage: "started", error: "refused", reason: "refused" };
  world.answers = false;
  const call = await world.commands();
  await call("mysql.start");
  await call("mysql.shutdown");
  assert.match((await world.finish()).sentences.at(-1) ?? "", /recovers; "xenon mysql kill"/);
  world.closes = { kind: "closed" };
  assert.equal((await world.finish()).state, "done");
  assert.deepEqual([...new Set(world.done)], ["fence", "terminate, remembered true"]);
});

Deno.test("a node that is elected during the fence keeps leading", async () => {
  const world = new World();
  const call = await world.commands();
  world.fenced = () => world.leads = true;
  await call("mysql.shutdown");
  const { state, sentences } = await world.finish();
  assert.equal(state, "failed");
  assert.match(sentences.at(-1) ?? "", /elected meanwhile: try again/);
  assert.deepEqual(world.done, ["fence"]);
  assert.ok(world.runs && !world.store.current.memory.stopped);
});

Deno.test("start clears the stopped flag and waits until the server responds", async () => {
  const world = new World();
  world.runs = false;
  const call = await world.commands();
  await world.store.remember({ stopped: true });
  await call("mysql.start");
  const { state, sentences } = await world.finish();
  assert.equal(world.store.current.memory.stopped, false);
  assert.deepEqual([state, sentences.length], ["done", 2]);
  assert.match(sentences.at(-1) ?? "", /^mysqld is running \(pid 7\) and responds/);
  await call("mysql.start");
  assert.match((await world.finish()).sentences.at(-1) ?? "", /^mysqld was already running/);
});

Deno.test("start waits for a process that the monitor is slow to find", async () => {
  const node = new World();
  const watch = {
    identity: null,
    answeredAt: -Infinity,
    condition: "starting",
    note: null,
    startNow: () => Promise.resolve(),
  };
  const call = await node.commands({ watch });
  await call("mysql.start");
  await node.clock.advance(10_000);
  Object.assign(watch, { identity, answeredAt: node.clock.now() });
  assert.equal((await node.finish()).state, "done");
});

Deno.test("start reports a crash during startup, and waits for crash recovery", async () => {
  const dying = new World();
  dying.runs = false;
  dying.starts = () => {};
  const call = await dying.commands();
  await call("mysql.start");
  const { state, sentences } = await dying.finish();
  assert.equal(state, "failed");
  assert.match(sentences.at(-1) ?? "", /exited during startup; the monitor.*out of memory/);

  const slow = new World();
  slow.runs = false;
  slow.starts = () => Object.assign(slow, { runs: true, answers: false });
  const ask = await slow.commands();
  await ask("mysql.start");
  const page = await slow.finish();
  assert.equal(page.state, "running");
  assert.match(page.sentences.at(-1) ?? "", /has not answered for 60 s: unknown: it recovers/);
  slow.answers = true;
  assert.equal((await slow.finish()).state, "done");
});

Deno.test("a launch that takes long is not reported as a crash", async () => {
  const world = new World();
  world.runs = false;
  world.starts = async () => {
    await wait(world.clock, 5_000);
    // The monitor finds the process with its next search.
    void wait(world.clock, 1_000).then(() => world.runs = true);
  };
  const call = await world.commands();
  await call("mysql.start");
  assert.equal((await world.finish()).state, "done");
});

Deno.test("a start refused during a shutdown does not restart the server", async () => {
  const world = new World();
  world.stops = false;
  const call = await world.commands();
  await call("mysql.shutdown");
  await world.clock.advance(6_000);
  await assert.rejects(call("mysql.start"), /the server is busy: shutdown is in progress/);
  assert.ok(world.store.current.memory.stopped);
  world.runs = false;
  const { state, sentences } = await world.finish();
  assert.equal(state, "done");
  assert.match(sentences.join(), /mysqld 7 has been stopping for 5 s/);
});

Deno.test("a shutdown continues without its caller, and a second caller joins it", async () => {
  const world = new World();
  world.stops = false;
  const call = await world.commands();
  const first = await call("mysql.shutdown");
  world.caller.abort();
  await world.clock.advance(6_000);
  assert.equal(first.state, "failed");
  await call("mysql.shutdown");
  world.runs = false;
  assert.equal((await world.finish()).state, "done");
  assert.deepEqual(world.done, ["fence", "terminate, remembered true"]);
});

Deno.test("a shutdown tells the caller of a start that it was canceled", async () => {
  const world = new World();
  world.answers = false;
  const call = await world.commands();
  const start = await call("mysql.start");
  await call("mysql.shutdown");
  assert.equal((await world.finish()).state, "done");
  assert.deepEqual(start, { state: "failed", sentences: ["another command canceled the start"] });
});

Deno.test("kill needs no fence, and reports whether the server will restart", async () => {
  const world = new World();
  const call = await world.commands({ monitored: () => false });
  const { sentences } = await call("mysql.kill");
  assert.deepEqual(world.done, ["kill"]);
  assert.match(sentences[0] ?? "", /mysqld 7 was killed; the monitor is OFF/);
  assert.deepEqual((await call("mysql.kill")).sentences, ["mysqld is not running"]);

  const monitored = new World();
  const ask = await monitored.commands();
  assert.match((await ask("mysql.kill")).sentences[0] ?? "", /; the monitor will restart it$/);
  monitored.runs = true;
  await monitored.store.remember({ stopped: true });
  assert.match((await ask("mysql.kill")).sentences[0] ?? "", /; it stays down until "xenon mysql/);
});

Deno.test("settings are parsed before they are sent, and the primary's are protected", async () => {
  const world = new World();
  world.leads = true;
  const call = await world.commands();
  await call("mysql.setGlobal", { statement: "set global a=1" });
  assert.deepEqual(world.done, ["SET GLOBAL `a` = 1"]);
  for (const statement of ["SET GLOBAL read_only=0", "SET GLOBAL sync_binlog=0", "DROP TABLE t"]) {
    await assert.rejects(call("mysql.setGlobal", { statement }), RpcError);
  }
  assert.equal(world.done.length, 1);
});

Deno.test("a witness refuses server commands", async () => {
  const world = new World();
  const call = await world.commands({ config: fakeConfig(() => ({ raft: { witness: true } })) });
  for (const method of ["mysql.start", "mysql.shutdown", "mysql.kill"]) {
    await assert.rejects(call(method), /a witness has no MySQL server/);
  }
});

Deno.test("start and shutdown change nothing while a job controls the server", async () => {
  const world = new World();
  const held = 'job 2 (rebuild) controls the server: "xenon jobs cancel 2"';
  const call = await world.commands({ jobs: () => ({ ...noJobs, lockReason: held }) });
  for (const method of ["mysql.start", "mysql.shutdown", "mysql.kill"]) {
    await assert.rejects(call(method), /job 2 \(rebuild\) controls the server/);
  }
  const switches = switchMethods({
    config: fakeConfig(),
    store: world.store,
    log: { write: () => {} },
    jobs: () => ({ ...noJobs, lockReason: held }),
  });
  const turn = (name: string) =>
    switches["node.switch"]?.({ name, on: false }, {
      from: null,
      cluster: null,
      remote: "",
      signal: new AbortController().signal,
    });
  await assert.rejects(
    turn("monitor") ?? Promise.resolve(),
    /job 2 \(rebuild\) controls the server/,
  );
  await turn("purgeBinlog");
  const { stopped, monitor, purge } = world.store.current.memory;
  assert.deepEqual([world.done, stopped, monitor, purge], [[], false, null, false]);
});

Deno.test("a stop by systemd switches over, fences, and holds the server down until the next boot", async () => {
  const world = new World();
  world.leads = true;
  await (await world.commands())("mysql.prestop", { pid: 7 });
  assert.deepEqual(world.done, ["raft.tryToLeader at other", "fence"]);
  world.runs = false;
  await world.clock.advance(60_000);
  assert.equal(world.store.current.memory.stopped, true);
  world.bootId = "next";
  await world.clock.advance(1_000);
  assert.deepEqual([world.store.current.memory.stopped, world.clock.waiting], [false, 0]);
});

Deno.test("a package upgrade's stop ends with the process, but an earlier stop outlasts the upgrade", async () => {
  for (const byPackage of [true, false]) {
    const node = new World();
    node.upgrading = byPackage;
    await (await node.commands())("mysql.prestop", { pid: 7 });
    node.upgrading = true;
    await node.clock.advance(1_000);
    assert.equal(node.store.current.memory.stopped, true);
    node.runs = false;
    await node.clock.advance(1_000);
    assert.equal(node.store.current.memory.stopped, !byPackage);
  }
});

Deno.test("a stop by systemd fences a primary whose switchover is refused", async () => {
  const world = new World();
  world.leads = true;
  world.takeover = { failed: { kind: "timeout", message: "no answer" } };
  await (await world.commands())("mysql.prestop", { pid: 7 });
  assert.deepEqual(world.done.slice(1), ["leave", "fence"]);
});

Deno.test("a stop by systemd changes nothing outside a cluster, in a job, or for another server", async () => {
  const cases = [
    [{ member: () => false }, 7],
    [{ jobs: () => ({ ...noJobs, lockReason: "job 1" }) }, 7],
    [{}, 8],
  ] as const;
  for (const [change, pid] of cases) {
    const world = new World();
    await (await world.commands(change))("mysql.prestop", { pid });
    assert.deepEqual([world.done, world.store.current.memory.stopped], [[], false]);
  }
});
