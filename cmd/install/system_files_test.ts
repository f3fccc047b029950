import assert from "node:assert/strict";
import { stopHookText } from "../../agent/diagnosis/checks/stop_hook.ts";
import service from "../../packaging/xenon.service" with { type: "text" };
import * as files from "./system_files.ts";

const program = ["/usr/local/bin/xenon"];

Deno.test("every installed file is recognized, until it is edited anywhere", () => {
  const all = [
    files.unitFile(program),
    files.stopHookFile("mysql.service", program, "/etc/xenon/xenon.toml"),
    files.configDropIn("/srv/xenon.toml"),
    files.tmpfilesFile,
    files.logrotateFile,
    ...files.recipeFiles,
  ];
  for (const { path, text } of all) {
    assert.ok(files.isUnedited(text), path);
    for (const edited of [`# a\n${text}`, `${text}# a\n`, text.replace("/", "//"), ""]) {
      assert.ok(!files.isUnedited(edited), path);
    }
  }
});

Deno.test("a copy of the packaged unit and a stop hook are recognized without a checksum", () => {
  const unit = service.replace("/usr/bin/xenon", "/usr/local/bin/xenon");
  const hook = stopHookText(["/tmp/xenon"], "/srv/xenon.toml");
  assert.deepEqual([unit, hook].map(files.isUnedited), [true, true]);
  const edited = [unit.replace("xenon agent", "xenon agent --config /a"), `${hook}Nice=1\n`];
  assert.deepEqual(edited.map(files.isUnedited), [false, false]);
});

Deno.test("paths stay literal in the units", () => {
  const odd = '/a b/%n$&"';
  assert.match(files.unitFile(["/x", odd]).text, /^ExecStart=\/x "\/a b\/%%n\$\$&\\"" agent$/m);
  assert.equal(files.configOfStopHook(files.stopHookFile("m", program, odd).text), odd);
  assert.match(files.configDropIn(odd).text, /^Environment="XENON_CONFIG=\/a b\/%%n\$&\\""$/m);
});
