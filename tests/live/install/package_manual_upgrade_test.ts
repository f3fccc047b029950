/** The manual's installation, upgrades and reboots; see manual_jobs.ts. */
import assert from "node:assert/strict";
import { assertSafe, isWritable } from "../../../sandbox/safety.ts";
import { skippable } from "../../programs.ts";
import { type DebianHost, DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";
import { codeBlocks } from "../../lab/code_blocks.ts";
import type { Operator } from "./manual.ts";
import { install, mysqlPids, primaryLast, reboot, runJobs, type Site } from "./manual_jobs.ts";

Deno.test(
  skippable("the manual installs and upgrades a cluster", whyNoDebianHosts()),
  async (test) => {
    await using hosts = await DebianHosts.open(3);
    await runJobs(test, hosts, [
      { name: "install", run: install, commandsMax: 8 },
      { name: "upgrade MySQL with apt-get alone", run: upgradePackages },
      { name: "upgrade MySQL", run: upgradeMysql, commandsMax: 1 },
      { name: "upgrade a stopped MySQL", run: upgradeStopped },
      { name: "upgrade xenon", run: upgradeXenon },
      { name: "reboot every host", run: reboot },
    ]);
  },
);

async function upgradeMysql({ members }: Site, operator: Operator): Promise<void> {
  const [setting = ""] = codeBlocks("upgrade-mysql.md", "Upgrade MySQL", "toml");
  for (const host of members) {
    const path = host.systemd.path("/etc/xenon/xenon.toml");
    Deno.writeTextFileSync(path, Deno.readTextFileSync(path).replace(/^\[mysql\]\n/m, setting));
    await host.must("xenon config reload");
  }
  await upgrading(
    members,
    "mysql-server",
    () => operator.follow("upgrade-mysql.md", "Upgrade MySQL", members),
  );
}

async function upgradePackages({ members }: Site, operator: Operator): Promise<void> {
  await upgrading(members, "mysql-server", async () => {
    for (const host of await primaryLast(members)) {
      await operator.follow("upgrade-mysql.md", "Package upgrades", [host]);
    }
  });
}

async function upgradeStopped({ members }: Site, operator: Operator): Promise<void> {
  const [replica] = await primaryLast(members);
  assert.ok(replica);
  await operator.type(replica, "systemctl stop mysql");
  await operator.type(replica, "apt-get install --reinstall mysql-server");
  assert.match(await replica.must("xenon mysql status -o json"), /an operator stopped MySQL/);
  assert.deepEqual(await mysqlPids([replica]), ["0"]);
  await operator.type(replica, "systemctl start mysql");
  assertSafe(!await isWritable(replica), "a restarted server is writable");
}

async function upgradeXenon({ members }: Site, operator: Operator): Promise<void> {
  const before = await mysqlPids(members);
  await upgrading(members, "xenon", async () => {
    for (const host of await primaryLast(members)) {
      await operator.follow("upgrade.md", "Upgrade host by host", [host]);
    }
  });
  assert.deepEqual(await mysqlPids(members), before);
}

/** Records an older version as installed, so that apt has an upgrade, which `upgrade` must install. */
async function upgrading(
  members: readonly DebianHost[],
  name: string,
  upgrade: () => Promise<void>,
): Promise<void> {
  for (const host of members) {
    await host.must(
      `sed -i '/^Package: ${name}$/,/^$/ s/^Version: .*/&~old/' /var/lib/dpkg/status`,
    );
  }
  await upgrade();
  for (const host of members) {
    assert.doesNotMatch(await host.must(`dpkg-query --show ${name}`), /~old/);
    assert.equal(await host.must("dpkg --audit"), "");
  }
}
