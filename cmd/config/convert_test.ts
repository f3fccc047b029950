import assert from "node:assert/strict";
import { parseConfig } from "../../agent/config/config.ts";
import { convertConfig } from "./convert.ts";
import { parseLenientJson } from "../../agent/config/lenient_json.ts";

/** A typical radondb/xenon configuration, with comments. */
const guide = `{
  "server": { "endpoint": "192.168.0.109:8801" },  // this host
  "raft": {
    "meta-datadir": "raft.meta",
    "heartbeat-timeout": 1000,
    "election-timeout": 3000,
    "leader-start-command": "sudo ip a a 192.168.0.11/24 dev eth0 && arping -c 3 -A  192.168.0.11  -I eth0",
    "leader-stop-command": "sudo ip a d 192.168.0.11/24 dev eth0"
  },
  "mysql": {
    "admin": "root", "passwd": "s3cret-admin", "host": "localhost", "port": 5001,
    "basedir": "/usr", "defaults-file": "/etc/my5001.cnf", "ping-timeout": 1000,
    "master-sysvars": "super_read_only=0;read_only=0;sync_binlog=default;innodb_flush_log_at_trx_commit=default",
    "slave-sysvars": "super_read_only=1;read_only=1;sync_binlog=1000;innodb_flush_log_at_trx_commit=2"
  },
  "replication": { "user": "rep", "passwd": "s3cret-rep" },
  "backup": {
    "ssh-host": "192.168.0.109", "ssh-user": "mysql", "ssh-passwd": "s3cret-ssh", "ssh-port": 22,
    "backupdir": "/data/mysql5001", "xtrabackup-bindir": "/usr/bin", "backup-iops-limits": 100000,
    "backup-use-memory": "1GB", "backup-parallel": 4
  },
  "rpc": { "request-timeout": 500 }, /* keep it small */
  "log": { "level": "INFO" }
}`;

function convert(text: string, withSecrets = true) {
  const json = parseLenientJson(text);
  assert.equal(json.kind, "value");
  return convertConfig(json.kind === "value" ? json.value : null, { withSecrets });
}

Deno.test("convertConfig() converts a typical configuration, including its timing", () => {
  const { toml, problems } = convert(guide);
  assert.deepEqual(problems, []);
  const result = parseConfig(toml);
  assert.ok(result.kind === "config");
  const { server, raft, mysql, replication, vip, backup, rpc } = result.config;
  assert.equal(server.id, "192.168.0.109:8801");
  assert.deepEqual([raft.heartbeatMs, raft.electionMs, mysql.pingMs, rpc.requestMs], [
    1000,
    3000,
    1000,
    500,
  ]);
  assert.deepEqual(vip, {
    readAddress: "",
    readLagMsMax: 5000,
    address: "192.168.0.11",
    prefix: 24,
    interface: "eth0",
    leaseMs: 2000,
  });
  assert.deepEqual([raft.leaderStartCommand, raft.leaderStopCommand], [null, null]);
  assert.equal(mysql.password.kind === "inline" && mysql.password.secret.reveal(), "s3cret-admin");
  assert.equal(replication.user, "rep");
  assert.deepEqual([backup.dataDirectory, backup.useMemory, backup.parallel], [
    "/data/mysql5001",
    "1GB",
    4,
  ]);
});

Deno.test("convertConfig() lists what it could not convert, without passwords", () => {
  const { toml, notes } = convert(guide, false);
  const text = notes.join("\n");
  assert.match(text, /^backup\.ssh-passwd: accepted, but has no effect: only ssh keys/m);
  assert.match(text, /^rpc\.secret-file: .* that file on every node/m);
  assert.match(text, /^vip: the agent manages 192\.168\.0\.11/m);
  assert.match(text, /^mysql\.passwd: passwords are not printed/m);
  assert.match(text, /^mysql\.master-sysvars: .*read_only/m, "what the agent decides itself");
  assert.doesNotMatch(`${toml}${text}`, /s3cret/);
});

Deno.test("convertConfig() matches keys without regard to case, and numbers in quotes", () => {
  const { toml, notes, problems } = convert(`{
    "Server": { "ENDPOINT": "10.0.0.1:8801" },
    "mysql": { "Port": "5001", "monitor-disabled": "true", "passwd": 17, "color": "red" },
    "extra": {}, "log": []
  }`);
  const result = parseConfig(toml);
  assert.ok(result.kind === "config");
  assert.deepEqual([result.config.server.id, result.config.mysql.port], ["10.0.0.1:8801", 5001]);
  assert.equal(result.config.mysql.monitored, false);
  const text = notes.join("\n");
  assert.deepEqual(problems, [
    "mysql.passwd: ignored, expected a quoted string, found another kind of value",
  ]);
  assert.match(text, /^mysql\.color: unknown key, ignored$/m);
  assert.match(text, /^extra: unknown section, ignored$/m);
  assert.match(text, /^log: not an object, ignored$/m);
});

Deno.test("convertConfig() uses the radondb/xenon defaults for unset keys, apart from the timing", () => {
  const { toml, notes } = convert("{}");
  const result = parseConfig(toml);
  assert.ok(result.kind === "config");
  const { raft, mysql, server } = result.config;
  assert.deepEqual([raft.heartbeatMs, raft.electionMs], [200, 3000]);
  assert.equal(server.id, "127.0.0.1:8080");
  assert.equal(mysql.mysqldPath, "/u01/mysql_20160606/bin/mysqld");
  assert.match(
    notes.join("\n"),
    /^backup\.backupdir: not set, assumed .* default "\/u01\/backup"$/m,
  );
});

Deno.test("convertConfig() accepts every key that has no effect any more, and says why", () => {
  const { notes, problems } = convert(`{
    "server": { "endpoint": "10.0.0.1:8801", "enable-apis": true, "peer-address": ":6060" },
    "raft": { "candidate-wait-for-2nodes": 60000, "admit-defeat-hearbeat-count": 5 },
    "mysql": { "semi-sync-timeout-for-two-nodes": 10000 },
    "replication": { "gtid-purged": "a:1" },
    "backup": {
      "ssh-passwd": "s3cret", "basedir": "/usr", "mysqld-monitor-interval": 1000, "admin": "root"
    }
  }`);
  assert.deepEqual(problems, []);
  const ignored = notes.filter((note) => note.includes("accepted, but has no effect"))
    .map((note) => note.split(":")[0]);
  assert.deepEqual(ignored, [
    "server.enable-apis",
    "server.peer-address",
    "raft.candidate-wait-for-2nodes",
    "mysql.semi-sync-timeout-for-two-nodes",
    "replication.gtid-purged",
    "backup.ssh-passwd",
    "backup.basedir",
    "backup.mysqld-monitor-interval",
  ]);
  assert.match(notes.join("\n"), /^backup\.admin: ignored, mysql\.admin is used$/m);
});

Deno.test("convertConfig() assumes no default for a misspelled key or an invalid value", () => {
  const { toml, notes, problems } = convert(`{
    "server": { "endpoint": "\${YOUR-HOST}:8801" },
    "raft": { "heartbeat-timeuot": 500, "election-timeout": null },
    "mysql": { "host": "\${YOUR-MYSQL}", "port": "33o6" },
    "replicaton": { "user": "rep" }
  }`);
  assert.match(toml, /^endpoint = "\$\{YOUR-HOST\}:8801"$/m);
  assert.doesNotMatch(toml, /heartbeat|election|8080/);
  assert.doesNotMatch(notes.join("\n"), /^(server|raft)\..*not set/m);
  const shown = problems.join("\n");
  assert.match(shown, /^raft\.heartbeat-timeuot: unknown key, did you mean heartbeat-timeout\?$/m);
  assert.match(shown, /^raft\.election-timeout: ignored, expected .*, found null$/m);
  assert.match(shown, /^replicaton: unknown section, did you mean replication\?$/m);
  assert.match(shown, /^server\.endpoint: Expected .*, found "\$\{YOUR-HOST\}:8801"$/m);
  assert.match(shown, /^mysql\.port: Expected a port from 1 to 65535, found "33o6"$/m);
  assert.match(shown, /^mysql\.host: Expected .*, found "\$\{YOUR-MYSQL\}"$/m);
});

Deno.test("convertConfig() reports a result that needs corrections", () => {
  const { problems } = convert(
    `{ "raft": { "heartbeat-timeout": 2000, "election-timeout": 3000 } }`,
  );
  assert.match(problems.join("\n"), /Two heartbeats must fit into the lease/);
  assert.deepEqual(convert("[]").problems, ["The file is not a JSON object with sections"]);
});
