/** A member without the address notices that its sudo process is gone. A script stands for sudo and ip(8). */
import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { succeeded } from "../../../../lib/process.ts";
import { SudoIp } from "./sudo_ip.ts";

const script = `echo >> "$0/starts"
  [ -e "$0/allowed" ] || { echo "sudo: a password is required" >&2; exit 1; }
  n=0
  while read -r line; do
    n=$((n + 1))
    case $line in
      exit) exit 1 ;;
      hang) exec cat 3>&2 >/dev/null ;;
      xenon-confirm) echo "Command failed -:$n" >&2 ;;
    esac
  done`;
const limit = { deadlineMs: 600_000 };

function open() {
  const directory = Deno.makeTempDirSync();
  const allow = () => Deno.writeTextFileSync(`${directory}/allowed`, "");
  allow();
  const clock = new FakeClock();
  const sudo = new SudoIp(clock, ["sh", "-c", script, directory]);
  return {
    clock,
    sudo,
    allow,
    forbid: () => Deno.removeSync(`${directory}/allowed`),
    starts: () => Deno.readTextFileSync(`${directory}/starts`).length,
    /** Resolves when the current process has answered or ended. */
    answers: async () => succeeded(await sudo.run([], limit)),
    async [Symbol.asyncDispose]() {
      sudo[Symbol.dispose]();
      await sudo.run([], limit);
      Deno.removeSync(directory, { recursive: true });
    },
  };
}

Deno.test("a sudo that cannot start again is reported, and tried again without a request", async () => {
  await using host = open();
  const { clock, sudo } = host;
  assert.ok(await host.answers());
  await clock.advance(5_000);
  await sudo.run(["exit"], limit);
  assert.equal(sudo.check(), null, "its successor is starting");
  assert.ok(await host.answers());

  host.forbid();
  await clock.advance(5_000);
  await sudo.run(["exit"], limit);
  assert.ok(!await host.answers());
  assert.equal(sudo.check(), "sudo: a password is required");
  assert.equal(host.starts(), 3);

  host.allow();
  await clock.advance(60_000);
  assert.notEqual(sudo.check(), null, "until the new process has answered");
  assert.ok(await host.answers());
  assert.equal(sudo.check(), null);
  assert.equal(host.starts(), 4);
});

Deno.test("a sudo that does not respond is reported", async () => {
  await using host = open();
  assert.ok(await host.answers());
  void host.sudo.run(["hang"], limit);
  await host.clock.advance(1_000);
  assert.equal(host.sudo.check(), null);
  await host.clock.advance(3_000);
  assert.equal(host.sudo.check(), "sudo or ip does not respond");
});
