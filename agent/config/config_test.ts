import assert from "node:assert/strict";
import fc from "fast-check";
import { inspect } from "node:util";
import { type ConfigResult, describeConfigMessage, parseConfig } from "./config.ts";
import { nearestName } from "./nearest_name.ts";
import { settings } from "./config_schema.ts";
import type { Config } from "./config_shape.ts";

Deno.test("parseConfig() of a file of comments returns the defaults without warnings", () => {
  const result = parseConfig("# All as it comes.");
  assert.equal(result.kind, "config");
  if (result.kind !== "config") return;
  assert.deepEqual(result.warnings, []);
  const { server, raft, vip, rpc } = result.config;
  assert.equal(server.id, "127.0.0.1:8801");
  assert.deepEqual(
    [raft.heartbeatMs, raft.electionMs, raft.leaseMs, raft.fenceMs],
    [200, 3000, 2450, 500],
  );
  assert.equal(raft.leaderStartCommand, null);
  assert.equal(vip, null);
  assert.deepEqual(rpc, {
    hasDefaultSecret: true,
    requestMs: 500,
    secretFile: null,
    bindHost: "127.0.0.1",
    bindPort: null,
    agents: [],
  });
});

Deno.test("mysql.advertise replaces the host, and optionally the port", () => {
  const advertised = (line: string) => configOf(`[mysql]\nport = 3307\n${line}`).mysql.advertised;
  assert.deepEqual(advertised(""), { host: "127.0.0.1", port: 3307 });
  assert.deepEqual(advertised('advertise = "db.example"'), { host: "db.example", port: 3307 });
  assert.deepEqual(advertised('advertise = "[fd00::1]:13306"'), { host: "fd00::1", port: 13306 });
  for (const wrong of ["0.0.0.0", "a:0", "a b", "mysql://a"]) {
    assert.notEqual(parseConfig(`[mysql]\nadvertise = "${wrong}"`).kind, "config", wrong);
  }
});

Deno.test("parseConfig() accepts the timing of radondb/xenon", () => {
  const { raft, mysql, rpc } = configOf(`
[raft]
heartbeat-timeout = 1000
election-timeout = 3000
[mysql]
ping-timeout = 1000
[rpc]
request-timeout = 500
`);
  assert.deepEqual([raft.leaseMs, raft.fenceMs, mysql.hungMs, rpc.requestMs], [
    2450,
    500,
    3000,
    500,
  ]);
  const still = (line: string) => configOf(`[mysql]\n${line}`).mysql.diskTimeoutMs;
  assert.deepEqual(["", "disk-timeout = 15000", "disk-timeout = 100"].map(still), [
    3000,
    15_000,
    3000,
  ]);
  const { vip } = configOf(`
raft = { heartbeat-timeout = 1000, election-timeout = 3000 }
vip = { address = "192.168.0.11", interface = "eth0" }
`);
  assert.deepEqual(vip, {
    readAddress: "",
    readLagMsMax: 5000,
    address: "192.168.0.11",
    prefix: 24,
    hasDefaultPrefix: true,
    interface: "eth0",
    leaseMs: 2000,
  });
});

Deno.test("parseConfig() reports all errors at once, each with its position and a fix", () => {
  const shown = problemsOf(`[raft]
heartbeat-timeout = "fast"
  election_timeout = 1000
rejoin = "auto"

[server]
endpoint = "0.0.0.0:8801"

[mysqll]
port = 1

[mysql]
port = 70000
meta-datadir = "/x"
passwd = 12345
`);
  assert.deepEqual(shown, [
    'x.toml:2:1 raft.heartbeat-timeout: Expected a duration such as "200ms", from 10ms to 1h ' +
    'in whole milliseconds, found "fast"',
    "x.toml:3:3 raft.election_timeout: Unknown key, did you mean election-timeout?",
    'x.toml:4:1 raft.rejoin: Expected one of "rewind", "manual", "rebuild", found "auto"',
    "x.toml:7:1 server.endpoint: Expected the address at which other nodes reach this " +
    'agent, such as "192.168.0.1:8801" (to listen on all addresses, also set rpc.bind), ' +
    'found "0.0.0.0:8801"',
    "x.toml:9:1 mysqll: Unknown section, did you mean mysql?",
    "x.toml:13:1 mysql.port: Expected a port from 1 to 65535, found 70000",
    "x.toml:14:1 mysql.meta-datadir: Unknown key, it belongs in [raft]",
    "x.toml:15:1 mysql.passwd: Expected a quoted string, found another kind of value",
  ]);
});

Deno.test("parseConfig() checks that the settings fit together", () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    [
      "[raft]\nheartbeat-timeout = 1400",
      /:1:1 .*Two heartbeats must fit .* raise election-timeout to 3400 or/,
    ],
    ["[raft]\nadmit-defeat-hearbeat-count = 2", /:2:1 .*and remove raft.max-missed-heartbeats$/],
    [
      "[raft]\nlease-timeout = 2900",
      /:2:1 .*must be fenced before an election: lease-timeout 2900/,
    ],
    ["[raft]\nfence-timeout = 2900\nlease-timeout = 500", /raise election-timeout to 3450 or more/],
    ["[raft]\nlease-timeout = 2500", /lease-timeout 2500 \+ fence-timeout 500 must be less than/],
    ["[raft]\nheartbeat-timeout = 1225", /Two heartbeats must fit/],
    ["[rpc]\nrequest-timeout = 3000", /:2:1 .*must end before an election begins.*to 1500 or less/],
    [vipText(""), /:2:1 .*must expire before an election: set raft.election-timeout to 1200/],
    [vipText("lease = 1500", 3000), /whole seconds: set lease to 2000, found 1500/],
    [vipText("lease = 3000", 3000), /set raft.election-timeout to 3200 or more/],
    ['[vip]\naddress = "10.0.0.9"\n[raft]\nelection-timeout = 2000', /No interface for 10.0.0.9/],
    ['[vip]\ninterface = "eth0"', /:2:1 .*Interface without an address/],
    ['[vip]\naddress = "10.0.0.9/24"', /Expected an IP address without a prefix/],
    ['[mysql]\npasswd = "x"\npasswd-file = "/x"', /:2:1 .*Given twice: keep passwd-file/],
    [
      '[mysql]\nmaster-sysvars = "a=1; DROP TABLE t; b=2"',
      /Cannot read setting "DROP TABLE t": expected name=value/,
    ],
    ['[mysql]\nmaster-sysvars = "a=(SELECT 1)"', /Cannot read value of setting "a"/],
    ["port = 3306", /:1:1 port: Key is outside any section, it belongs in \[mysql\]/],
  ];
  for (const [text, reason] of cases) {
    const shown = problemsOf(text);
    assert.equal(shown.length, 1, `${text}\n${shown.join("\n")}`);
    assert.match(shown[0] ?? "", reason);
  }
});

Deno.test("parseConfig() gives advice that works", () => {
  for (let heartbeatMs = 200; heartbeatMs < 5000; heartbeatMs += 137) {
    const text = `[raft]\nheartbeat-timeout = ${heartbeatMs}\n`;
    const [shown] = parseConfig(text).kind === "config" ? [] : problemsOf(text);
    if (shown === undefined) continue;
    const electionMs = /election-timeout to (\d+)/.exec(shown)?.[1];
    configOf(`${text}election-timeout = ${electionMs}\n`);
  }
});

Deno.test("parseConfig() never lets a lease outlive an election, whatever the settings are", () => {
  const ms = fc.integer({ min: 20, max: 5000 });
  const settings = fc.record({
    "heartbeat-timeout": ms,
    "election-timeout": fc.integer({ min: 100, max: 10_000 }),
    "lease-timeout": ms,
    "fence-timeout": ms,
    "admit-defeat-hearbeat-count": fc.integer({ min: 1, max: 20 }),
  }, { requiredKeys: [] });
  let accepted = 0;
  fc.assert(
    fc.property(settings, (given) => {
      const lines = Object.entries(given).map(([key, value]) => `${key} = ${value}`);
      const result = parseConfig(`[rpc]\nrequest-timeout = 50\n[raft]\n${lines.join("\n")}`);
      if (result.kind === "wrong") return;
      accepted++;
      const { leaseMs, fenceMs, electionMs, heartbeatMs } = result.config.raft;
      assert.ok(leaseMs + fenceMs < electionMs);
      assert.ok(heartbeatMs * 2 < leaseMs);
    }),
    { numRuns: 1_000 },
  );
  assert.ok(accepted >= 30, `only ${accepted} of 1000 inputs were accepted`);
});

Deno.test("parseConfig() warns about radondb/xenon settings that have no effect", () => {
  const shown = warningsOf(`
[raft]
candidate-wait-for-2nodes = 60000
[mysql]
semi-sync-timeout-for-two-nodes = 300000
[replication]
gtid-purged = ""
[backup]
ssh-passwd = "hunter2"
mysqld-monitor-interval = 1000
`);
  assert.equal(shown.length, 5);
  assert.match(
    shown[0] ?? "",
    /^x.toml:3:1 raft.candidate-wait-for-2nodes: Has no effect \(use a wi/,
  );
  for (const line of shown) assert.ok(!line.includes("hunter2"), line);
});

Deno.test("parseConfig() ignores sysvars that promotion manages", () => {
  const text = `[mysql]
master-sysvars = "super_read_only=0;read_only=0;sync_binlog=default;innodb_flush_log_at_trx_commit=2"
slave-sysvars = "Rpl_Semi_Sync_Source_Enabled=OFF;sql_mode='A,B';sync_binlog=1000"
`;
  const { mysql } = configOf(text);
  assert.deepEqual(mysql.leaderSysvars.statements.map(({ sql }) => sql), [
    "SET GLOBAL `sync_binlog` = DEFAULT",
  ]);
  assert.deepEqual(mysql.followerSysvars.statements.map(({ sql }) => sql), [
    "SET GLOBAL `sql_mode` = 'A,B'",
    "SET GLOBAL `sync_binlog` = 1000",
  ]);
  assert.deepEqual(warningsOf(text).map((line) => line.replace(/: (promotion|\w+ is 2).*/, "")), [
    'x.toml:2:1 mysql.master-sysvars: Setting "super_read_only" is ignored',
    'x.toml:2:1 mysql.master-sysvars: Setting "read_only" is ignored',
    'x.toml:2:1 mysql.master-sysvars: Setting "innodb_flush_log_at_trx_commit" is ignored',
    'x.toml:3:1 mysql.slave-sysvars: Setting "rpl_semi_sync_source_enabled" is ignored',
  ]);
});

Deno.test("parseConfig() needs neither a cluster secret nor a replication password", () => {
  assert.deepEqual(warningsOf('[server]\nendpoint = "192.168.0.1:8801"\n'), []);
});

Deno.test("parseConfig() never shows a password: not in errors, not in the record", () => {
  const broken = [
    '[mysql]\npasswd = "hunter2\n',
    "[mysql]\npasswd = hunter2 ?\n",
    "[mysql]\npasswd: hunter2\n",
    "[mysql]\npasswd = “hunter2\n",
    "[mysql]\npasswd = ['hunter2']\n",
    '[mysql]\npasswd = "hunter2"\npasswd = "hunter2"\n',
    '[mysql]\npasswort = "hunter2"\n',
    '[mysql]\npasswd = "hunter2"\nport = 0\n',
    '[mysql]\npasswd = "hunter2"\npasswd-file = "/x"\n',
  ];
  for (const text of broken) {
    const result = parseConfig(text);
    assert.equal(result.kind, "wrong", text);
    assert.ok(!JSON.stringify(result).includes("hunter2"), JSON.stringify(result));
  }
  const config = configOf('[mysql]\npasswd = "hunter2"\n[replication]\npasswd = "hunter2"\n');
  assert.ok(!JSON.stringify(config).includes("hunter2"));
  assert.ok(!inspect(config, { depth: 9, showHidden: true }).includes("hunter2"));
  assert.ok(config.mysql.password.kind === "inline");
  assert.equal(config.mysql.password.secret.reveal(), "hunter2");
});

Deno.test("parseConfig() points at mistakes in the TOML itself", () => {
  const shown = problemsOf("[mysql]\nservice = mysql 8\n");
  assert.deepEqual(shown, [
    "x.toml:2:11 Invalid TOML: invalid value; found mysql 8 without " +
    'quotes: write service = "..."',
  ]);
  assert.deepEqual(problemsOf("[mysql]\nport = 1\nhost = 'a'\nport = 2"), [
    "x.toml:4:1 mysql.port appears twice, first in line 2: keep one of them",
  ]);
  assert.match(problemsOf(" \r\n")[0] ?? "", /^x.toml File is empty: restore it/);
  assert.match(
    problemsOf(`#${"x".repeat(300_000)}`)[0] ?? "",
    /^x.toml File has 300001 characters/,
  );
});

Deno.test("parseConfig() reads values as people type them", () => {
  const { server, mysql, raft } = configOf(
    "[server]\r\nendpoint\u00a0= 10.0.0.1:8801\r\n[mysql]\nadmin = “root ”\nport = '3307'\n" +
      'passwd = "a "\n[raft]\nwitness = "true"\n',
  );
  assert.equal(server.id, "10.0.0.1:8801");
  assert.deepEqual([mysql.admin, mysql.port, raft.witness], ["root", 3307, true]);
  assert.ok(mysql.password.kind === "inline");
  assert.equal(mysql.password.secret.reveal(), "a ");
});

Deno.test("parseConfig() reports placeholders and invalid characters", () => {
  assert.match(problemsOf('[mysql]\nhost = "10.0.0.1:3306"')[0] ?? "", /without a port, found/);
  assert.deepEqual(problemsOf('[mysql]\nservice = "${UNIT}"\nadmin = "<the admin>"\n'), [
    "x.toml:2:1 mysql.service: Contains the placeholder ${UNIT}: replace it with the real value",
    "x.toml:3:1 mysql.admin: Contains the placeholder <the admin>: replace it with the real value",
  ]);
  assert.match(problemsOf('[mysql]\nadmin = "J\ufffdrg"')[0] ?? "", /save the file as UTF-8/);
  const warned = warningsOf('[replication]\npasswd = " ${hunter2}\ufffd"\n').join("\n");
  assert.equal(warned.split("\n").length, 3, warned);
  assert.doesNotMatch(warned, /hunter2/);
  configOf('[raft]\nleader-start-command = "echo ${HOME}"');
});

Deno.test("parseConfig() finds keys in every notation", () => {
  const texts = [
    'raft.rejoin = "x"',
    'raft = { rejoin = "x" }',
    '"raft"."rejoin" = "x"',
    '[ raft ]\n"rejoin" = "x"',
    '[raft]\nleader-start-command = """\nrejoin = 1"""\nrejoin = "x"',
  ];
  const lines = texts.map((text) => /^x.toml:(\d+):/.exec(problemsOf(text).at(-1) ?? "")?.[1]);
  assert.deepEqual(lines, ["1", "1", "1", "2", "4"]);
});

Deno.test("every key rejects a value of the wrong type and says what it expects", () => {
  for (const { section, name, wanted } of settings) {
    const [shown] = problemsOf(`[${section}]\n${name} = [1]\n`);
    assert.ok(shown?.includes(`x.toml:2:1 ${section}.${name}: Expected ${wanted}`), shown);
  }
});

Deno.test("parseConfig() requires a name for the replication account", () => {
  const [shown = ""] = problemsOf('[replication]\nuser = ""\n');
  assert.match(shown, /replication\.user.*the name of the replication account/);
});

Deno.test("a renamed key works under either name, but not under both", () => {
  for (const name of ["switchover-check-command", "handover-check-command"]) {
    assert.equal(configOf(`[raft]\n${name} = "true"`).raft.switchoverCheckCommand, "true");
    const result = parseConfig(`[raft]\n\n${name} = 1`);
    assert.ok(result.kind === "wrong");
    assert.deepEqual(result.problems.map(({ key, line }) => [key, line]), [[
      "raft.handover-check-command",
      3,
    ]]);
  }
  assert.deepEqual(problemsOf("[mysql]\nadmit-defeat-ping-count = 3\nmax-missed-pings = 4"), [
    "x.toml:2:1 mysql.max-missed-pings: Also set by its old name: remove admit-defeat-ping-count",
  ]);
});

function problemsOf(text: string): readonly string[] {
  const result = parseConfig(text);
  assert.equal(result.kind, "wrong", text);
  return result.kind === "wrong"
    ? result.problems.map((remark) => describeConfigMessage("x.toml", remark))
    : [];
}

function warningsOf(text: string): readonly string[] {
  return right(text).warnings.map((remark) => describeConfigMessage("x.toml", remark));
}

function configOf(text: string): Config {
  return right(text).config;
}

function right(text: string): Extract<ConfigResult, { kind: "config" }> {
  const result = parseConfig(text);
  if (result.kind === "config") return result;
  throw new Error(
    `${text}\n${result.problems.map((one) => describeConfigMessage("x.toml", one)).join("\n")}`,
  );
}

function vipText(line: string, electionMs = 1000): string {
  const address = '[vip]\naddress = "10.0.0.9"\ninterface = "eth0"';
  return `${address}\n${line}\n[raft]\nelection-timeout = ${electionMs}\n`;
}

Deno.test("nearestName() corrects typos, and suggests nothing for unrelated words", () => {
  const known = ["heartbeat-timeout", "election-timeout", "admit-defeat-hearbeat-count", "port"];
  const cases: readonly (readonly [string, string | null])[] = [
    ["heartbeat_timeout", "heartbeat-timeout"],
    ["heartbeet-timout", "heartbeat-timeout"],
    ["admit-defeat-heartbeat-count", "admit-defeat-hearbeat-count"],
    ["PORT", "port"],
    ["prot", "port"],
    ["something-else", null],
    ["", null],
  ];
  for (const [word, name] of cases) assert.equal(nearestName(word, known), name, word);
  assert.equal(nearestName("sql_mdoe", ["sql_mode", "gtid_mode"]), "sql_mode");
});
