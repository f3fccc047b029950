import assert from "node:assert/strict";
import {
  configOf,
  confiningProfile,
  hostWith,
  loginWith,
  placeWith,
  serverWith,
} from "../../../tests/fakes/host_facts.ts";
import { checkHost, checkTiming } from "./host.ts";
import { unboundVirtualIp } from "./remedies.ts";
import type { HostFacts } from "./host_facts.ts";
import { toJson } from "../registry/finding.ts";
import { parseConfig } from "../../config/config.ts";

/** The failed checks, as "severity name". */
function failures(changes: Partial<HostFacts>): readonly string[] {
  return checkHost(hostWith(changes)).map(toJson).filter(({ severity }) => severity !== "good")
    .map(({ severity, name }) => `${severity} ${name}`);
}

/** The fix of the only failed check. */
function fixOf(changes: Partial<HostFacts>): string {
  const [first, ...more] = checkHost(hostWith(changes)).map(toJson).filter(({ severity }) =>
    severity !== "good"
  );
  assert.equal(more.length, 0);
  return first?.fix ?? "";
}

const viaSudo = { access: "sudo", user: "mysql", announces: "works" } as const;
const vip = '[vip]\nlease = 2000\naddress = "10.0.0.100"\ninterface = "eth0"';

Deno.test("checkHost() passes a healthy host, and lists the passed checks", () => {
  assert.deepEqual(failures({}), []);
  assert.deepEqual(failures({ config: configOf(vip) }), []);
  assert.ok(checkHost(hostWith()).length > 20);
});

const cases: Readonly<Record<string, readonly [Partial<HostFacts>, string, RegExp]>> = {
  "no server": [
    { login: { kind: "silent", reason: "connect ENOENT" } },
    "error server_silent",
    /^systemctl start mysql, or correct \[mysql\]/,
  ],
  "a refused login": [
    { login: { kind: "refused", reason: "Access denied", remedy: "check mysql.passwd" } },
    "error agent_login_failed",
    /^check mysql\.passwd$/,
  ],
  "slow DNS": [
    { login: { ...loginWith(), greetingMs: 10_012 } as HostFacts["login"] },
    "warning login_slow",
    /skip_name_resolve/,
  ],
  "filters": [
    { login: loginWith(serverWith({ filters: ["Replicate_Do_DB"] })) },
    "error server_unfit",
    /^remove them from my\.cnf and restart$/,
  ],
  "an account that may not kill root's sessions": [
    {
      login: loginWith(
        serverWith({ privileges: { account: "`x`@`%`", missing: [], sparesSystemUsers: true } }),
      ),
    },
    "warning privilege_missing",
    /^run "GRANT SYSTEM_USER/,
  ],
  "a setting": [
    { login: loginWith(serverWith({ gtidMode: "OFF" })) },
    "error setting",
    /^add "gtid_mode = ON" to \[mysqld\] in /,
  ],
  "a port that differs from the configuration": [
    { config: configOf("[mysql]\nport = 3307") },
    "error server_unreachable",
    /^set port = 3306 in \[mysql\]/,
  ],
  "an address where the server does not listen": [
    { reachable: false },
    "error server_unreachable",
    /firewall and bind_address \(now \*\)/,
  ],
  "a table without a key": [
    { login: loginWith(serverWith({}, { keylessTables: ["shop.log"] })) },
    "warning keyless_tables",
    /^add a primary key to each$/,
  ],
  "no semi-sync": [{ semiSync: false }, "error semi_sync_missing", /install/],
  "a full disk": [{ fullDirectory: "/var/lib/mysql" }, "error disk_nearly_full", /free some space/],
  "neither clone nor xtrabackup": [
    { rebuildTools: { clone: false, xtrabackup: null, ssh: true, xbstream: false } },
    "warning copy_tool",
    /reinstall the MySQL server package/,
  ],
  "no answer at the agent's port": [{ port: "silent" }, "warning agent_port", /^check the load/],
  "another program at the agent's port": [{ port: "taken" }, "error agent_port", /^find it with/],
  "an address of another host": [{ port: "foreign" }, "error agent_port", /ip address/],
  "an unsynchronized clock": [{ clockSynchronized: false }, "note clock_free", /set-ntp/],
  "an AppArmor profile without the work directory": [
    { appArmor: confiningProfile },
    "warning folder_closed",
    /rwk,' >>\/etc\/apparmor.d\/local\/usr.sbin.mysqld && apparmor_parser -r /,
  ],
  "an AppArmor profile with only the work directory": [
    { appArmor: { ...confiningProfile, deniesWorkDirectory: false } },
    "note folder_closed",
    /^as root, run: printf/,
  ],
  "an AppArmor profile without a local file": [
    { appArmor: { ...confiningProfile, localFile: null } },
    "warning folder_closed",
    /^add the line .* to the profile in/,
  ],
  "an AppArmor rule without effect": [
    { appArmor: { ...confiningProfile, hasRule: true } },
    "warning folder_closed",
    /^remove any deny rule/,
  ],
  "a directory that cannot be written": [
    { unwritableDirectories: [{ key: "log.file", path: "/var/log/xenon" }] },
    "error folder_closed",
    /log\.file/,
  ],
  "a MySQL unit that is not ordered before the agent": [
    { service: "mysql@1" },
    "warning unit_order",
    /^add After=mysql@1\.service/,
  ],
  "a unit that starts MySQL without the agent": [
    {
      autoStart: { reason: "systemd starts mysql", remedy: 'run "systemctl disable mysql"' },
    },
    "warning unit_starts",
    /systemctl disable mysql/,
  ],
  "an interface that is not there": [
    { config: configOf(vip.replace("eth0", "eth7")) },
    "error virtual_address",
    /: eth0$/,
  ],
  "a virtual IP whose host's addresses cannot be listed": [
    { config: configOf(vip), addresses: [] },
    "error virtual_address",
    /"ip address" works/,
  ],
  "a virtual IP in another subnet": [
    { config: configOf(vip.replace("10.0.0.100", "10.9.0.100")) },
    "warning virtual_address",
    /choose an address in one of those subnets/,
  ],
  "a missing program for the virtual IP": [
    { config: configOf(vip), addressPrograms: ["install the package iputils-arping"] },
    "error virtual_address",
    /^install the package iputils-arping$/,
  ],
  "that clients would wait for a moved virtual IP": [
    { config: configOf(vip), refusesClients: false },
    "warning virtual_address",
    /^install the package nftables$/,
  ],
  "a user who may not change addresses": [
    {
      config: configOf(vip),
      vipPrivileges: { ...viaSudo, access: "none", refusal: "sudo is not installed" },
    },
    "error virtual_address",
    /"mysql ALL=\(ALL\) NOPASSWD: .usr.sbin.ip".*AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW/,
  ],
  "a unit that permits neither addresses nor sudo": [
    { config: configOf(vip), vipPrivileges: { ...viaSudo, access: "none", refusal: null } },
    "error virtual_address",
    /^run the agent as root, or with AmbientCapabilities/,
  ],
  "what an agent with only sudo cannot do": [
    { config: configOf(vip), vipPrivileges: viaSudo },
    "note virtual_address",
    /AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW/,
  ],
  "a user who may not announce the virtual IP": [
    { config: configOf(vip), vipPrivileges: { ...viaSudo, access: "direct", announces: "denied" } },
    "warning virtual_address",
    /setcap cap_net_raw\+ep .*arping/,
  ],
  "a hook whose address does not expire": [
    { config: configOf('leader-start-command = "sudo ip a a 10.0.0.100/24 dev eth0"') },
    "note virtual_address",
    /use \[vip\] instead/,
  ],
};

for (const [name, [changes, failure, fix]] of Object.entries(cases)) {
  Deno.test(`checkHost() finds ${name}, with its fix`, () => {
    assert.deepEqual(failures(changes), [failure]);
    assert.match(fixOf(changes), fix);
  });
}

Deno.test("checkHost() asks for xtrabackup only if rebuilds need it", () => {
  const absent = { clone: true, xtrabackup: null, ssh: true, xbstream: false };
  assert.deepEqual(failures({ rebuildTools: absent }), []);
  const config = configOf('[backup]\nssh-key = "/root/key"');
  assert.deepEqual(failures({ rebuildTools: absent, config }), ["warning copy_tool"]);
  const older = { clone: true, xtrabackup: "8.0.35-30", ssh: true, xbstream: true };
  assert.deepEqual(failures({ rebuildTools: older, config }), ["warning copy_tool"]);
  const fitting = { ...older, xtrabackup: "9.7.0-1" };
  assert.deepEqual(failures({ rebuildTools: fitting, config }), []);
});

Deno.test("a witness has no server to be checked", () => {
  const config = configOf("witness = true");
  const facts = { config, login: null, reachable: null, copies: null, service: null };
  assert.deepEqual(failures(facts), []);
});

Deno.test("a finding carries the change for --fix", () => {
  const login = loginWith(serverWith({ gtidMode: "OFF" }), placeWith());
  const fixes = checkHost(hostWith({ login })).flatMap(({ autoFix }) => autoFix ?? []);
  assert.deepEqual(fixes, [{ kind: "line", name: "gtid_mode", value: "ON" }]);
});

function parsed(text: string) {
  const result = parseConfig(text);
  assert.equal(result.kind, "config");
  return result.config;
}

const vipSection = '[vip]\naddress = "10.0.0.9"\ninterface = "eth0"\n';
const standard = "[raft]\nelection-timeout = 3000\n";

Deno.test("the two keys of the standard timing raise every limit above 2 s", () => {
  const config = parsed(`${standard}${vipSection}lease = 2000`);
  const { raft, mysql } = config;
  assert.deepEqual([raft.leaseMs, mysql.hungMs, mysql.stoppedMs], [2450, 3000, 3000]);
  assert.equal(checkTiming(config).severity, "good");
});

Deno.test("the fast timing keeps its limits, and doctor names the alternative", () => {
  const config = parsed(`[raft]\nelection-timeout = 1200\n${vipSection}`);
  const { raft, mysql } = config;
  assert.deepEqual([raft.leaseMs, mysql.hungMs, mysql.stoppedMs], [850, 1200, 260]);
  assert.match(checkTiming(config).fix ?? "", /election-timeout = 3000, then set vip.lease = 2000/);
});

Deno.test("explicit limits stay in force, and doctor names them", () => {
  const config = parsed(`${standard}max-missed-heartbeats = 10\n[mysql]\nmax-missed-pings = 2`);
  assert.deepEqual([config.raft.leaseMs, config.mysql.hungMs], [2000, 2000]);
  assert.match(checkTiming(config).fix ?? "", /max-missed-heartbeats.*max-missed-pings/);
});

Deno.test("a virtual IP must be covered by bind_address", () => {
  const isUnbound = (bindAddress: string, address: string) =>
    unboundVirtualIp({ port: 3306, bindAddress, skipNetworking: false, files: {} }, address) !==
      null;
  const bound = [
    "*",
    "::",
    "0.0.0.0",
    "0",
    "::ffff:10.0.0.100",
    "10.0.0.1, 10.0.0.100",
    "10.0.0.1",
    "db1",
    "127.0.0.1,10.0.0.1",
  ];
  assert.deepEqual(bound.filter((one) => isUnbound(one, "10.0.0.100")), bound.slice(6));
  assert.deepEqual(["*", "::", "fd00:0::9", "0.0.0.0"].filter((one) => isUnbound(one, "fd00::9")), [
    "0.0.0.0",
  ]);
});

Deno.test("no check says that a rewind could run while something else restarts mysqld", () => {
  const rewind = { kind: "ready", binaryLog: "binlog.000001" } as const;
  const supervisors = [{ name: "mysqld_safe", pid: 7, remedy: "end it", isCertain: true }];
  const names = (changes: Partial<HostFacts>) =>
    checkHost(hostWith({ rewind, ...changes })).map(({ name }) => name)
      .filter((name) => ["rewind", "unit_starts", "other_supervisor"].includes(name));
  assert.deepEqual(names({}), ["rewind", "unit_starts"]);
  assert.deepEqual(names({ supervisors }), ["other_supervisor"]);
  assert.deepEqual(names({ autoStart: { reason: "", remedy: "" } }), ["unit_starts"]);
});

Deno.test("authentication_policy is reported only if it affects the accounts that the agent creates", () => {
  const warns = (policy: string, granted = ["AUTHENTICATION_POLICY_ADMIN"]) => {
    const variables = new Map([["authentication_policy", policy]]);
    const login = loginWith(serverWith({}, { variables, granted: new Set(granted) }));
    return checkHost(hostWith({ login })).some(({ about, severity }) =>
      about === "authentication_policy" && severity !== "good"
    );
  };
  for (const policy of ["*,,", "*,*,*", "*:caching_sha2_password,authentication_webauthn,"]) {
    assert.ok(!warns(policy), policy);
  }
  assert.ok(warns("*,*,*", []));
  assert.ok(warns("authentication_ldap_simple,,"));
});

Deno.test("an explicit prefix that is longer than the subnet's is reported", () => {
  const addresses = [{
    interface: "eth0",
    address: "10.0.0.1",
    prefix: 22,
    validSeconds: Infinity,
  }];
  const fixesWith = (setting: string) => {
    const config = configOf(`[vip]\naddress = "10.0.0.100"\ninterface = "eth0"\n${setting}`);
    return checkHost(hostWith({ config, addresses }))
      .flatMap(({ name, fix }) => name === "virtual_address" && fix || []);
  };
  assert.match(fixesWith("prefix = 24").join(), /^set prefix = 22 /);
  for (const harmless of ["", "prefix = 22", "prefix = 32"]) {
    assert.deepEqual(fixesWith(harmless), []);
  }
  const ofHook = (prefix: number) => {
    const config = configOf(`leader-start-command = "ip a a 10.0.0.100/${prefix} dev eth0"`);
    return checkHost(hostWith({ config, addresses })).find(({ name }) =>
      name === "virtual_address"
    );
  };
  assert.match(ofHook(24)?.fix ?? "", /write \/22 in both hooks/);
  assert.deepEqual([24, 22, 32].map((one) => ofHook(one)?.severity), ["warning", "note", "note"]);
});

Deno.test("the rights of a caller other than the agent's user are not judged", () => {
  const rewind = { kind: "inaccessible", reason: "Permission denied (os error 13)" } as const;
  assert.match(fixOf({ rewind }), /run xenon as root/);
  assert.deepEqual(failures({ rewind, otherAgentUid: 0 }), ["note folder_closed"]);
});

Deno.test("a mysqld that does not run is one finding", () => {
  const rewind = { kind: "inaccessible", reason: "permission denied" } as const;
  assert.match(fixOf({ rewind, unusableProgram: "it is not executable" }), /^reinstall MySQL/);
});
