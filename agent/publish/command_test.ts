/** The publish command with real processes: it never outlives the lease or the agent. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { runPublishCommand } from "./command.ts";
import type { PublishRun } from "./publisher.ts";

const deadlineMs = 30_000;

function publish(command: string, change: Partial<PublishRun> = {}) {
  const { signal } = new AbortController();
  const usual = { timeoutMs: deadlineMs, environment: {}, leaseLeftMs: () => Infinity, signal };
  return runPublishCommand({ command, ...usual, ...change });
}

/** A command that ignores SIGTERM, and a child of it that runs until it is killed. */
class Stubborn implements Disposable {
  readonly #file = Deno.makeTempFileSync();
  readonly background = `trap '' TERM; sleep 120 & echo $! >${this.#file}`;
  readonly command = `${this.background}; wait`;

  get pid(): string {
    return Deno.readTextFileSync(this.#file).trim();
  }

  get running(): boolean {
    try {
      return this.pid !== "" && !/\) Z /.test(Deno.readTextFileSync(`/proc/${this.pid}/stat`));
    } catch {
      return false;
    }
  }

  async until(running: boolean): Promise<void> {
    const endsAt = performance.now() + deadlineMs;
    while (this.running !== running) {
      assert.ok(performance.now() < endsAt, `the command did not ${running ? "start" : "stop"}`);
      await pause(10);
    }
  }

  [Symbol.dispose](): void {
    if (this.running) Deno.kill(Number(this.pid), "SIGKILL");
    Deno.removeSync(this.#file);
  }
}

Deno.test("the result is the exit code and the last line of output", async () => {
  assert.equal(await publish('[ "$A" = 1 ] && cat', { environment: { A: "1" } }), null);
  assert.equal(await publish("echo one; echo denied >&2; exit 3"), "denied (exit code 3)");
});

Deno.test("a command runs for longer than one lease while it is renewed", async () => {
  assert.equal(await publish("sleep 6", { leaseLeftMs: () => 5_000 }), null);
});

Deno.test("a command does not start without a lease", async () => {
  using stubborn = new Stubborn();
  assert.match(await publish(stubborn.command, { leaseLeftMs: () => -5 }) ?? "", /lease/);
  assert.equal(stubborn.pid, "");
});

Deno.test("an abort or the end of the lease kills the command and its children", async () => {
  for (const end of ["abort", "lease"]) {
    using stubborn = new Stubborn();
    const ended = new AbortController();
    let leftMs = Infinity;
    const result = publish(stubborn.command, { signal: ended.signal, leaseLeftMs: () => leftMs });
    await stubborn.until(true);
    if (end === "abort") ended.abort();
    else leftMs = 0;
    assert.match(await result ?? "", /SIGKILL/);
    await stubborn.until(false);
  }
});

Deno.test("no child survives a timeout or a success", async () => {
  using slow = new Stubborn();
  assert.notEqual(await publish(slow.command, { timeoutMs: 1_000 }), null);
  await slow.until(false);
  using quick = new Stubborn();
  assert.equal(await publish(quick.background), null);
  await quick.until(false);
});

for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
  Deno.test(`the command is killed after its agent gets ${signal}`, async () => {
    using stubborn = new Stubborn();
    const request = JSON.stringify({ command: stubborn.command, timeoutMs: 120_000 });
    const module = JSON.stringify(new URL("./command.ts", import.meta.url));
    const code = `const { signal } = new AbortController();
      const { runPublishCommand } = await import(${module});
      await runPublishCommand({ ...${request}, environment: {}, signal, leaseLeftMs: () => 2000 });`;
    const agent = new Deno.Command(Deno.execPath(), { args: ["eval", code] }).spawn();
    try {
      await stubborn.until(true);
      agent.kill(signal);
      await stubborn.until(false);
    } finally {
      if (signal === "SIGSTOP") agent.kill("SIGKILL");
      await agent.status;
    }
  });
}
