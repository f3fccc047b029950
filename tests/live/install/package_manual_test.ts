/**
 * The manual's routine jobs as they are written, on Debian hosts with Debian's mysql-server, under
 * writes. Each job reports its commands, client errors and checksums.
 */
import assert from "node:assert/strict";
import { Ledger } from "../../../lab/ledger.ts";
import { FixedLocator, Locator } from "../../../lab/locator.ts";
import { assertSafe, assertSameData, isWritable, tableChecksums } from "../../../lab/safety.ts";
import { writtenIntegers } from "../../../lab/verdict.ts";
import { waitFor } from "../../../lab/wait.ts";
import { Workload, workloadSchema } from "../../../lab/workload.ts";
import { succeeded } from "../../../lib/process.ts";
import { skippable } from "../../programs.ts";
import { createTable, inserts } from "../recovery/recovery_lab.ts";
import { type DebianHost, DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";
import { codeBlocks, Operator, print } from "./manual.ts";

const account = { user: "shop", password: "of-the-shop" };

interface Site {
  readonly hosts: DebianHosts;
  readonly ledger: Ledger;
  members: readonly DebianHost[];
}

interface Job {
  readonly name: string;
  readonly run: (site: Site, operator: Operator) => Promise<void>;
  readonly commandsMax?: number;
  /** Clients stay connected to the primary, and must see no error. */
  readonly undisturbed?: true;
}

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

Deno.test(
  skippable("the manual adopts servers and replaces one", whyNoDebianHosts()),
  async (test) => {
    await using hosts = await DebianHosts.open(4);
    await startReplication(hosts);
    await runJobs(test, hosts, [
      { name: "adopt", run: adopt, commandsMax: 8, undisturbed: true },
      { name: "replace the first host", run: replace, commandsMax: 3 },
      { name: "reboot every host", run: reboot },
    ]);
  },
);

Deno.test(
  skippable("the manual operates a cluster, and uninstalls it", whyNoDebianHosts()),
  async (test) => {
    await using hosts = await DebianHosts.open(4);
    await runJobs(test, hosts, [
      { name: "install", run: install },
      { name: "set up backups", run: setUpBackups, commandsMax: 1, undisturbed: true },
      { name: "rotate both passwords", run: rotatePasswords, commandsMax: 2, undisturbed: true },
      { name: "change a variable", run: changeVariable, undisturbed: true },
      { name: "change an agent key", run: changeAgentKey },
      { name: "get a dropped table back", run: recoverTable, commandsMax: 3, undisturbed: true },
      { name: "replace the first host", run: replace, commandsMax: 3 },
      { name: "promote the new host", run: promoteNewHost },
      { name: "uninstall", run: uninstall, commandsMax: 4, undisturbed: true },
    ]);
  },
);

Deno.test(skippable("the manual recovers a lost cluster", whyNoDebianHosts()), async (test) => {
  await using hosts = await DebianHosts.open(6);
  await runJobs(test, hosts, [
    { name: "install", run: install },
    { name: "set up backups", run: setUpBackups, undisturbed: true },
    { name: "change settings", run: changeSettings, undisturbed: true },
    { name: "recover a lost cluster", run: recoverCluster, commandsMax: 10 },
    { name: "back up the recovered cluster", run: continueBackups, undisturbed: true },
  ]);
});

async function changeSettings({ hosts }: Site, operator: Operator): Promise<void> {
  await operator.type(hosts.host(1), "xenon cluster set max_connections=321 time_zone=+09:00");
  await operator.type(hosts.host(1), "xenon config set repository.keep-days 90 --cluster");
}

/** Only the repository and its key remain. */
async function recoverCluster(site: Site, operator: Operator): Promise<void> {
  const { hosts, members: lost } = site;
  const primary = await primaryOf(lost);
  await primary.sql("CREATE DATABASE latest");
  await waitFor(async () =>
    /--before/.test(await primary.must("xenon backup find --text latest")) &&
    /"repository.keep-days":90/.test(await primary.must("cat /backup/xenon/catalog/leases/*"))
  );
  const checksums = await tableChecksums(primary);
  Deno.copyFileSync(
    primary.systemd.path("/etc/xenon/backup.key"),
    hosts.host(4).systemd.path("/root/backup.key"),
  );
  for (const host of lost) await host.powerOff();
  site.members = hosts.all.slice(3);
  operator.firstHost = 4;
  await operator.follow("backup.md", "Recover a lost cluster", site.members);
  assert.deepEqual(await tableChecksums(await primaryOf(site.members)), checksums);
}

async function continueBackups({ hosts, members }: Site): Promise<void> {
  const last = hosts.host(6);
  const list = await last.must("xenon cluster set");
  for (const entry of [/max_connections.*321/, /time_zone.*09:00/]) assert.match(list, entry);
  for (const host of members) {
    assert.match(await host.must("grep keep-days /etc/xenon/xenon.toml"), /90/);
    const [row] = await host.sql("SELECT @@max_connections AS most, @@GLOBAL.time_zone AS zone");
    assert.deepEqual({ ...row }, { most: "321", zone: "+09:00" });
  }
  await (await primaryOf(members)).sql("CREATE DATABASE recovered");
  await waitFor(async () => {
    const found = await last.run(
      "xenon backup find --text recovered; grep '\"history\":2' /backup/xenon/catalog/backups/*",
    );
    return succeeded(found) && /--before/.test(found.stdoutTail);
  });
}

async function setUpBackups({ hosts, members }: Site, operator: Operator): Promise<void> {
  await hosts.host(1).refuses("runuser -u nobody xenon join", /with sudo/);
  await hosts.host(1).refuses("runuser -u nobody xenon init", /with sudo/);
  await hosts.host(1).refuses("xenon backup setup /var/backups", /mount the same directory/);
  await hosts.host(1).must("test ! -e /var/backups/repository.json");
  await operator.follow("backup.md", "Set up a repository", members.slice(1));
  await hosts.host(1).must("test -s /etc/xenon/backup.key.unused-*");
}

function rotatePasswords({ members }: Site, operator: Operator): Promise<void> {
  return operator.follow("security.md", "Rotate the MySQL passwords", members);
}

async function changeVariable({ members }: Site, operator: Operator): Promise<void> {
  await operator.follow("maintenance.md", "Change a MySQL variable", members);
  // `join` must offer this one.
  for (const host of members) await host.sql("SET PERSIST sql_mode = 'STRICT_ALL_TABLES'");
}

async function changeAgentKey({ hosts, members }: Site, operator: Operator): Promise<void> {
  await operator.type(hosts.host(1), "xenon config set mysql.applier-workers 8 --cluster");
  const isPending = async () =>
    /agent needs a restart/.test((await hosts.host(1).run("xenon status")).stdoutTail);
  await waitFor(isPending);
  for (const host of await primaryLast(members)) {
    await operator.type(host, "systemctl restart xenon");
  }
  await waitFor(async () => !await isPending());
}

async function recoverTable({ members }: Site, operator: Operator): Promise<void> {
  const primary = await primaryOf(members);
  const checksum = async () => (await tableChecksums(primary)).get("`shop`.`orders`");
  await primary.sql(...createTable, ...inserts(50));
  const before = await checksum();
  await primary.sql("DROP TABLE shop.orders");
  await waitFor(async () =>
    /--before/.test(await primary.must("xenon backup find --table shop.orders --text drop"))
  );
  await operator.follow("backup.md", "Get a dropped table back", await primaryLast(members));
  assertSafe(await checksum() === before, "the copied table differs");
}

/** It must have the cluster's variables, and archive with its key. */
async function promoteNewHost({ hosts }: Site, operator: Operator): Promise<void> {
  const old = hosts.host(2);
  const added = hosts.host(4);
  await old.must(
    `nft 'add table inet test; add chain inet test input { type filter hook input priority 0; };
    add rule inet test input ip saddr ${added.address} tcp dport 3306 tcp flags syn drop'`,
  );
  await added.refuses(
    `xenon mysql rebuildme --dry-run --from ${old.address}`,
    /^(?!.*xtrabackup).*open port 3306/is,
  );
  await old.must("nft delete table inet test");
  await operator.type(old, `xenon switchover --to ${added.name}`);
  const [row] = await added.sql(
    "CREATE DATABASE promoted",
    "SELECT @@GLOBAL.time_zone AS zone, @@GLOBAL.sql_mode AS mode",
  );
  assert.deepEqual({ ...row }, { zone: "+00:00", mode: "STRICT_ALL_TABLES" });
  await waitFor(async () => /--before/.test(await old.must("xenon backup find --text promoted")));
}

async function uninstall({ hosts, members }: Site, operator: Operator): Promise<void> {
  const key = await hosts.host(2).must("sha256sum /etc/xenon/backup.key");
  await hosts.host(4).refuses("apt-get purge xenon", /xenon cluster release/);
  await operator.follow("install.md", "Uninstall", members);
  for (const host of members) {
    assert.equal(await host.must("sha256sum /etc/xenon/backup.key; test ! -e /etc/xenon/tls"), key);
    assert.equal(
      await host.must("systemctl is-enabled mysql; systemctl show -P Restart mysql"),
      "enabled\non-failure",
    );
  }
  await hosts.host(2).reboot();
  await waitFor(async () => succeeded(await hosts.host(2).run("systemctl is-active mysql")));
}

async function install({ members }: Site, operator: Operator): Promise<void> {
  await operator.follow("install.md", "Install", members);
  await (await primaryOf(members)).sql(...workloadSchema(account));
}

async function adopt({ members }: Site, operator: Operator): Promise<void> {
  const before = await mysqlPids(members);
  await operator.follow("adopt.md", "Adopt existing replication", members);
  assert.deepEqual(await mysqlPids(members), before);
}

async function replace(site: Site, operator: Operator): Promise<void> {
  await site.hosts.host(1).powerOff();
  site.members = site.hosts.all.slice(1);
  const primary = await primaryOf(site.members.slice(0, 2));
  const unacknowledged = () => primary.sql("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_no_tx'");
  const before = await unacknowledged();
  await operator.follow("members.md", "Replace a dead host", site.members);
  assert.deepEqual(await unacknowledged(), before);
}

async function upgradeMysql({ members }: Site, operator: Operator): Promise<void> {
  const [setting = ""] = codeBlocks("maintenance.md", "Upgrade MySQL", "toml");
  for (const host of members) {
    const path = host.systemd.path("/etc/xenon/xenon.toml");
    Deno.writeTextFileSync(path, Deno.readTextFileSync(path).replace(/^\[mysql\]\n/m, setting));
    await host.must("xenon config reload");
  }
  await upgrading(
    members,
    "mysql-server",
    () => operator.follow("maintenance.md", "Upgrade MySQL", members),
  );
}

async function upgradePackages({ members }: Site, operator: Operator): Promise<void> {
  await upgrading(members, "mysql-server", async () => {
    for (const host of await primaryLast(members)) {
      await operator.follow("maintenance.md", "Package upgrades", [host]);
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
      await operator.follow("upgrade.md", "Upgrade xenon", [host]);
    }
  });
  assert.deepEqual(await mysqlPids(members), before);
}

async function reboot({ members }: Site): Promise<void> {
  for (const host of await primaryLast(members)) {
    await host.reboot();
    await waitFor(async () => succeeded(await host.run("systemctl is-active xenon")));
    await host.must("xenon cluster status --wait --timeout 300");
  }
}

/** A failed job ends the test, and prints the agents' logs. */
async function runJobs(
  test: Deno.TestContext,
  hosts: DebianHosts,
  jobs: readonly Job[],
): Promise<void> {
  const site = { hosts, ledger: new Ledger(), members: hosts.all.slice(0, 3) };
  for (const job of jobs) {
    if (await test.step(job.name, (step) => runJob(step, site, job))) continue;
    for (const host of site.members.filter(({ powered }) => powered)) {
      print(await host.must("hostname; journalctl -u xenon -u mysql -o cat -n 80"));
    }
    return;
  }
}

async function runJob(
  test: Deno.TestContext,
  site: Site,
  { name, run, commandsMax = Infinity, undisturbed }: Job,
): Promise<void> {
  const { hosts, ledger } = site;
  const locator = undisturbed
    ? new FixedLocator(`${(await primaryOf(site.members)).address}:3306`)
    : new Locator(hosts.all.map(({ id }) => id));
  const pace = { writers: 1, everyMs: 100, timeoutMs: 30_000 };
  await using workload = new Workload({ locator, ownsLocator: true, ledger, account, ...pace });
  const operator = new Operator(hosts);
  const earlierWrites = ledger.acknowledged.length;
  // A new installation has no clients before it is complete.
  const isInstallation = run === install || run === recoverCluster;
  if (isInstallation) await run(site, operator);
  workload.start();
  await workload.waitForWrites();
  if (!isInstallation) await run(site, operator);
  await workload.waitForWrites(10);
  await workload.stop();
  if (run !== uninstall) await waitHealthy(site);
  const checksum = await verify(site);
  const { commands, prompts } = operator;
  const writes = ledger.acknowledged.length - earlierWrites;
  // The test runner hides output, but logs the names of steps.
  await test.step(
    `${name}: ${commands} commands, ${prompts} prompts, ${writes} writes, ` +
      `${workload.errors.length} client errors; every member has ${checksum}`,
    () => {
      assert.ok(commands <= commandsMax, `${commands} commands`);
      if (undisturbed) assert.deepEqual(workload.errors, []);
    },
  );
}

async function waitHealthy({ members }: Site): Promise<void> {
  const primary = await primaryOf(members);
  const { status } = JSON.parse(
    await primary.must("xenon cluster status --wait --timeout 300 -o json"),
  );
  assert.equal(status.length, members.length);
}

/** Checks that the members have the same data, and returns its checksum. */
async function verify({ members, ledger }: Site): Promise<string | undefined> {
  const primary = await primaryOf(members);
  await assertSameData(members);
  const present = await writtenIntegers(primary);
  const lost = ledger.acknowledged.filter(({ integer }) => !present.has(integer));
  assertSafe(lost.length === 0, `${lost.length} acknowledged writes are lost`);
  for (const host of members) {
    const [own] = await host.sql("SELECT @@gtid_executed AS gtids");
    const [extra] = await primary.sql(
      `SELECT GTID_SUBTRACT('${own?.["gtids"]}', @@gtid_executed) AS gtids`,
    );
    assertSafe(
      extra?.["gtids"] === "",
      `${host.name} has the errant transactions ${extra?.["gtids"]}`,
    );
  }
  return (await tableChecksums(primary)).get("`xenon_demo`.`numbers`");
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

/** Asynchronous replication from the first host to the next two, without xenon. */
async function startReplication(hosts: DebianHosts): Promise<void> {
  const source = hosts.host(1);
  await Promise.all([1, 2, 3].map((number) =>
    hosts.host(number).must(
      `printf '%s\\n' '[mysqld]' server_id=${number} 'bind-address=*' gtid_mode=ON \\
        enforce_gtid_consistency=ON >/etc/mysql/mysql.conf.d/replication.cnf
      systemctl restart mysql`,
    )
  ));
  await source.sql(
    "CREATE USER replica IDENTIFIED BY 'of-the-replicas'",
    "GRANT REPLICATION SLAVE ON *.* TO replica",
    ...workloadSchema(account),
  );
  for (const replica of hosts.all.slice(1, 3)) {
    await replica.sql(
      `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${source.address}', SOURCE_USER = 'replica',
        SOURCE_PASSWORD = 'of-the-replicas', SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1`,
      "START REPLICA",
      "SET PERSIST read_only = ON",
    );
  }
}

function primaryOf(members: readonly DebianHost[]): Promise<DebianHost> {
  return waitFor(async () => {
    return members[(await Promise.all(members.map(isWritable))).indexOf(true)];
  }, "no server is writable");
}

async function primaryLast(members: readonly DebianHost[]): Promise<readonly DebianHost[]> {
  const primary = await primaryOf(members);
  return [...members.filter((host) => host !== primary), primary];
}

function mysqlPids(hosts: readonly DebianHost[]): Promise<readonly string[]> {
  return Promise.all(
    hosts.map((host) => host.must("systemctl show --property=MainPID --value mysql")),
  );
}
