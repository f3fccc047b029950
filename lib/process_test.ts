import assert from "node:assert/strict";
import { getPriority, setPriority } from "node:os";
import { describeResult, run, succeeded } from "./process.ts";
import { BackgroundChild } from "../tests/fakes/background_child.ts";
import { FrozenTime } from "../tests/fakes/frozen_time.ts";

Deno.test("run() returns the output and the exit code", async () => {
  const result = await run(["sh", "-c", "echo out; echo err >&2; exit 3"], { deadlineMs: 30_000 });
  assert.deepEqual(result.ended, { how: "exit", code: 3 });
  assert.equal(result.stdoutTail, "out\n");
  assert.equal(result.stderrTail, "err\n");
  assert.equal(result.stdoutCut, false);
  assert.equal(succeeded(result), false);
  assert.match(describeResult(result), /^"sh -c .*" exited with code 3 after \d+ ms: err$/);
});

Deno.test("run() never passes an argument through a shell", async () => {
  const result = await run(["printf", "%s", "$(id) `id` ; * \n"], { deadlineMs: 30_000 });
  assert.equal(result.stdoutTail, "$(id) `id` ; * \n");
  assert.equal(succeeded(result), true);
});

Deno.test("run() writes text to the child and closes its input", async () => {
  const text = "zeile\n".repeat(50_000);
  const result = await run(["wc", "-c"], { deadlineMs: 30_000, stdin: text });
  assert.equal(result.stdoutTail.trim(), String(text.length));
});

Deno.test("run() survives a child that never reads its input", async () => {
  const result = await run(["true"], { deadlineMs: 30_000, stdin: "x".repeat(1_000_000) });
  assert.equal(succeeded(result), true);
});

Deno.test("run() sends SIGTERM at the deadline", async () => {
  using time = new FrozenTime();
  const running = run(["sleep", "600"], { deadlineMs: 100 });
  await time.advance(100);
  assert.deepEqual((await running).ended, { how: "timeout", afterMs: 100, forced: false });
});

Deno.test("run() kills a child that ignores SIGTERM", async () => {
  using time = new FrozenTime();
  using child = new BackgroundChild({ ignoresTerm: true });
  const running = run(["sh", "-c", `echo started; ${child.command}`], { deadlineMs: 2_000 });
  await child.started();
  const result = await time.advanceUntil(running);
  assert.deepEqual(result.ended, { how: "timeout", afterMs: 2_000, forced: true });
  assert.equal(result.stdoutTail, "started\n");
  assert.match(describeResult(result), /still running after 2000 ms and had to be killed/);
});

Deno.test("run() with ownSession also stops grandchildren", async () => {
  using time = new FrozenTime();
  using child = new BackgroundChild();
  const running = run(["sh", "-c", child.command], { deadlineMs: 2_000, ownSession: true });
  await child.started();
  await time.advance(2_000);
  await child.stopped();
  assert.equal((await running).ended.how, "timeout");
});

Deno.test("run() does not wait for a grandchild that keeps the pipe open", async () => {
  using child = new BackgroundChild();
  const result = await run(["sh", "-c", `${child.start}; echo done`], { deadlineMs: 60_000 });
  assert.equal(result.stdoutTail, "done\n");
  assert.ok(child.running);
});

Deno.test("run() keeps the tail of long output and reports the truncation", async () => {
  const result = await run(["seq", "1", "100000"], { deadlineMs: 30_000, stdoutBytesMax: 13 });
  assert.equal(result.stdoutTail, "99999\n100000\n");
  assert.equal(result.stdoutCut, true);
});

Deno.test("run() reports a program that cannot be started", async () => {
  const result = await run(["/nonexistent/program"], { deadlineMs: 30_000 });
  assert.deepEqual(result.ended, { how: "notStarted", reason: "it does not exist" });
  assert.equal(
    describeResult(result),
    '"/nonexistent/program" could not be started: it does not exist',
  );
});

Deno.test("run() names the signal that ended a child", async () => {
  const result = await run(["sh", "-c", "kill -9 $$"], { deadlineMs: 30_000 });
  assert.deepEqual(result.ended, { how: "signal", signal: "SIGKILL" });
});

Deno.test("run() stops the child when the signal is aborted", async () => {
  using _time = new FrozenTime();
  const controller = new AbortController();
  const running = run(["sleep", "30"], { deadlineMs: 20_000, signal: controller.signal });
  controller.abort();
  assert.deepEqual((await running).ended, { how: "aborted", forced: false });
});

Deno.test("run() passes a raised priority on to short commands only", async () => {
  const before = getPriority();
  using cleanup = new DisposableStack();
  try {
    setPriority(-1);
    cleanup.defer(() => setPriority(before));
  } catch {
    // Without CAP_SYS_NICE, both commands inherit the normal priority.
  }
  const child = async (deadlineMs: number) => {
    const { stdoutTail } = await run(["cat", "-", "/proc/self/stat"], { deadlineMs, stdin: "" });
    const fields = stdoutTail.split(" ");
    return { nice: Number(fields[18]), ownSession: fields[0] === fields[5] };
  };
  const nice = getPriority();
  assert.deepEqual(await child(30_000), { nice, ownSession: false });
  assert.deepEqual(await child(3_600_000), { nice: Math.max(0, nice), ownSession: nice < 0 });
});
