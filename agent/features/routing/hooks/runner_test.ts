/** The environment, timeouts and results of hook commands. */
import assert from "node:assert/strict";
import { checkCommandSyntax } from "./syntax.ts";
import { createHooks } from "./runner.ts";
import { BackgroundChild } from "../../../../tests/fakes/background_child.ts";
import { FrozenTime } from "../../../../tests/fakes/frozen_time.ts";
import type { Config } from "../../../config/config_shape.ts";
import { fakeConfig } from "../../../../tests/fakes/context.ts";
import { parseConfig } from "../../../config/config.ts";

const limitMs = 60_000;
const shortMs = 200;
const scope = () => ({ signal: new AbortController().signal });

Deno.test("a command gets its values from the environment, whatever they contain", async () => {
  const file = await Deno.makeTempFile();
  const start = `printf '%s %s' "$XENON_ROLE" "$XENON_NODE" > ${file}`;
  const hooks = hooksWith({ leaderStartCommand: start });
  const node = '$(touch /tmp/never); "1"';
  await hooks.leaderStart({ XENON_ROLE: "leader", XENON_NODE: node }, scope());
  assert.equal(await Deno.readTextFile(file), `leader ${node}`);
  await Deno.remove(file);
});

Deno.test("a command that fails is an error with its last line", async () => {
  const failing = "echo no route table >&2; exit 3";
  const hooks = hooksWith({ leaderStartCommand: failing, leaderStopCommand: failing });
  const said = /leader-start-command failed: no route table \(exit code 3\)$/;
  await assert.rejects(hooks.leaderStart({}, scope()), said);
  await assert.rejects(hooks.leaderStop({}), /leader-stop-command failed: .*exit code 3/);
});

Deno.test("shell diagnostics are never reported, because they quote the command", async () => {
  const script = await Deno.makeTempFile();
  await Deno.writeTextFile(script, "curl -H s3cret )\n");
  const wrong = [
    "curl -H s3cret )",
    "curl -H 's3cret",
    "true\ns3cret",
    "false || s3cret; exit 1",
    `bash ${script}`,
    `cd /tmp && cp ${script} xenon-check && bash xenon-check; rm xenon-check; exit 1`,
    "eval 's3cret )'",
    "set -x; test -z s3cret",
  ];
  for (const text of wrong) {
    const hooks = hooksWith({ leaderStartCommand: text, leaderCheckCommand: text });
    const reason = await hooks.check("leader", {}) ?? "yes";
    assert.match(
      reason,
      /^it printed only shell errors: run it by hand to see them \(exit code \d+\)$/,
    );
    const failed = await hooks.leaderStart({}, scope()).catch(String);
    assert.match(String(failed), /leader-start-command failed: it printed only shell errors/);
  }
  await Deno.remove(script);
  const leader = "echo no backup; s3cret; exit 1";
  const hooks = hooksWith({ leaderCheckCommand: leader });
  assert.equal(await hooks.check("leader", {}), "no backup (exit code 1)");
});

Deno.test("a command that times out is killed with all its children", async () => {
  using time = new FrozenTime();
  using child = new BackgroundChild();
  const hooks = hooksWith({ leaderStopCommand: child.command, leaderCommandMs: shortMs });
  const stopping = hooks.leaderStop({});
  await child.started();
  await assert.rejects(time.advanceUntil(stopping), /was still running after 200 ms/);
  await child.stopped();
});

Deno.test("a start command is killed when its leadership ends", async () => {
  const leadership = new AbortController();
  const hooks = hooksWith({ leaderStartCommand: "sleep 60" });
  const started = hooks.leaderStart({}, { signal: leadership.signal });
  leadership.abort(new Error("over"));
  await assert.rejects(started, /was canceled/);
});

Deno.test("a hook without a command succeeds, and does not run the other hook's command", async () => {
  const noStart = hooksWith({ leaderStopCommand: "exit 3" });
  await assert.doesNotReject(noStart.leaderStart({}, scope()));
  await assert.rejects(noStart.leaderStop({}), /exit code 3/);
  const noStop = hooksWith({ leaderStartCommand: "exit 4" });
  await assert.doesNotReject(noStop.leaderStop({}));
  await assert.rejects(noStop.leaderStart({}, scope()), /exit code 4/);
});

Deno.test("a check vetoes by its exit code, and reports its last line but not the command", async () => {
  const leader = "echo one >&2; printf 'month end\\033 runs\\n' >&2; exit 3 # password";
  const switchover = "echo frozen until Monday; exit 1";
  const hooks = hooksWith({ leaderCheckCommand: leader, switchoverCheckCommand: switchover });
  assert.equal(await hooks.check("leader", {}), "month end  runs (exit code 3)");
  assert.equal(await hooks.check("switchover", {}), "frozen until Monday (exit code 1)");
  const willing = hooksWith({ leaderCheckCommand: 'test "$XENON_TERM" = 7' });
  assert.equal(await willing.check("leader", { XENON_TERM: "7" }), null);
  assert.equal(await willing.check("leader", { XENON_TERM: "8" }), "exit code 1");
  assert.equal(await willing.check("switchover", {}), null);
});

Deno.test("a check that times out is a veto, and leaves no process", async () => {
  using time = new FrozenTime();
  using child = new BackgroundChild({ ignoresTerm: true });
  const veto = hooksWith({ leaderCheckCommand: child.command, checkCommandMs: shortMs }).check(
    "leader",
    {},
  );
  await child.started();
  assert.match(await time.advanceUntil(veto) ?? "", /^it was still running after 200 ms/);
  await child.stopped();
});

function hooksWith(keys: Partial<Config["raft"]>) {
  const raft = { leaderCommandMs: limitMs, checkCommandMs: limitMs, ...keys };
  return createHooks(fakeConfig(() => ({ raft })));
}

async function judge(name: string, command: string) {
  const read = parseConfig(`[raft]\n${name} = ${JSON.stringify(command)}`);
  assert.equal(read.kind, "config");
  return await checkCommandSyntax((read as typeof read & { readonly kind: "config" }).config);
}

Deno.test("a command with a syntax error is named but never quoted", async () => {
  using _time = new FrozenTime();
  const good = "test ! -e /etc/stay || { echo 'month end'; exit 1; }";
  const none = { problems: [], warnings: [] };
  for (const name of ["leader-check-command", "switchover-check-command", "leader-start-command"]) {
    assert.deepEqual(await judge(name, good), none);
    assert.deepEqual(await judge(name, "touch /absent/a; exit 1"), none, "nothing of it runs");
  }
  const open = "raft.leader-check-command: bash cannot parse it: unexpected end of file";
  assert.deepEqual(await judge("leader-check-command", "if true; then"), {
    problems: [open],
    warnings: [],
  });
  const { problems: [quoted] } = await judge("switchover-check-command", "s3cret )");
  assert.equal(
    quoted,
    "raft.switchover-check-command: bash cannot parse it: unexpected token `)'",
  );
  const { problems: [hidden] } = await judge("switchover-check-command", "( a ) s3cret");
  assert.equal(hidden, "raft.switchover-check-command: bash cannot parse it: syntax error");
});

Deno.test("an invalid start or stop command is only a warning", async () => {
  using _time = new FrozenTime();
  for (const name of ["leader-start-command", "leader-stop-command"]) {
    const { problems, warnings } = await judge(name, "echo 's3cret");
    const reason = "unexpected EOF while looking for matching `''";
    assert.deepEqual([problems, warnings], [
      [],
      [`raft.${name}: bash cannot parse it: ${reason}`],
    ]);
  }
});
