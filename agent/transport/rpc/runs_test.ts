import assert from "node:assert/strict";
import { wait } from "../../../lib/clock.ts";
import { unlessAborted } from "../../../lib/long_work.ts";
import { FakeClock, settle } from "../../../tests/fakes/clock.ts";
import { SlowAgent } from "../../../tests/fakes/slow_agent.ts";
import { RpcError } from "../../schemas/rpc.ts";
import { callPeer, type CallResult } from "./calls.ts";
import { type RunContext, serve } from "./serve.ts";
import { callSlow, type SlowCall } from "./slow_calls.ts";

type Work = (run: RunContext & { sleep(ms: number): Promise<void> }) => Promise<unknown>;

const size = { method: "copy.size", params: {}, deadlineMs: 5_000 } as const;
const measured = { ok: { bytes: 7 } };

/** An agent whose `copy.size` performs `work`. */
function scene(work: Work) {
  const clock = new FakeClock();
  const signals: AbortSignal[] = [];
  const said: string[] = [];
  const agent = new SlowAgent(
    clock,
    serve({
      async "copy.size"(_, run) {
        signals.push(run.signal);
        await work({ ...run, sleep: (ms) => unlessAborted(run.signal, wait(clock, ms)) });
        return measured.ok;
      },
      "copy.tables": () => ({ packed: "" }),
    }),
  );
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 100) await clock.advance(100);
    await settle(200);
  };
  /** The answer is null while the call runs. */
  const start = (more: Partial<SlowCall<"copy.size">> = {}) => {
    const call = { answer: null as CallResult | null };
    void callSlow(agent, "a:1", { ...size, clock, report: (line) => said.push(line), ...more })
      .then((answer) => call.answer = answer);
    return call;
  };
  const send = async (method: string, params: unknown) => {
    const answer = agent.call("a:1", { method, params }, size);
    await pass(1_000);
    return await answer;
  };
  const follow = (run: string, more = {}) =>
    send("run.follow", { method: "copy.size", run, seen: 0, ...more });
  return { clock, agent, signals, said, pass, start, send, follow };
}

/** The kind or error name, and the message. */
function failureOf(answer: CallResult | null): string {
  assert.ok(answer !== null && "failed" in answer, JSON.stringify(answer));
  const { failed } = answer;
  return `${failed.kind === "rpc" ? `error ${failed.name}` : failed.kind}: ${failed.message}`;
}

Deno.test("a call that ends quickly takes one round trip and leaves nothing behind", async () => {
  const { agent, clock, said, start, pass } = scene(async ({ report, sleep }) => {
    report("measuring");
    await sleep(500);
  });
  const call = start();
  await pass(500);
  assert.deepEqual([call.answer, said, agent.calls], [measured, ["measuring"], ["copy.size"]]);
  assert.equal(clock.waiting, 0);
});

Deno.test("a run outlasts the deadline, and reports each message once and its progress", async () => {
  const { signals, said, start, pass } = scene(async ({ report, progress, sleep }) => {
    for (const step of [1, 2, 3]) {
      progress(step);
      await sleep(40_000);
      report(`step ${step}`);
    }
  });
  const amounts = new Set<unknown>();
  const call = start({ onWait: (done) => amounts.add(done) });
  await pass(50_000);
  assert.deepEqual([call.answer, said], [null, ["step 1"]]);
  await pass(70_000);
  assert.deepEqual([call.answer, said], [measured, ["step 1", "step 2", "step 3"]]);
  assert.deepEqual([[...amounts], signals.length], [[1, 2, 3], 1]);
});

Deno.test("an error keeps its name and reasons, and follows the last messages", async () => {
  for (const ms of [0, 3_500]) {
    const { said, start, pass } = scene(async ({ report, sleep }) => {
      await sleep(ms);
      report("almost");
      throw new RpcError("busy", "no", { reasons: ["one", "two"] });
    });
    const call = start();
    await pass(30_000);
    const failed = { kind: "rpc", name: "busy", message: "no", reasons: ["one", "two"] };
    assert.deepEqual([said, call.answer], [["almost"], { failed }]);
  }
});

Deno.test("lost answers lose neither a message nor the result, and repeat no work", async () => {
  for (const link of ["losing", "frozen", "unreachable"] as const) {
    const { agent, signals, said, start, pass } = scene(async ({ report, sleep }) => {
      await sleep(4_500);
      report("halfway");
      await sleep(2_000);
    });
    const call = start();
    await pass(2_500);
    agent.link = link;
    await pass(12_000);
    assert.equal(call.answer, null);
    agent.link = "up";
    await pass(6_000);
    assert.deepEqual([call.answer, said, signals.length], [measured, ["halfway"], 1], link);
  }
});

Deno.test("after a long silence the call fails, and the agent cancels the run", async () => {
  const { agent, clock, signals, start, pass } = scene(({ sleep }) => sleep(40_000));
  const call = start();
  await pass(2_500);
  agent.link = "unreachable";
  await pass(22_000);
  assert.equal(failureOf(call.answer), "unreachable: unreachable");
  assert.equal(signals[0]?.aborted, false);
  await pass(8_000);
  assert.equal(signals[0]?.aborted, true);
  await pass(10_000);
  assert.equal(clock.waiting, 0);
});

Deno.test("an agent that is down is reported at once, and the start is not repeated", async () => {
  const { agent, start, pass } = scene(({ sleep }) => sleep(60_000));
  agent.link = "unreachable";
  const first = start();
  await pass(100);
  assert.deepEqual([failureOf(first.answer), agent.calls], ["unreachable: unreachable", [
    "copy.size",
  ]]);
  agent.link = "up";
  const second = start();
  await pass(1_500);
  agent.link = "refused";
  await pass(600);
  assert.equal(failureOf(second.answer), "refused: refused");
});

Deno.test("a restarted agent says that the result is unknown, and does not begin again", async () => {
  const { agent, signals, start, pass } = scene(({ sleep }) => sleep(60_000));
  const call = start();
  await pass(2_500);
  agent.link = "unreachable";
  await pass(1_000);
  agent.restart();
  agent.link = "up";
  await pass(1_000);
  assert.match(failureOf(call.answer), /^error refused: the result is unknown.*a:1 has restarted/);
  assert.deepEqual(signals.map(({ aborted }) => aborted), [true]);
});

Deno.test("the caller's signal cancels the run, also during the first call", async () => {
  for (const ms of [300, 2_500]) {
    const { signals, start, pass, follow } = scene(({ sleep }) => sleep(60_000));
    const abort = new AbortController();
    const call = start({ signal: abort.signal });
    await pass(ms);
    abort.abort();
    await pass(ms < 1_000 ? 700 : 0);
    assert.match(failureOf(call.answer), /^canceled/);
    assert.equal(signals[0]?.aborted, true);
    assert.match(failureOf(await follow("run1")), /stopped waiting/);
  }
});

Deno.test("a canceled call does not wait long for a frozen agent", async () => {
  const { agent, start, pass } = scene(({ sleep }) => sleep(60_000));
  agent.link = "frozen";
  const abort = new AbortController();
  const call = start({ signal: abort.signal, deadlineMs: 25_000 });
  abort.abort();
  await pass(2_000);
  assert.match(failureOf(call.answer), /^canceled/);
  start({ signal: abort.signal });
  assert.deepEqual(agent.calls, ["copy.size"]);
});

Deno.test("a run whose first answer is lost is canceled", async () => {
  const { agent, signals, start, pass } = scene(({ sleep }) => sleep(60_000));
  agent.link = "losing";
  const call = start();
  await pass(30_000);
  assert.equal(failureOf(call.answer), "timeout: no answer");
  assert.deepEqual(signals.map(({ aborted }) => aborted), [true]);
});

Deno.test("a callback that throws cancels the run", async () => {
  const { agent, clock, signals, pass } = scene(({ sleep }) => sleep(60_000));
  const onWait = () => assert.fail("an election has begun");
  const rejected = assert.rejects(callSlow(agent, "a:1", { ...size, clock, onWait }), /election/);
  await pass(1_000);
  await rejected;
  assert.equal(signals[0]?.aborted, true);
});

Deno.test("the time limit cancels the run, and names what it was waiting for", async () => {
  const { signals, start, pass } = scene(async ({ report, sleep }) => {
    report("Waiting for b:1");
    await sleep(60_000);
  });
  const call = start({ limitMs: 3_000 });
  await pass(3_000);
  assert.equal(
    failureOf(call.answer),
    "error timeout: a:1 has not finished within 3 s: Waiting for b:1",
  );
  assert.equal(signals[0]?.aborted, true);
});

Deno.test("at its time limit, a call returns the outcome of work that cannot stop at once", async () => {
  const outcomeOf = async (ms: number, end = () => {}) => {
    const { clock, start, pass } = scene(() => wait(clock, ms).then(end));
    const call = start({ limitMs: 3_000 });
    await pass(9_000);
    return call.answer;
  };
  assert.deepEqual(await outcomeOf(7_500), measured);
  assert.match(failureOf(await outcomeOf(7_500, () => assert.fail("broken"))), /broken/);
  assert.match(failureOf(await outcomeOf(60_000)), /^error timeout: .* may still finish/);
});

Deno.test("a duplicate request gets the same messages, and the same result", async () => {
  const { signals, send, follow, pass } = scene(async ({ report, sleep }) => {
    report("measuring");
    await sleep(2_500);
  });
  const page = { ok: { run: { id: "run1", seen: 1, messages: ["measuring"] } } };
  assert.deepEqual([await send("copy.size", { run: true }), await follow("run1")], [page, page]);
  const again = () => follow("run1", { seen: 1 });
  assert.deepEqual([await again(), await again(), signals.length], [measured, measured, 1]);
  await pass(30_000);
  assert.match(failureOf(await again()), /result is unknown/);
});

Deno.test("a run can be followed only with its own id and method", async () => {
  const { signals, send, follow } = scene(({ sleep }) => sleep(60_000));
  await send("copy.size", { run: true });
  assert.match(failureOf(await follow("run1", { method: "warm.start", cancel: true })), /unknown/);
  assert.match(failureOf(await follow("run2", { cancel: true })), /unknown/);
  assert.match(failureOf(await follow("run1", { seen: -1, cancel: true })), /invalidParams/);
  assert.equal(signals[0]?.aborted, false);
});

Deno.test("the runs of a method are limited until their handlers end, also if they ignore the signal", async () => {
  const { clock, send, pass } = scene(() => wait(clock, 100_000));
  for (let run = 0; run < 16; run++) assert.ok("ok" in await send("copy.size", { run: true }));
  await pass(40_000);
  assert.match(failureOf(await send("copy.size", { run: true })), /^error busy/);
  assert.deepEqual(await send("copy.tables", { run: true }), { ok: { packed: "" } });
  await pass(50_000);
  assert.ok("ok" in await send("copy.size", { run: true }));
});

Deno.test("only a few results are kept after they were sent, and quick calls displace none", async () => {
  const { send, follow } = scene(({ sleep }) => sleep(1_500));
  for (let run = 0; run < 20; run++) {
    await send("copy.size", { run: true });
    assert.deepEqual(await follow(`run${run + 1}`), measured);
  }
  for (let run = 0; run < 10; run++) await send("copy.tables", { run: true });
  assert.deepEqual(await follow("run20"), measured);
  assert.match(failureOf(await follow("run15")), /result is unknown/);
});

Deno.test("a run keeps only its newest messages, and shortens them", async () => {
  const { said, start, pass } = scene(async ({ report, sleep }) => {
    for (let line = 1; line <= 500; line++) report(`${line} ${"x".repeat(5_000)}`);
    await sleep(1_500);
  });
  start();
  await pass(2_000);
  assert.deepEqual([said.length, said.at(-1)?.slice(0, 4)], [50, "500 "]);
  assert.ok(said.every(({ length }) => length < 1_010));
});

Deno.test("another program calls a slow method like any other", async () => {
  const { agent, pass } = scene(async ({ report, sleep }) => {
    report("measuring");
    await sleep(3_000);
  });
  const answer = callPeer(agent, "a:1", size);
  await pass(3_000);
  assert.deepEqual([await answer, agent.calls], [measured, ["copy.size"]]);
});
