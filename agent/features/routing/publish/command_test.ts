/** The publish command with real processes: it never outlives the lease or the agent. */
import assert from "node:assert/strict";
import { runPublishCommand } from "./command.ts";
import type { PublishRun } from "./publisher.ts";
import { BackgroundChild } from "../../../../tests/fakes/background_child.ts";
import { FrozenTime } from "../../../../tests/fakes/frozen_time.ts";

const deadlineMs = 30_000;

function publish(command: string, change: Partial<PublishRun> = {}) {
  const { signal } = new AbortController();
  const usual = { timeoutMs: deadlineMs, environment: {}, leaseLeftMs: () => Infinity, signal };
  return runPublishCommand({ command, ...usual, ...change });
}

Deno.test("the result is the exit code and the last line of output", async () => {
  assert.equal(await publish('[ "$A" = 1 ] && cat', { environment: { A: "1" } }), null);
  assert.equal(await publish("echo one; echo denied >&2; exit 3"), "denied (exit code 3)");
});

Deno.test("a command runs for longer than one lease while it is renewed", async () => {
  assert.equal(await publish("sleep 6", { leaseLeftMs: () => 5_000 }), null);
});

Deno.test("a command does not start without a lease", async () => {
  using child = new BackgroundChild({ ignoresTerm: true });
  assert.match(await publish(child.command, { leaseLeftMs: () => -5 }) ?? "", /lease/);
  assert.equal(child.pid, "");
});

Deno.test("an abort or the end of the lease kills the command and its children", async () => {
  for (const end of ["abort", "lease"]) {
    using child = new BackgroundChild({ ignoresTerm: true });
    const ended = new AbortController();
    let leftMs = Infinity;
    const result = publish(child.command, { signal: ended.signal, leaseLeftMs: () => leftMs });
    await child.started();
    if (end === "abort") ended.abort();
    else leftMs = 0;
    assert.match(await result ?? "", /SIGKILL/);
    await child.stopped();
  }
});

Deno.test("no child survives a timeout or a success", async () => {
  using slow = new BackgroundChild({ ignoresTerm: true });
  {
    using time = new FrozenTime();
    const result = publish(slow.command, { timeoutMs: 1_000 });
    await slow.started();
    assert.match(await time.advanceUntil(result) ?? "", /still running after 1000 ms/);
  }
  await slow.stopped();
  using quick = new BackgroundChild({ ignoresTerm: true });
  assert.equal(await publish(quick.start), null);
  await quick.stopped();
});

for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
  Deno.test(`the command is killed after its agent gets ${signal}`, async () => {
    using child = new BackgroundChild({ ignoresTerm: true });
    const request = JSON.stringify({ command: child.command, timeoutMs: 120_000 });
    const module = JSON.stringify(new URL("./command.ts", import.meta.url));
    const code = `const { signal } = new AbortController();
      const { runPublishCommand } = await import(${module});
      await runPublishCommand({ ...${request}, environment: {}, signal, leaseLeftMs: () => Infinity });`;
    const agent = new Deno.Command(Deno.execPath(), { args: ["eval", code] }).spawn();
    try {
      await child.started();
      agent.kill(signal);
      await child.stopped();
    } finally {
      if (signal === "SIGSTOP") agent.kill("SIGKILL");
      await agent.status;
    }
  });
}
