import assert from "node:assert/strict";
import { type DetailedConfig, readConfigText } from "./config.ts";
import { describeSettingChange, describeWaiting } from "./setting_changes.ts";
import { RunningConfig } from "./running_config.ts";
import { effectiveSettings } from "./effective_settings.ts";

function read(text: string): DetailedConfig {
  const result = readConfigText(text);
  assert.ok(result.kind === "config", JSON.stringify(result));
  return result;
}

Deno.test("RunningConfig applies only the changes that need no restart", () => {
  const start = '[raft]\nelection-timeout = 1000\n[log]\nlevel = "INFO"\n';
  const config = new RunningConfig(read(start));
  const text =
    '[raft]\nelection-timeout = 3000\n[log]\nlevel = "debug"\n[backup]\nkeep-count = 7\n';
  const changes = config.compare(read(text));
  assert.deepEqual(changes.map(describeSettingChange), [
    'raft.election-timeout: "1s" -> "3s", effective after an agent restart',
    "backup.keep-count: 0 -> 7, effective for the next job",
    'log.level: "INFO" -> "DEBUG", effective immediately',
  ]);
  assert.match(describeWaiting(changes) ?? "", /^1 setting needs .*systemctl restart xenon/);
  config.take(read(text));
  const { raft, log, backup } = config;
  assert.deepEqual([raft.electionMs, raft.fenceMs, log.level, backup.keepCount], [
    1000,
    250,
    "DEBUG",
    7,
  ]);
  assert.deepEqual(config.compare(read(text)).map(({ key }) => key), ["raft.election-timeout"]);
  assert.equal(config.differsFrom(text), true, "one still waits");
  assert.equal(config.differsFrom(`# a remark\n${text.replace("3000", "1000")}`), false);
  assert.equal(config.differsFrom("[log"), true);
});

Deno.test("a value that depends on a pending change also waits for the restart", () => {
  const config = new RunningConfig(read("[log]"));
  const written = read("[raft]\nelection-timeout = 9000\n[rpc]\nrequest-timeout = 4500\n");
  const effectOf = () => config.compare(written).map(({ key, effect }) => [key, effect]);
  const both = [["raft.election-timeout", "restart"], ["rpc.request-timeout", "restart"]];
  assert.deepEqual(effectOf(), both);
  config.take(written);
  assert.equal(config.rpc.requestMs, 500);
  assert.deepEqual(effectOf(), both);
});

Deno.test("a password change shows neither password", () => {
  const config = new RunningConfig(read('[mysql]\npasswd = "s3cret"\n'));
  const changes = config.compare(read('[mysql]\npasswd = "geheim"\n'));
  assert.deepEqual(changes.map(describeSettingChange), [
    "mysql.passwd: changed, effective when MySQL rejects the current password",
  ]);
  assert.doesNotMatch(JSON.stringify(changes), /s3cret|geheim/);
  assert.equal(describeWaiting(changes), null);
});

Deno.test("a changed hook command is not shown, because it may contain a password", () => {
  const text = (password: string) =>
    `[raft]\nleader-start-command = "dns -p ${password}"\n[publish]\ncommand = "dns -p ${password}"\n`;
  const changes = new RunningConfig(read(text("s3cret"))).compare(read(text("geheim")));
  assert.deepEqual(changes.map(({ key }) => key), ["raft.leader-start-command", "publish.command"]);
  assert.doesNotMatch(JSON.stringify(changes), /s3cret|geheim/);
});

function settingsOf(text: string): Readonly<Record<string, readonly unknown[]>> {
  const read = readConfigText(text);
  assert.ok(read.kind === "config");
  return Object.fromEntries(
    effectiveSettings(read).map(({ section, key, value, origin }) => [
      `${section}.${key}`,
      [value, origin],
    ]),
  );
}

Deno.test("effectiveSettings() reports the origin of each value", () => {
  const settings = settingsOf(`[server]
endpoint = "10.0.0.1:8801"
[raft]
heartbeat-timeout = 300
election-timeout = 3000
admit-defeat-hearbeat-count = 3
lease-timeout = 2000
[vip]
address = "10.0.0.9"
interface = "eth0"
`);
  assert.deepEqual(settings["server.endpoint"], ["10.0.0.1:8801", "file"]);
  assert.deepEqual(settings["raft.election-timeout"], [3000, "file"]);
  assert.deepEqual(settings["raft.lease-timeout"], [900, "derived"], "3 heartbeats shorten it");
  assert.deepEqual(settings["raft.fence-timeout"], [500, "derived"]);
  assert.deepEqual(settings["rpc.bind"], ["10.0.0.1", "derived"]);
  assert.deepEqual(settings["vip.prefix"], [24, "default"]);
  assert.deepEqual(settings["vip.lease"], [2000, "derived"]);
  assert.deepEqual(settings["raft.admit-defeat-hearbeat-count"], [3, "file"], "released name");
  assert.deepEqual(settings["mysql.port"], [3306, "default"]);
  assert.deepEqual(settings["mysql.socket"], [null, "default"]);
});

Deno.test("effectiveSettings() never contains a password", () => {
  const settings = settingsOf(`[mysql]\npasswd = "s3cret"\n`);
  assert.deepEqual(settings["mysql.passwd"], ["(hidden)", "file"]);
  assert.deepEqual(settings["replication.passwd"], ["", "default"]);
  assert.doesNotMatch(JSON.stringify(settings), /s3cret/);
});
