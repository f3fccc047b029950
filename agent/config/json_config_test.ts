import assert from "node:assert/strict";
import { describeConfigMessage, parseConfig } from "./config.ts";
import { canManageVip } from "./json_config.ts";
import { editSettings } from "./config_edit.ts";

const valid = '// db1\n{ "server": { "endpoint": "10.0.0.1:8801" }, "mysql": { "port": 3307 } }';

function problemsOf(text: string): string {
  const read = parseConfig(text);
  assert.ok(read.kind === "wrong");
  return read.problems.map((problem) => describeConfigMessage("x.json", problem)).join("\n");
}

Deno.test("a radondb/xenon file is read with its former defaults", () => {
  const read = parseConfig(valid);
  assert.ok(read.kind === "config");
  assert.deepEqual([read.config.mysql.port, read.config.raft.heartbeatMs], [3307, 1000]);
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

Deno.test("an edit of a JSON file is refused with the remedy", () => {
  const edited = editSettings(valid, [{ section: "log", name: "level", value: "DEBUG" }]);
  assert.ok("refused" in edited);
  assert.match(edited.refused, /xenon config convert/);
});
