/** Scheduling, running and cancelling a switchover. */
import assert from "node:assert/strict";
import { wait } from "../../../../lib/clock.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { Store } from "../../../state/store.ts";
import { errorResult } from "../../../transport/rpc/calls.ts";
import { SwitchoverScheduler, type SwitchoverSchedulerOptions } from "./scheduled_switchover.ts";

const minute = 60_000;
const membership = {
  epoch: 1,
  term: 1,
  cluster: "c",
  members: ["a:1", "b:1"].map((id) => ({ id, member: id, kind: "voter" })),
};

/** A leader's agent, its state file, and a successor that accepts or refuses. */
class Stage {
  readonly clock = new FakeClock();
  readonly asked: string[] = [];
  readonly warmed: string[] = [];
  readonly said: string[] = [];
  disk: string | null = null;
  answer: unknown = { ok: { sentences: [] } };
  state: Record<string, unknown> = {
    role: "leader",
    stage: "leading",
    durable: { membership, term: 7 },
    transfer: null,
    change: null,
    base: { position: "", origin: "" },
    previous: [],
    server: { purged: "" },
    replies: {
      "b:1": {
        epoch: 1,
        listTerm: 1,
        ineligible: null,
        position: "",
        receivingFrom: "a:3306",
        caughtUp: true,
      },
    },
    get acks() {
      return { "b:1": Infinity };
    },
  };

  async start() {
    const files = {
      read: (_call: string, path: string) =>
        Promise.resolve(path === "state.json" ? this.disk : null),
      writeDurably: (_call: string, _path: string, text: string) => {
        this.disk = text;
        return Promise.resolve();
      },
    };
    const store = await Store.open(files, "state.json", { member: "m" });
    const positions = {
      union: () => "",
      subtract: () => "",
      withoutOrigin: () => "",
      contains: () => true,
    };
    const order = new SwitchoverScheduler({
      protocol: { id: "a:1", source: { host: "a", port: 3306 }, leaseMs: 700, positions },
      config: { mysql: { warmTimeoutMs: 60_000 } },
      clock: this.clock,
      date: this.clock.now,
      store,
      peers: {
        call: (endpoint: string, { method }: { readonly method: string }) => {
          if (method === "raft.mayLead") return Promise.resolve({ ok: {} });
          if (["node.checkup", "objects.compare"].includes(method)) {
            return Promise.resolve(errorResult("busy", ""));
          }
          if (method === "warm.start") this.warmed.push(endpoint);
          else this.asked.push(`${endpoint} ${method}`);
          return Promise.resolve(this.answer);
        },
      },
      log: { write: (_level: string, message: string) => void this.said.push(message) },
      state: () => this.state,
    } as unknown as SwitchoverSchedulerOptions);
    order.start();
    const call = (name: string, params: unknown = {}) =>
      order.methods()[name]?.(params, {} as never);
    return {
      kept: () => store.current.memory.switchover,
      order: (inMs: number, to: string | null = null, warm = true) =>
        call("raft.orderSwitchover", { at: this.clock.now() + inMs, to, warm }),
      cancel: () => call("raft.cancelSwitchover"),
      stop: () => order.stop(),
    };
  }
}

Deno.test("the leader switches over at the scheduled time, also after an agent restart", async () => {
  const stage = new Stage();
  const first = await stage.start();
  await first.order(30 * minute, "b:1");
  await stage.clock.advance(10 * minute);
  first.stop();
  const next = await stage.start();
  await stage.clock.advance(20 * minute - 1);
  assert.deepEqual(stage.asked, []);
  await stage.clock.advance(10);
  assert.deepEqual([stage.asked, next.kept()], [["b:1 raft.tryToLeader"], null]);
  await stage.clock.advance(minute);
  assert.equal(stage.clock.waiting, 0, "nothing runs without an order");
});

Deno.test("a failure stays in the status until the switchover is cancelled", async () => {
  const stage = new Stage();
  const leader = await stage.start();
  stage.answer = { failed: { kind: "rpc", name: "refused", message: "month end runs" } };
  await leader.order(minute);
  await stage.clock.advance(10 * minute);
  assert.equal(stage.asked.length, 1, "asked once");
  assert.equal(leader.kept()?.refused, "month end runs");
  assert.match(
    stage.said.at(-1) ?? "",
    /^The leader is unchanged: .* did not happen: month end runs$/,
  );
  await leader.cancel();
  assert.equal(leader.kept(), null);
});

Deno.test("a switchover that outlasts its request is not recorded as failed", async () => {
  const stage = new Stage();
  const leader = await stage.start();
  stage.answer = wait(stage.clock, minute + 25_000).then(() => {
    stage.state = { ...stage.state, role: "follower", leader: null };
    return { failed: { kind: "timeout", message: "no answer" } };
  });
  await leader.order(minute);
  await stage.clock.advance(2 * minute);
  assert.equal(leader.kept(), null);
  assert.match(stage.said.at(-1) ?? "", /not confirmed yet: no answer/);
});

Deno.test("a leadership change or an operator cancels the schedule", async () => {
  const stage = new Stage();
  const leader = await stage.start();
  await leader.order(minute);
  assert.deepEqual(await leader.cancel(), {
    cancelled: { at: new Date(stage.clock.now() + minute).toISOString(), to: null, refused: null },
  });
  await leader.order(minute);
  stage.state = { role: "follower", leader: { id: "b:1" } };
  await stage.clock.advance(2 * minute);
  assert.deepEqual([stage.asked, leader.kept()], [[], null]);
  assert.match(stage.said.at(-1) ?? "", /the leader has changed since it was scheduled/);
  await assert.rejects(async () => await leader.order(minute), /is not the leader/);
});

Deno.test("without a leader at the scheduled time, the check is repeated at a slow rate", async () => {
  const stage = new Stage();
  const leader = await stage.start();
  await leader.order(minute);
  let looks = 0;
  const { state } = stage;
  stage.state = {
    get role() {
      looks++;
      return "candidate";
    },
  };
  await stage.clock.advance(minute + 30_000);
  assert.ok(looks > 30 && looks < 200, String(looks));
  stage.state = state;
  await stage.clock.advance(1_000);
  assert.deepEqual([stage.asked, leader.kept()], [["b:1 raft.tryToLeader"], null]);
});

Deno.test("an agent that was down at the scheduled time does not switch over later", async () => {
  const stage = new Stage();
  const first = await stage.start();
  await first.order(minute);
  first.stop();
  await stage.clock.advance(5 * minute);
  const next = await stage.start();
  await stage.clock.advance(minute);
  assert.deepEqual([stage.asked, next.kept()?.refused], [
    [],
    "the agent was not running at that time",
  ]);
});

Deno.test("a past time, a distant time and an invalid target are refused with a reason", async () => {
  const leader = await new Stage().start();
  await assert.rejects(
    async () => await leader.order(-1),
    /that time has passed: the leader's clock/,
  );
  await assert.rejects(async () => await leader.order(8 * 24 * 60 * minute), /the limit is 7 days/);
  await assert.rejects(async () => await leader.order(minute, "x:1"), /x:1 is not another voter/);
});

Deno.test("the target is warmed once, shortly before the scheduled time", async () => {
  const stage = new Stage();
  await (await stage.start()).order(600_000);
  await stage.clock.advance(500_000);
  assert.deepEqual(stage.warmed, []);
  await stage.clock.advance(90_000);
  assert.deepEqual([stage.warmed, stage.asked], [["b:1"], []]);
});

Deno.test("--no-warm also applies to a scheduled switchover", async () => {
  const stage = new Stage();
  await (await stage.start()).order(600_000, null, false);
  await stage.clock.advance(601_000);
  assert.deepEqual([stage.warmed, stage.asked.length], [[], 1]);
});
