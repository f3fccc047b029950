/** The manual's installation, upgrade and removal on hosts that have only dist/xenon. */
import assert from "node:assert/strict";
import { workloadSchema } from "../../../sandbox/workload.ts";
import { storedText } from "../../fixtures/stored_hosts.ts";
import { skippable } from "../../programs.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { type DebianHost, DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";
import type { Operator } from "./manual.ts";
import {
  account,
  mysqlPids,
  primaryLast,
  primaryOf,
  reboot,
  runJobs,
  type Site,
} from "./manual_jobs.ts";

const built = new URL("../../../dist/xenon", import.meta.url).pathname;
const oldVersion = "0.9.0";
const unit = "/etc/systemd/system/xenon.service";
const otherHook = "/etc/systemd/system/other.service.d";
const hook = "/etc/systemd/system/mysql.service.d/xenon-switchover.conf";

Deno.test(
  skippable(
    "the single file installs, upgrades and removes a cluster",
    whyNoDebianHosts() ?? await whyReleaseMissing(oldVersion),
  ),
  async (test) => {
    await using hosts = await DebianHosts.open(3, built);
    await test.step("obstacles are found before MySQL restarts", () => refuse(hosts));
    await runJobs(test, hosts, [
      { name: "install", run: install, cluster: "created", commandsMax: 3 },
      { name: "restart the primary's MySQL", run: restartPrimary },
      { name: "upgrade", run: upgrade },
      { name: "move two hosts to the package", run: moveToPackage },
      { name: "reboot every host", run: reboot },
      { name: "uninstall", run: uninstall, cluster: "dissolved" },
    ]);
  },
);

async function refuse(hosts: DebianHosts): Promise<void> {
  const host = hosts.host(1);
  const before = await mysqlPids([host]);
  const init = `./xenon init --invite ${hosts.host(2).address}`;
  await host.must(`unshare --mount sh -c 'mount -t tmpfs tmpfs /run/systemd; ./xenon install'
    test ! -e ${unit}; xenoncli version`);
  await host.must("systemctl mask xenon");
  await host.refuses(init, /systemctl unmask xenon/);
  await host.must("systemctl unmask xenon; mkdir -m 777 /srv/open");
  await host.refuses(`${init} --config /srv/open/xenon.toml`, /can write to \/srv\/open/);

  await host.must(`printf '[Service]\\nExecStart=/srv/open/xenon agent\\n' >${unit}
    systemctl daemon-reload`);
  await host.refuses(init, /set ExecStart of xenon.service to \/usr\/local\/bin\/xenon agent/);
  await host.must(`rm ${unit}; systemctl daemon-reload`);

  await host.must("mount --bind -o noexec /var/cache /var/cache");
  await host.refuses(`XENON_HOME=/root/cache ${init}`, /Environment=.*systemctl edit xenon/);
  await host.must(`umount /var/cache
    systemd-run --unit=other python3 -m http.server --bind ${host.address} 8801
    until ss -ltn | grep -q :8801; do sleep 0.1; done`);
  await host.refuses(init, /another program listens/);
  assert.deepEqual(await mysqlPids([host]), before);
  await host.must("systemctl stop other; ./xenon uninstall --yes");
  await assertRemoved(host);
}

/** The second host has its file from another user, and the third lets a group write to /usr/local. */
async function install({ hosts, members }: Site, operator: Operator): Promise<void> {
  await hosts.host(2).must("mv xenon /tmp; chown nobody /tmp/xenon; ln -s /tmp/xenon .");
  await hosts.host(3).must("chgrp staff /usr/local/bin; chmod 2775 /usr/local/bin");
  await operator.follow("install.md", "Install without a package", members);
  for (const host of members) {
    const program = host === hosts.host(3) ? "/usr/bin/xenon" : "/usr/local/bin/xenon";
    await host.must(`cmp xenon ${program}; rm -f xenon /tmp/xenon
      test "$(stat -c '%U %a' ${program})" = 'root 755'
      systemctl show -P ExecStart xenon | grep -F 'argv[]=${program} agent'
      systemctl show -P ExecStop mysql | grep -F ' ${program} '
      systemd-analyze verify ${unit}
      logrotate --debug /etc/logrotate.d/xenon
      xenoncli cluster status --wait --timeout 300`);
    await host.refuses("/usr/lib/xenon/publish/dns", /Option --server is missing/);
  }
  await (await primaryOf(members)).sql(...workloadSchema(account));
}

async function restartPrimary({ members }: Site): Promise<void> {
  const primary = await primaryOf(members);
  await primary.must("systemctl restart mysql");
  assert.notEqual(await primaryOf(members), primary);
  assert.match(await primary.must("xenon history -o json --timeout 60"), /"handed_over"/);
}

/** The first host has the previous release and files without a checksum, and the second edited ones. */
async function upgrade({ hosts, members }: Site, operator: Operator): Promise<void> {
  const before = await mysqlPids(members);
  const old = (await releasedProgram(oldVersion)).at(-1) ?? "";
  const first = hosts.host(1);
  const second = hosts.host(2);
  Deno.copyFileSync(old, first.systemd.path("/root/xenon"));
  Deno.writeTextFileSync(first.systemd.path(unit), storedText("0.7.0/xenon.service"));
  await first.must(`sed -i '$d' ${hook}; mkdir ${otherHook}
    sed 's|/usr/local/bin|/tmp|' ${hook} >${otherHook}/xenon-switchover.conf; systemctl daemon-reload
    install ./xenon /usr/local/bin/xenon; systemctl restart xenon
    xenon cluster status --wait --timeout 300`);
  assert.ok((await second.must("xenon version --all --timeout 60")).includes(oldVersion));
  const edited = await second.must(`sed -i 's/^WatchdogSec=.*/WatchdogSec=20/' ${unit}
    echo '# Reviewed' >>${hook}; cat ${unit} ${hook}`);
  const agentPid = () => second.must("systemctl show -P MainPID xenon");
  const current = await agentPid();
  for (const host of await primaryLast(members)) {
    Deno.copyFileSync(built, host.systemd.path("/root/xenon"));
    await operator.follow("upgrade.md", "Upgrade without a package", [host]);
  }
  assert.ok(!(await second.must("xenon version --all --timeout 60")).includes(oldVersion));
  await first.must(`grep -q Checksum ${unit}; grep -q Checksum ${hook}
    grep -q /usr/local/bin/xenon ${otherHook}/*; rm -r ${otherHook}`);
  assert.equal(await second.must(`cat ${unit} ${hook}`), edited);
  assert.equal(await agentPid(), current);
  assert.deepEqual(await mysqlPids(members), before);
}

async function moveToPackage({ hosts, members }: Site): Promise<void> {
  const before = await mysqlPids(members);
  for (const host of members) {
    Deno.copyFileSync(`${built}.deb`, host.systemd.path("/root/xenon.deb"));
  }
  const runsPackage =
    "grep -q /usr/lib/xenon/xenon.js /proc/$(systemctl show -P MainPID xenon)/cmdline";
  const first = hosts.host(1);
  await first.must(`dpkg --install xenon.deb; ${runsPackage}
    test ! -e ${unit}; test ! -e ${hook}; test -e /etc/systemd/system/*.wants/xenon.service
    test $(readlink -f /usr/local/bin/xenoncli) = /usr/bin/xenon`);
  for (const verb of ["install", "uninstall"]) {
    await first.refuses(`./xenon ${verb}`, /has the package/);
  }
  const second = hosts.host(2);
  assert.match(await second.must("dpkg --install xenon.deb 2>&1"), /still runs \/usr\/local\/bin/);
  await second.must(`xenon cluster status --wait --timeout 300
    rm ${unit}; dpkg --install xenon.deb; ${runsPackage}; test -L /usr/local/bin/xenon
    test -e /etc/systemd/system/*.wants/xenon.service`);
  assert.deepEqual(await mysqlPids(members), before);
}

async function uninstall({ hosts }: Site, operator: Operator): Promise<void> {
  const third = hosts.host(3);
  await third.refuses("xenon uninstall --yes", /xenon cluster release/);
  await operator.follow("duty.md", "Uninstall without a package", [third]);
  await hosts.host(1).must("dpkg --purge xenon");
  for (const host of [hosts.host(1), third]) {
    await assertRemoved(host);
    assert.equal(await host.must("systemctl is-enabled mysql"), "enabled");
  }
}

async function assertRemoved(host: DebianHost): Promise<void> {
  const left = await host.must(`find /etc/systemd /etc/tmpfiles.d /etc/logrotate.d /usr/local \\
    /usr/bin /usr/lib /var/cache /var/lib -maxdepth 3 -name 'xenon*' ! -path '/var/lib/mysql/*'
    ls /etc/xenon/secret 2>/dev/null || true; pgrep -a 'deno|xenon' || true`);
  assert.equal(left, "");
}
