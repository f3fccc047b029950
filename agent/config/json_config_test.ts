import assert from "node:assert/strict";
import { describeConfigMessage, parseConfig } from "./config.ts";
import { canManageVip } from "./json_config.ts";
import { editSetting, editSettings } from "./config_edit.ts";

const valid = '// db1\n{ "server": { "endpoint": "10.0.0.1:8801" }, "mysql": { "port": 3307 } }';

function problemsOf(text: string): string {
  const read = parseConfig(text);
  assert.ok(read.kind === "wrong");
  return read.problems.map((problem) => describeConfigMessage("x.json", problem)).join("\n");
}

Deno.test("a radondb/xenon file is read with its former defaults", () => {
  const read = parseConfig(valid);
  assert.ok(read.kind === "config");
  assert.deepEqual([read.config.mysql.port, read.config.backup.dataDirectory], [
    3307,
    "/u01/backup",
  ]);
});

Deno.test("a file that needs corrections is refused with all of them, and no password", () => {
  const problems = problemsOf(
    '{ "mysql": { "pasword": "s3cret", "portt": 1 }, "raft": { "heartbeat-timeout": 2900 } }',
  );
  assert.match(problems, /^x.json mysql.portt: unknown key, did you mean port/m);
  assert.match(problems, /^x.json raft.election-timeout: Two heartbeats/m);
  assert.doesNotMatch(problems, /s3cret/);
  assert.match(problemsOf('{\n"passwd": s3cret }'), /^x.json:2:\d+ Invalid JSON$/);
});

Deno.test("a vip section is refused with the conversion as the remedy", () => {
  assert.match(problemsOf('{ "vip": { "address": "10.0.0.9" } }'), /vip: .*xenon config convert$/m);
});

Deno.test("hooks become [vip] only if the agent can manage the address", () => {
  const start = "sudo ip a a 10.0.0.9/24 dev em1";
  const read = (keepsHooks: boolean, electionMs = 3000) => {
    const raft = {
      "leader-start-command": start,
      "leader-stop-command": "sudo ip a d 10.0.0.9/24 dev em1",
      "heartbeat-timeout": 100,
      "election-timeout": electionMs,
    };
    const result = parseConfig(
      JSON.stringify({ raft, rpc: { "request-timeout": 300 } }),
      keepsHooks,
    );
    assert.ok(result.kind === "config");
    return [result.config.vip?.address, result.config.raft.leaderStartCommand];
  };
  assert.deepEqual(read(false), ["10.0.0.9", null]);
  assert.deepEqual(read(true), [undefined, start]);
  assert.deepEqual(read(false, 1000), [undefined, start]);
  const status = (mask: string) => `CapPrm:\t01ffffffffff\nCapEff:\t${mask}\n`;
  assert.deepEqual(["3000", "1000", "0000"].map(status).map(canManageVip), [true, false, false]);
});

Deno.test("one key of a JSON file is edited in place, and the rest stays as it was", () => {
  const minimum = { section: "raft", name: "min-acknowledgements", value: 0 };
  const cases: readonly (readonly [before: string, after: string])[] = [
    ["{}", '{ "raft": { "min-acknowledgements": 0 } }'],
    ['{\n\t"log": {}\n}', '{\n\t"raft": { "min-acknowledgements": 0 },\n\t"log": {}\n}'],
    ['{"raft":{}}', '{"raft":{ "min-acknowledgements": 0 }}'],
    [
      '{"Raft": { // a "}"\r\n  "super-idle": false,\r\n}}',
      '{"Raft": { "min-acknowledgements": 0, // a "}"\r\n  "super-idle": false,\r\n}}',
    ],
    [
      '{"x": {"raft": {}}, "raft": {/* "min-acknowledgements": 1 */ "Min-Acknowledgements": "1"}}',
      '{"x": {"raft": {}}, "raft": {/* "min-acknowledgements": 1 */ "Min-Acknowledgements": 0}}',
    ],
  ];
  for (const [before, after] of cases) {
    const edited = editSetting(before, minimum);
    assert.equal("text" in edited ? edited.text : edited.refused, after);
  }
});

Deno.test("a key that a JSON file cannot have, or an invalid value, is refused", () => {
  const refusal = (section: string, name: string, value: number) => {
    const edited = editSetting(valid, { section, name, value });
    return "refused" in edited ? edited.refused : "";
  };
  assert.match(refusal("vip", "lease", 1_500), /xenon config convert/);
  assert.match(refusal("raft", "heartbeat-timeout", 2_900), /election-timeout: Two heartbeats/);
});

Deno.test("a setup that edits several keys of a JSON file is refused with the remedy", () => {
  const edited = editSettings(valid, [{ section: "log", name: "level", value: "DEBUG" }]);
  assert.ok("refused" in edited);
  assert.match(edited.refused, /xenon config convert/);
});
