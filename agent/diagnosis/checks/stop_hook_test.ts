import assert from "node:assert/strict";
import { checkStopHook, lacksStopHook, stopHookText } from "./stop_hook.ts";

const hook =
  "{ path=/bin/sh ; argv[]=/bin/sh -c mysql prestop /etc/xenon/xenon.toml /usr/bin/xenon }";
const unit = "mysql.service";

Deno.test("the hook counts only as the first ExecStop, and is installed for each configuration", () => {
  const fixOf = (...commands: string[]) => checkStopHook({ unit, commands }).fix ?? null;
  assert.equal(fixOf(hook, "other"), null);
  assert.equal(fixOf(), "xenon doctor --fix");
  assert.match(fixOf("mysqladmin shutdown", hook) ?? "", /^move the ExecStop/);
  assert.equal(lacksStopHook({ unit, commands: [hook] }, "/etc/xenon/xenon.toml"), false);
  assert.equal(lacksStopHook({ unit, commands: [hook] }, "/srv/other.toml"), true);
});

Deno.test("paths stay literal in the drop-in", () => {
  assert.ok(stopHookText(["/x"], '/a b/%n$c"').endsWith('  "/a b/%%n$$c\\"" "/x"\n'));
});
