import assert from "node:assert/strict";
import { FrozenTime } from "../../../tests/fakes/frozen_time.ts";
import { parseConfig } from "../../base/config/config.ts";
import { checkCommandSyntax } from "./command_syntax.ts";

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

Deno.test("an invalid start or stop command is only a warning, as 0.1.0 accepted it", async () => {
  using _time = new FrozenTime();
  for (const name of ["leader-start-command", "leader-stop-command"]) {
    const { problems, warnings } = await judge(name, "echo 's3cret");
    const because = "unexpected EOF while looking for matching `''";
    assert.deepEqual([problems, warnings], [
      [],
      [`raft.${name}: bash cannot parse it: ${because}`],
    ]);
  }
});
