/** The slow methods of a forced failover, between this release and the previous one. */
import assert from "node:assert/strict";
import { mayCall } from "../agent/schemas/mixed_versions.ts";
import { previousRelease, withPolling } from "../agent/schemas/previous_release.ts";
import { RpcError } from "../agent/schemas/rpc.ts";
import { errorResult, type Peers } from "../agent/transport/rpc/calls.ts";
import { serve } from "../agent/transport/rpc/serve.ts";
import { callSlow } from "../agent/transport/rpc/slow_calls.ts";
import { wait } from "../lib/clock.ts";
import { FakeClock, settle } from "./fakes/clock.ts";
import { SlowAgent } from "./fakes/slow_agent.ts";

const found = { position: "", gtids: "", bytes: 1, serverIds: [1] };
const outcomes = [{ result: "done", message: "Fetched" }] as const;
const find = { transfer: "t", have: "" };
const deadlineMs = 10_000;

/** An agent of this release whose work takes `ms`, as the previous release calls it. */
function upgraded(ms: number, { fails = false } = {}) {
  const clock = new FakeClock();
  const begun: string[] = [];
  const work = async <T>(name: string, result: T) => {
    begun.push(name);
    await wait(clock, ms);
    if (fails) throw new RpcError("refused", "the disk is broken");
    return result;
  };
  const methods = serve({
    "logs.find": () => work("find", found),
    "cluster.fetch": (_, { report }) => {
      report("searching");
      return work("fetch", outcomes);
    },
    "mysql.start": () => work("start", { message: "mysqld is running" }),
  });
  const agent = new SlowAgent(clock, methods, withPolling);
  agent.callerVersion = previousRelease;
  const call = async (method: string, params = {}) => {
    const answer = agent.call("a:1", { method, params }, { deadlineMs });
    await clock.advance(1_000);
    await settle(200);
    return await answer;
  };
  const poll = async (method: string, params = {}) => {
    for (let calls = 0; calls < 100; calls++) {
      const answer = await call(method, params);
      if (!("ok" in answer) || answer.ok !== null) return answer;
    }
    assert.fail(`${method} does not end`);
  };
  return { begun, call, poll };
}

Deno.test("the previous release polls a search and a fetch, which run once", async () => {
  for (const ms of [0, 50_000]) {
    const { begun, call, poll } = upgraded(ms);
    assert.deepEqual(await poll("logs.find", find), { ok: found });
    for (const _attempt of [1, 2]) {
      assert.deepEqual(await call("cluster.fetch"), { ok: {} });
      assert.deepEqual(await poll("cluster.fetched"), { ok: outcomes });
    }
    assert.deepEqual(begun, ["find", "fetch", "fetch"]);
  }
});

Deno.test("the previous release gets the error of a search", async () => {
  const { poll } = upgraded(5_500, { fails: true });
  assert.deepEqual(await poll("logs.find", find), errorResult("refused", "the disk is broken"));
});

Deno.test("the previous release starts a server without waiting for it", async () => {
  const { begun, call } = upgraded(50_000);
  assert.deepEqual(await call("mysql.start"), {
    ok: { number: 1, state: "running", sentences: [] },
  });
  assert.deepEqual(begun, ["start"]);
});

/** An agent of the previous release that gives these answers in order. */
function previous(...answers: unknown[]) {
  const calls: string[] = [];
  const peers: Peers = {
    call(_id, { method, params }) {
      calls.push(`${method} ${Object(params).transfer ?? ""}`.trim());
      const isServed = mayCall(method, "99.0.0", previousRelease);
      return Promise.resolve(
        isServed ? { ok: answers.shift() } : errorResult("version", "upgrade"),
      );
    },
  };
  return { peers, calls };
}

Deno.test("a search and a fetch on the previous release are polled", async () => {
  const { peers, calls } = previous(null, null, found, {}, null, outcomes);
  const searched = await callSlow(peers, "a:1", { method: "logs.find", params: find, deadlineMs });
  const fetched = await callSlow(peers, "a:1", { method: "cluster.fetch", params: {}, deadlineMs });
  assert.deepEqual([searched, fetched], [{ ok: found }, { ok: outcomes }]);
  const polls = ["cluster.fetch", "cluster.fetched", "cluster.fetched"];
  assert.deepEqual(calls, ["logs.find t", "logs.find t", "logs.find t", ...polls]);
});

Deno.test("a start on the previous release is not reported as complete", async () => {
  const { peers } = previous({ number: 1, state: "running", sentences: [] });
  const answer = await callSlow(peers, "a:1", { method: "mysql.start", params: {}, deadlineMs });
  assert.deepEqual(answer, errorResult("version", "upgrade"));
});

Deno.test("an offer of the previous release is requested again while it applies a transaction", async () => {
  const message = "The donor loads the clone plugin after a long transaction that it is applying";
  const busy = errorResult("busy", message, [message]);
  const last = errorResult("busy", "something else");
  const answers = [busy, busy, last];
  const peers: Peers = { call: () => Promise.resolve(answers.shift() ?? assert.fail()) };
  const said: string[] = [];
  const report = (line: string) => said.push(line);
  const call = { method: "copy.offer", params: {}, deadlineMs, report } as const;
  assert.deepEqual([await callSlow(peers, "a:1", call), said], [last, [message]]);
});
