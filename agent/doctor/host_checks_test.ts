import assert from "node:assert/strict";
import {
  configOf,
  hostWith,
  loginWith,
  placeWith,
  serverWith,
} from "../../tests/fakes/host_facts.ts";
import { checkHost, type HostFacts } from "./host_checks.ts";

/** What is not good, as "severity name". */
function complaints(changes: Partial<HostFacts>): readonly string[] {
  return checkHost(hostWith(changes)).filter(({ severity }) => severity !== "good")
    .map(({ severity, name }) => `${severity} ${name}`);
}

/** The fix of the only complaint. */
function fixOf(changes: Partial<HostFacts>): string {
  const [first, ...more] = checkHost(hostWith(changes)).filter(({ severity }) =>
    severity !== "good"
  );
  assert.equal(more.length, 0);
  return first?.fix ?? "";
}

const vip = '[raft]\nelection-timeout = 1200\n[vip]\naddress = "10.0.0.100"\ninterface = "eth0"';

Deno.test("checkHost() has nothing to say against a good host, and tells what it saw", () => {
  assert.deepEqual(complaints({}), []);
  assert.deepEqual(complaints({ config: configOf(vip) }), []);
  assert.ok(checkHost(hostWith()).length > 20);
});

const cases: Readonly<Record<string, readonly [Partial<HostFacts>, string, RegExp]>> = {
  "no server": [
    { login: { kind: "silent", because: "connect ENOENT" } },
    "error server_silent",
    /^systemctl start mysql, or correct \[mysql\]/,
  ],
  "a refused login": [
    { login: { kind: "refused", because: "Access denied", cure: "check mysql.passwd" } },
    "error agent_login_failed",
    /^check mysql\.passwd$/,
  ],
  "a silent name server": [
    { login: { ...loginWith(), greetingMs: 10_012 } as HostFacts["login"] },
    "warning login_slow",
    /skip_name_resolve/,
  ],
  "filters": [
    { login: loginWith(serverWith({ filters: ["Replicate_Do_DB"] })) },
    "error server_unfit",
    /^remove them from my\.cnf$/,
  ],
  "an account that may not end root's sessions": [
    {
      login: loginWith(
        serverWith({ privileges: { account: "`x`@`%`", missing: [], sparesSystemUsers: true } }),
      ),
    },
    "warning privilege_missing",
    /^GRANT SYSTEM_USER/,
  ],
  "a setting": [
    { login: loginWith(serverWith({ gtidMode: "OFF" })) },
    "error setting",
    /^write "gtid_mode = ON" below \[mysqld\] in /,
  ],
  "another port than the configuration says": [
    { config: configOf("[mysql]\nport = 3307") },
    "error server_unreachable",
    /^write port = 3306 below \[mysql\]/,
  ],
  "an address where the server does not listen": [
    { reachable: false },
    "error server_unreachable",
    /bind_address is \*; see firewalls/,
  ],
  "a table without a key": [
    { login: loginWith(serverWith({}, { keylessTables: ["shop.log"] })) },
    "warning keyless_tables",
    /^give each a primary key$/,
  ],
  "no semi-sync": [{ semiSync: false }, "error semi_sync_missing", /install/],
  "a full disk": [{ scarceFolder: "/var/lib/mysql" }, "error disk_nearly_full", /free some space/],
  "neither clone nor xtrabackup": [
    { copies: { clone: false, xtrabackup: null, ssh: true, xbstream: false } },
    "warning copy_tool",
    /install Percona XtraBackup/,
  ],
  "another program at the agent's port": [{ port: "taken" }, "error agent_port", /^see who it is/],
  "an address of another host": [{ port: "foreign" }, "error agent_port", /ip address/],
  "a clock that nobody keeps": [{ clockKept: false }, "note clock_free", /set-ntp/],
  "a folder that cannot be written": [
    { closedFolders: [{ key: "log.file", path: "/var/log/xenon" }] },
    "error folder_closed",
    /log\.file/,
  ],
  "a server's unit that the agent's does not know": [
    { service: "mysql@1" },
    "warning unit_order",
    /^write After=mysql@1\.service/,
  ],
  "a unit that starts MySQL by itself": [
    { ownStart: { because: "systemd starts mysql", cure: 'say "systemctl disable mysql"' } },
    "warning unit_starts",
    /systemctl disable mysql/,
  ],
  "an interface that is not there": [
    { config: configOf(vip.replace("eth0", "eth7")) },
    "error virtual_address",
    /: eth0$/,
  ],
  "a virtual address of another network": [
    { config: configOf(vip.replace("10.0.0.100", "10.9.0.100")) },
    "warning virtual_address",
    /choose an address of that network/,
  ],
  "a program for the address that is missing": [
    { config: configOf(vip), addressPrograms: ["install the package iputils-arping"] },
    "error virtual_address",
    /^install the package iputils-arping$/,
  ],
  "clients who are left waiting": [
    { config: configOf(vip), refusesClients: false },
    "warning virtual_address",
    /^install the package nftables$/,
  ],
  "a user who may not change addresses": [
    { config: configOf(vip), unit: { after: ["mysql.service"], user: "mysql", capabilities: [] } },
    "error virtual_address",
    /AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW/,
  ],
};

for (const [name, [changes, complaint, fix]] of Object.entries(cases)) {
  Deno.test(`checkHost() finds ${name}, and says how to mend it`, () => {
    assert.deepEqual(complaints(changes), [complaint]);
    assert.match(fixOf(changes), fix);
  });
}

Deno.test("checkHost() asks for xtrabackup only where copies need it", () => {
  const absent = { clone: true, xtrabackup: null, ssh: true, xbstream: false };
  assert.deepEqual(complaints({ copies: absent }), []);
  const config = configOf('[backup]\nssh-key = "/root/key"');
  assert.deepEqual(complaints({ copies: absent, config }), ["warning copy_tool"]);
  const older = { clone: true, xtrabackup: "8.0.35-30", ssh: true, xbstream: true };
  assert.deepEqual(complaints({ copies: older, config }), ["warning copy_tool"]);
  const fitting = { ...older, xtrabackup: "9.7.0-1" };
  assert.deepEqual(complaints({ copies: fitting, config }), []);
});

Deno.test("a witness has no server to be checked", () => {
  const config = configOf("[raft]\nwitness = true");
  const sight = { config, login: null, reachable: null, copies: null, service: null };
  assert.deepEqual(complaints(sight), []);
});

Deno.test("what --fix writes goes with its finding", () => {
  const login = loginWith(serverWith({ gtidMode: "OFF" }), placeWith());
  const mends = checkHost(hostWith({ login })).flatMap(({ mend }) => mend ?? []);
  assert.deepEqual(mends, [{ kind: "line", name: "gtid_mode", value: "ON" }]);
});
