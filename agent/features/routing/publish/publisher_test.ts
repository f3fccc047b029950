import assert from "node:assert/strict";
import type { State } from "../../../../raft/model/state.ts";
import type { Config } from "../../../../raft/model/types.ts";
import { FakeClock, settle } from "../../../../tests/fakes/clock.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import { Publisher, type PublishRun } from "./publisher.ts";
import { type Mandate, mandateOf } from "./mandate.ts";
import { fakeConfig } from "../../../../tests/fakes/context.ts";

class Leader {
  readonly clock = new FakeClock();
  readonly runs: PublishRun[] = [];
  findings: readonly Finding[] = [];
  mandate: Mandate | null = { term: 3, leaseEndsAt: Infinity };
  command: string | null = "publish";
  intervalMs = 60_000;
  result: Promise<string | null> = Promise.resolve(null);
  readonly publisher = new Publisher({
    clock: this.clock,
    log: { write: () => {} },
    config: fakeConfig(() => ({
      publish: { command: this.command, timeoutMs: 1_000, intervalMs: this.intervalMs },
    })),
    mandate: () => this.mandate,
    environment: (term) => ({ XENON_TERM: String(term) }),
    run: (run) => {
      this.runs.push(run);
      return this.result;
    },
    reportFindings: (_source, findings) => this.findings = findings as readonly Finding[],
  });

  /** Returns the number of runs that started in this time. */
  async pass(seconds: number, change: Partial<Leader> = {}): Promise<number> {
    Object.assign(this, change);
    const before = this.runs.length;
    for (let beat = 0; beat < seconds * 2; beat++) {
      this.publisher.update();
      await settle();
      await this.clock.advance(500);
    }
    return this.runs.length - before;
  }
}

Deno.test("a failure is a warning, and is retried with backoff until it succeeds", async () => {
  const leader = new Leader();
  assert.equal(await leader.pass(8, { result: Promise.resolve("denied") }), 5);
  assert.equal(await leader.pass(60), 4);
  const failing = { state: "failing", term: 3, error: "denied", tookMs: null, failures: 9 };
  assert.deepEqual(leader.publisher.status, failing);
  assert.deepEqual(leader.findings.map(({ name }) => name), ["publish_failed"]);
  await leader.pass(15, { result: Promise.resolve(null) });
  assert.equal(leader.publisher.status?.state, "published");
  assert.deepEqual(leader.findings, []);
});

Deno.test("a success is repeated soon and then at the interval, unless that is 0", async () => {
  const leader = new Leader();
  assert.equal(await leader.pass(20), 3);
  await leader.pass(60);
  assert.equal(await leader.pass(120), 2);
  assert.equal(await new Leader().pass(120, { intervalMs: 0 }), 1);
});

Deno.test("a running command is aborted with the leadership, and its result is ignored", async () => {
  const leader = new Leader();
  const { promise: result, resolve } = Promise.withResolvers<string | null>();
  assert.equal(await leader.pass(10, { result }), 1);
  assert.equal(leader.publisher.status?.state, "pending");
  leader.mandate = null;
  assert.equal(leader.runs[0]?.leaseLeftMs(), 0);
  leader.publisher.update();
  assert.ok(leader.runs[0]?.signal.aborted);
  resolve("killed");
  assert.equal(await leader.pass(60), 0);
  assert.deepEqual([leader.publisher.status, leader.findings], [null, []]);
});

Deno.test("a new term or command runs at once; no command or lease runs nothing", async () => {
  const leader = new Leader();
  assert.equal(await leader.pass(1, { command: null }), 0);
  assert.equal(await leader.pass(1, { command: "a", mandate: { term: 3, leaseEndsAt: -1 } }), 0);
  assert.equal(await leader.pass(1, { mandate: { term: 4, leaseEndsAt: Infinity } }), 1);
  assert.equal(await leader.pass(1, { command: "b" }), 1);
  assert.deepEqual(leader.runs.at(-1)?.environment, { XENON_TERM: "4" });
});

Deno.test("only a leader whose server is or will be writable has a mandate", () => {
  const members = ["a", "b", "c"].map((id) => ({ id, kind: "voter" }));
  const mandate = (change: object, priority = 100) => {
    const durable = { term: 7, membership: { members } };
    const state = { role: "leader", stage: "promoting", transfer: null, acks: { b: 50 }, durable };
    const config = { id: "a", leaseMs: 700, priority, superIdle: false };
    return mandateOf(config as Config, { ...state, ...change } as unknown as State);
  };
  assert.deepEqual(mandate({}), { term: 7, leaseEndsAt: 750 });
  assert.deepEqual(mandate({ stage: "leading", paused: true }), { term: 7, leaseEndsAt: 750 });
  assert.equal(mandate({}, 0), null);
  const others = [{ role: "fencing" }, { stage: "interim" }, { transfer: {} }, { diverged: {} }];
  for (const change of others) assert.equal(mandate(change), null, JSON.stringify(change));
});
