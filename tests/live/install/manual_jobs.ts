/**
 * The manual's routine jobs as they are written, on Debian hosts with Debian's mysql-server, under
 * writes. Each job reports its commands, client errors and checksums.
 */
import assert from "node:assert/strict";
import { Ledger } from "../../../sandbox/ledger.ts";
import { FixedLocator, Locator } from "../../../sandbox/locator.ts";
import { assertSafe, assertSameData, isWritable, tableChecksums } from "../../../sandbox/safety.ts";
import { writtenIntegers } from "../../../sandbox/verdict.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { Workload, workloadSchema } from "../../../sandbox/workload.ts";
import { succeeded } from "../../../lib/process.ts";
import type { DebianHost, DebianHosts } from "./debian_hosts.ts";
import { Operator, print } from "./manual.ts";

export const account = { user: "shop", password: "of-the-shop" };

export interface Site {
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
  /** There is no cluster before the job, or after it. */
  readonly cluster?: "created" | "dissolved";
}

/** Only the repository and its key remain. */
export async function recoverCluster(site: Site, operator: Operator): Promise<void> {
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
  await operator.follow("restore.md", "Recover a lost cluster", site.members);
  assert.deepEqual(await tableChecksums(await primaryOf(site.members)), checksums);
}

export async function setUpBackups({ hosts, members }: Site, operator: Operator): Promise<void> {
  await hosts.host(1).refuses("runuser -u nobody xenon join", /with sudo/);
  await hosts.host(1).refuses("runuser -u nobody xenon init", /with sudo/);
  await hosts.host(1).refuses("xenon backup setup /var/backups", /\/var\/backups.*next: mount /);
  await hosts.host(1).must("test ! -e /var/backups/repository.json");
  await operator.follow("backup.md", "Set up a repository", members.slice(1));
  await hosts.host(1).must("test -s /etc/xenon/backup.key.unused-*");
}

export async function uninstall({ hosts, members }: Site, operator: Operator): Promise<void> {
  const key = await hosts.host(2).must("sha256sum /etc/xenon/backup.key");
  await hosts.host(4).refuses("apt-get purge xenon", /xenon cluster release/);
  await operator.follow("duty.md", "Retire the cluster", members);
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

export async function install({ members }: Site, operator: Operator): Promise<void> {
  await operator.follow("install.md", "Install", members);
  await (await primaryOf(members)).sql(...workloadSchema(account));
}

export async function replace(site: Site, operator: Operator): Promise<void> {
  await site.hosts.host(1).powerOff();
  site.members = site.hosts.all.slice(1);
  const primary = await primaryOf(site.members.slice(0, 2));
  const unacknowledged = () => primary.sql("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_no_tx'");
  const before = await unacknowledged();
  await operator.follow("duty.md", "Replace a dead host", site.members);
  assert.deepEqual(await unacknowledged(), before);
}

export async function reboot({ members }: Site): Promise<void> {
  for (const host of await primaryLast(members)) {
    await host.reboot();
    await waitFor(async () => succeeded(await host.run("systemctl is-active xenon")));
    await host.must("xenon cluster status --wait --timeout 300");
  }
}

/** A failed job ends the test, and prints the agents' logs. */
export async function runJobs(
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
  { name, run, commandsMax = Infinity, undisturbed, cluster }: Job,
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
  const isInstallation = run === install || run === recoverCluster || cluster === "created";
  if (isInstallation) await run(site, operator);
  workload.start();
  await workload.waitForWrites();
  if (!isInstallation) await run(site, operator);
  await workload.waitForWrites(10);
  await workload.stop();
  if (run !== uninstall && cluster !== "dissolved") await waitHealthy(site);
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

export function primaryOf(members: readonly DebianHost[]): Promise<DebianHost> {
  return waitFor(async () => {
    return members[(await Promise.all(members.map(isWritable))).indexOf(true)];
  }, "no server is writable");
}

export async function primaryLast(members: readonly DebianHost[]): Promise<readonly DebianHost[]> {
  const primary = await primaryOf(members);
  return [...members.filter((host) => host !== primary), primary];
}

export function mysqlPids(hosts: readonly DebianHost[]): Promise<readonly string[]> {
  return Promise.all(
    hosts.map((host) => host.must("systemctl show --property=MainPID --value mysql")),
  );
}
