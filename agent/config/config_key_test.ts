import assert from "node:assert/strict";
import { readConfigText } from "./config.ts";
import { editSetting, readWanted } from "./config_edit.ts";
import { hook } from "./config_key.ts";

const withUnits = `[raft]
election-timeout = 3s   # standard
purge-binlog-retention = "7 days"
[mysql]
slave-sysvars = ["sync_binlog=1000", "sql_mode='A,B'"]
[clients]
keep-users = [
  "exporter",   # it's in [monitoring]
  'pmm',
]
[backup]
backup-use-memory = "1.5 GiB"
[repository]
keep-days = "2w"
hold-limit-mb = "50GB"
`;

const withoutUnits = `[raft]
election-timeout = 3000   # standard
purge-binlog-retention = 604800000
[mysql]
slave-sysvars = "sync_binlog=1000;sql_mode='A,B'"
[clients]
keep-users = "exporter, pmm"
[backup]
backup-use-memory = "1536MB"
[repository]
keep-days = 14
hold-limit-mb = 51200
`;

Deno.test("units and arrays yield the same values as numbers and strings", () => {
  assert.deepEqual(read(withUnits).values, read(withoutUnits).values);
  assert.deepEqual([...read(withUnits).warnings, ...read(withoutUnits).warnings], []);
});

Deno.test("an implausible bare number keeps its meaning, with a warning", () => {
  const cases = [
    ["raft.purge-binlog-retention", 7],
    ["raft.purge-binlog-retention", 604_800],
    ["publish.interval", 60],
    ["raft.max-lag", 5],
    ["verify.max-lag", 5],
    ["raft.cooldown", 3600],
    ["repository.hold-limit-mb", 50],
  ] as const;
  for (const [path, value] of cases) {
    const { values, warnings } = read(`${path} = ${value}`);
    assert.equal(values.get(path), value);
    assert.match(warnings[0]?.message ?? "", /without a unit means \d+ (milliseconds|MB)/, path);
  }
  for (const value of ["0", '"5ms"']) {
    assert.deepEqual(read(`raft.max-lag = ${value}`).warnings, []);
  }
});

Deno.test("the error for a bare number names its unit, and suggests seconds", () => {
  const path = "raft.leader-command-timeout";
  for (const result of [readConfigText(`${path} = 30`), readWanted(path, "30")]) {
    assert.match(JSON.stringify(result), /means milliseconds; did you mean ..30s/);
  }
});

Deno.test("a value of the wrong kind or precision is an error", () => {
  for (
    const line of [
      'raft.max-lag = "5GB"',
      'raft.downtime-budget = "0.1s"',
      'backup.keep-days = "12h"',
      "clients.keep-users = [1]",
    ]
  ) assert.equal(readConfigText(line).kind, "wrong", line);
});

Deno.test("a comma separates webhooks, unless it is part of a URL", () => {
  const urls = ["https://a.example/?tags=x,y", "http://b.example/"];
  for (
    const value of [
      urls,
      ...[" ", ",", ", ", " , ", ";"].map((between) => urls.join(between)),
    ]
  ) {
    assert.deepEqual(read(`webhooks.urls = ${JSON.stringify(value)}`).config.webhooks.urls, urls);
  }
});

Deno.test("config set writes a unit or an array only if one was typed", () => {
  const cases = [["raft.max-lag", "5 s", '"5s"'], ["raft.max-lag", "5000", "5000"], [
    "clients.keep-users",
    "[a,b]",
    '["a", "b"]',
  ], ["clients.keep-users", "a,b", '"a,b"']] as const;
  for (const [path, typed, written] of cases) {
    const wanted = readWanted(path, typed);
    assert.ok("value" in wanted);
    const edited = editSetting(withUnits, wanted);
    assert.ok("text" in edited && edited.text.includes(`${wanted.name} = ${written}\n`), typed);
  }
});

function read(text: string) {
  const result = readConfigText(text);
  assert.ok(result.kind === "config", JSON.stringify(result));
  return result;
}

Deno.test("nop is no command in any letter case", () => {
  assert.deepEqual(["nop", "NOP", "/bin/Nop"].map(hook("command").convert), [
    null,
    null,
    "/bin/Nop",
  ]);
});
