import assert from "node:assert/strict";
import {
  type CopyControl,
  type CopyRequest,
  DonorUnsuitable,
} from "../../../../backup/physical/copy_method.ts";
import type { Peers } from "../../../transport/rpc/calls.ts";
import { Sender, type SenderTools } from "./sender.ts";
import { SlowAgent } from "../../../../tests/fakes/slow_agent.ts";
import { createXtrabackupMethod, type ReceiverTools } from "./xtrabackup_method.ts";

const request: CopyRequest = {
  donor: {
    id: "donor:8801",
    mysql: { host: "donor", port: 3306 },
    version: "8.0.36",
    dataBytes: 1_000,
  },
  target: "/data/copy",
  workDirectory: "/data/work",
  owner: { uid: 1, gid: 1 },
  limits: { parallel: 2, iopsMax: 100, useMemory: "1GB" },
};
const copied = { gtids: "", bytes: 900, unverified: [] };

/** A clock that advances only when the test runs a timer. */
class PatientClock {
  #now = 0;
  #timers: { readonly at: number; readonly call: () => void }[] = [];

  now = () => this.#now;
  after = (ms: number, call: () => void) => {
    const timer = { at: this.#now + ms, call };
    this.#timers.push(timer);
    return () => void (this.#timers = this.#timers.filter((one) => one !== timer));
  };

  /** Runs the next timer after pending work has settled. */
  async pass(): Promise<void> {
    await new Promise<void>((resolve) => setImmediate(resolve));
    const [next] = this.#timers.toSorted((left, right) => left.at - right.at);
    if (next === undefined) return;
    this.#timers = this.#timers.filter((one) => one !== next);
    this.#now = next.at;
    next.call();
  }
}

interface Stage {
  readonly sender?: Partial<SenderTools>;
  readonly receiver?: Partial<ReceiverTools>;
  /** True while the donor is unreachable. */
  readonly away?: () => boolean;
  /** True while calls are accepted but not answered. */
  readonly frozen?: () => boolean;
}

/** A donor and a recipient connected in memory. */
function open(stage: Stage) {
  const { sender = {}, receiver = {}, away = () => false, frozen = () => false } = stage;
  const clock = new PatientClock();
  const donor = new Sender({
    self: "donor:8801",
    log: { write: () => {} },
    tools: {
      check: () => Promise.resolve({ problems: [], toolVersion: "8.0.35-31" }),
      send: (_, { signal }) => untilAborted(signal),
      ...sender,
    },
  });
  const ended: string[] = [];
  const agent = new SlowAgent(clock, donor.methods());
  const peers: Peers = {
    call(...call) {
      agent.link = away() ? "unreachable" : "up";
      if (frozen()) agent.link = "frozen";
      return agent.call(...call);
    },
  };
  const method = createXtrabackupMethod({
    peers,
    clock,
    destination: { user: "mysql", host: "joiner", port: 22, toolFolder: "/usr/bin" },
    newId: () => "one",
    tools: {
      version: () => Promise.resolve("8.0.35-31"),
      makeTarget: () => Promise.resolve(),
      endReceivers: (target) => Promise.resolve(void ended.push(target)),
      verify: () => Promise.resolve(copied),
      compare: () => Promise.resolve([]),
      prepare: () => Promise.resolve(),
      ...receiver,
    },
  });
  return { clock, agent, donor, method, ended };
}

function untilAborted(signal: AbortSignal): ReturnType<SenderTools["send"]> {
  const { promise, resolve } = Promise.withResolvers<Awaited<ReturnType<SenderTools["send"]>>>();
  const abort = () => resolve({ reason: "it was canceled", bytes: 0 });
  if (signal.aborted) abort();
  signal.addEventListener("abort", abort);
  return promise;
}

function control(change: Partial<CopyControl> = {}): CopyControl {
  const { signal } = new AbortController();
  return { progress: () => {}, report: () => {}, signal, ...change };
}

/** Lets time pass until the promise is settled. */
async function settled<T>(clock: PatientClock, promise: Promise<T>): Promise<T> {
  let over = false;
  const ends = promise.finally(() => over = true);
  ends.catch(() => {});
  for (let turn = 0; !over && turn < 1_000; turn++) await clock.pass();
  return await ends;
}

Deno.test("check() lists missing tools on both hosts, and a mismatched tool version", async () => {
  const { method } = open({
    sender: { check: () => Promise.resolve({ problems: ["no way"], toolVersion: "2.4.29" }) },
    receiver: { version: () => Promise.resolve(null) },
  });
  const problems = await method.check(request, control());
  assert.equal(problems.length, 3);
  assert.match(problems[0] ?? "", /bindir of this host: install Percona XtraBackup/);
  assert.equal(problems[1], "donor donor:8801: no way");
  assert.match(problems[2] ?? "", /install Percona XtraBackup 8\.0/);
});

Deno.test("check() passes if both hosts have the tools", async () => {
  assert.deepEqual(await open({}).method.check(request, control()), []);
});

Deno.test("copy() polls the donor and verifies the result", async () => {
  const bytes: number[] = [];
  const sent = Promise.withResolvers<void>();
  const { method, clock } = open({
    sender: {
      send: async (_, { onBytes }) => {
        await Promise.resolve();
        onBytes(400);
        await sent.promise;
        return { reason: null, bytes: 950 };
      },
    },
  });
  const progress = ({ bytesDone }: { readonly bytesDone: number }) => {
    bytes.push(bytesDone);
    sent.resolve();
  };
  assert.deepEqual(await settled(clock, method.copy(request, control({ progress }))), copied);
  assert.deepEqual([bytes[0], bytes.at(-1)], [400, 950]);
});

Deno.test("an early transfer starts once the donor is ready, and never blocks a rebuild", async () => {
  const ready = Promise.withResolvers<void>();
  const { method, clock, donor, ended } = open({});
  const { signal } = new AbortController();
  method.begin?.(request, { donorReady: ready.promise, signal });
  await clock.pass();
  assert.equal(donor.busy, false);
  ready.resolve();
  await clock.pass();
  assert.equal(donor.busy, true);
  await settled(clock, method.abandon?.(request) ?? Promise.reject(new Error("it cannot")));
  assert.equal(donor.busy, false);
  assert.deepEqual(new Set(ended), new Set([request.target]));
  await assert.rejects(method.copy(request, control()), /abort/i);
});

Deno.test("copy() reports the donor's error and stops the unpacking", async () => {
  const { method, clock, ended } = open({
    sender: { send: () => Promise.resolve({ reason: "the disk of joiner is full", bytes: 3 }) },
  });
  const copying = settled(clock, method.copy(request, control()));
  await assert.rejects(copying, /The transfer failed: the disk of joiner is full/);
  assert.deepEqual(ended, [request.target]);
});

Deno.test("copy() that is canceled stops the donor", async () => {
  const cancel = new AbortController();
  const { method, clock, donor, ended } = open({});
  const progress = () => cancel.abort(new Error("canceled"));
  const copying = settled(
    clock,
    method.copy(request, control({ signal: cancel.signal, progress })),
  );
  await assert.rejects(copying, /canceled/);
  assert.equal(donor.busy, false);
  assert.deepEqual(ended, [request.target]);
});

Deno.test("copy() that is canceled while the donor's agent is frozen waits a second for it", async () => {
  const cancel = new AbortController();
  let endedAt = 0;
  const endReceivers = () => Promise.resolve(void (endedAt = clock.now()));
  const { method, clock } = open({
    frozen: () => clock.now() > 1_000,
    receiver: { endReceivers },
  });
  clock.after(2_500, () => cancel.abort(new Error("canceled")));
  const copying = settled(clock, method.copy(request, control({ signal: cancel.signal })));
  await assert.rejects(copying, /canceled/);
  assert.equal(endedAt, 3_500);
});

Deno.test("copy() survives a short outage of the donor's agent, but not a long one", async () => {
  for (const [unreachableMs, outcome] of [[5_000, "done"], [60_000, "lost"]] as const) {
    const sent = Promise.withResolvers<void>();
    const { method, clock } = open({
      away: () => clock.now() > 1_000 && clock.now() < unreachableMs,
      sender: {
        send: async () => {
          await sent.promise;
          return { reason: null, bytes: 1 };
        },
      },
    });
    clock.after(unreachableMs, sent.resolve);
    const copying = settled(clock, method.copy(request, control()));
    if (outcome === "done") assert.deepEqual(await copying, copied);
    else await assert.rejects(copying, { message: /donor:8801 is unreachable/, retry: "any" });
  }
});

Deno.test("copy() gives a restarted donor time to rejoin, and then asks for another copy", async () => {
  const { method, clock, agent } = open({ away: () => clock.now() > 1_000 && clock.now() < 4_000 });
  clock.after(3_000, () => agent.restart());
  const copying = settled(clock, method.copy(request, control()));
  await assert.rejects(copying, { message: /has restarted/, retry: "any" });
  assert.ok(clock.now() >= 20_000);
});

Deno.test("copy() reports what the donor waits for, once", async () => {
  const { method, clock } = open({
    sender: {
      send(_, { onWait }) {
        for (const session of ["session 7", "session 7", "session 8"]) onWait(session);
        return Promise.resolve({ reason: null, bytes: 1 });
      },
    },
  });
  const said: string[] = [];
  await settled(clock, method.copy(request, control({ report: (line) => said.push(line) })));
  const waits = said.slice(1).map((line) => line.split(",")[0]);
  assert.deepEqual(waits, [7, 8].map((id) => `Waiting for session ${id} on donor:8801`));
});

Deno.test("a donor stops a transfer that is no longer polled", async () => {
  const { clock, agent, donor } = open({});
  const destination = { user: "mysql", host: "joiner", port: 22, toolFolder: "/usr/bin" };
  const params = { id: "x", destination, target: "/data/copy", parallel: 1, throttle: 1 };
  const start = { method: "backup.send", params: { ...params, run: true } };
  void agent.call("donor:8801", start, { deadlineMs: 5_000 });
  await clock.pass();
  assert.equal(donor.busy, true);
  for (let turn = 0; turn < 3; turn++) await clock.pass();
  assert.equal(donor.busy, false);
});

Deno.test("a donor sends one copy at a time", async () => {
  const { donor, method } = open({});
  const destination = { user: "mysql", host: "joiner", port: 22, toolFolder: "/usr/bin" };
  const params = { id: "x", destination, target: "/data/copy", parallel: 1, throttle: 1 };
  const context = { from: null, cluster: null, remote: "", signal: new AbortController().signal };
  void donor.methods()["backup.send"]?.(params, context);
  const problems = await method.check(request, control());
  assert.deepEqual(problems, [
    "donor donor:8801: the donor is streaming to another host: wait until it is done",
  ]);
  await assert.rejects(method.copy(request, control()), /already streaming to another host/);
  await donor[Symbol.asyncDispose]();
  assert.equal(donor.busy, false);
});

Deno.test("check() asks for another donor if this one has kept old data", async () => {
  const checked = { problems: ["old data"], toolVersion: "8.0.35-31", keptData: ["old data"] };
  const { method } = open({ sender: { check: () => Promise.resolve(checked) } });
  await assert.rejects(method.check(request, control()), DonorUnsuitable);
});
