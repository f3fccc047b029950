import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { succeeded } from "../../../lib/process.ts";
import { FakeClock } from "../../../tests/fakes/clock.ts";
import { until } from "../../../tests/fakes/frozen_time.ts";
import { IpBatch, reuseMs } from "./ip_batch.ts";

/** Behaves like `ip -batch`, and records its pid for each change. */
const script = `while read -r word rest; do
  if [ "$word" = link ]; then echo "1: lo"; used=yes; continue; fi
  echo $$ >>"$0"
  case $word$used in
    fail* | staleyes) echo "Cannot find device" >&2; exit 1 ;;
    hang*) exec sleep 600 ;;
  esac
done`;
const deadlineMs = 1_000;

function openBatch() {
  const file = Deno.makeTempFileSync();
  const clock = new FakeClock();
  const batch = new IpBatch(clock, ["sh", "-c", script, file]);
  const pids = () => Deno.readTextFileSync(file).split("\n").filter(Boolean).map(Number);
  return {
    clock,
    pids,
    isRunning: () => pids().some((pid) => existsSync(`/proc/${pid}`)),
    run: (word: string, { signal } = new AbortController()) =>
      batch.run([[word]], { deadlineMs, signal }),
    async [Symbol.asyncDispose]() {
      await batch[Symbol.asyncDispose]();
      Deno.removeSync(file);
    },
  };
}

Deno.test("commands share one process, which is replaced regularly", async () => {
  await using ip = openBatch();
  for (const count of [1, 2, 3]) {
    assert.ok(succeeded(await ip.run("addr")));
    assert.equal(ip.pids().length, count);
  }
  assert.equal(new Set(ip.pids()).size, 1);
  await ip.clock.advance(reuseMs);
  await until(() => !ip.isRunning());
  assert.ok(succeeded(await ip.run("addr")));
  assert.equal(new Set(ip.pids()).size, 2);
});

Deno.test("a failure is reported only if a new process has it too", async () => {
  await using ip = openBatch();
  await ip.run("addr");
  Deno.kill(ip.pids()[0]!, "SIGKILL");
  assert.ok(succeeded(await ip.run("addr")));
  assert.ok(succeeded(await ip.run("stale")));
  const { ended, stderrTail } = await ip.run("fail");
  assert.deepEqual(ended, { how: "exit", code: 1 });
  assert.equal(stderrTail, "Cannot find device\n");
  assert.ok(succeeded(await ip.run("addr")));
});

for (const how of ["timeout", "aborted"]) {
  Deno.test(`a command that ends as "${how}" is killed and not repeated`, async () => {
    await using ip = openBatch();
    await ip.run("addr");
    const abort = new AbortController();
    const result = ip.run("hang", abort);
    await until(() => ip.pids().length === 2);
    if (how === "timeout") await ip.clock.advance(deadlineMs);
    else abort.abort();
    assert.equal((await result).ended.how, how);
    assert.equal(ip.isRunning(), false);
    assert.equal(ip.pids().length, 2);
  });
}

Deno.test("a missing program is reported", async () => {
  await using batch = new IpBatch(new FakeClock(), ["/nonexistent/ip"]);
  const { signal } = new AbortController();
  assert.equal((await batch.run([["addr"]], { deadlineMs, signal })).ended.how, "notStarted");
});
