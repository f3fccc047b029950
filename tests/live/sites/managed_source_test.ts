/** A source that acts like a managed service: no clone, no global lock, and housekeeping tables. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import {
  followArguments,
  standbyAccountSql,
  startEmptySite,
  waitForLeader,
} from "../../lab/sites.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import {
  expectCommand,
  insertRows,
  runClient,
  runSteps,
  shopSql,
  takeSnapshot,
  waitForFailure,
} from "./steps.ts";

const promote = ["cluster", "promote"];
const follows = { output: /read-only standby of/ };
const verify = ["cluster", "verify", "--upstream"];
const serviceTables = ["rds_heartbeat2", "__az_replication_current_state__", "heartbeat"];
const ownerSql = ["CREATE USER IF NOT EXISTS owner", "GRANT ALL ON shop.* TO owner"];

interface Setup {
  readonly site: Cluster;
  readonly leader: ClusterNode;
  readonly source: ClusterNode;
  readonly follow: readonly string[];
}

Deno.test("a standby of a managed service", async (test) => {
  await using plain = await startCluster({ size: 1, bootstrap: false });
  await using site = await startEmptySite({ size: 1 });
  const [source] = plain.nodes;
  assert.ok(source);
  await source.sql(
    "SET GLOBAL read_only = OFF",
    ...standbyAccountSql,
    "REVOKE BACKUP_ADMIN, PROCESS ON *.* FROM standby",
    `CREATE USER admin IDENTIFIED BY '${source.setup.rootPassword}'`,
    "GRANT SELECT, SHOW VIEW, TRIGGER, EVENT ON *.* TO admin",
    ...shopSql,
    ...ownerSql,
    "CREATE DEFINER = owner TRIGGER shop.audit BEFORE INSERT ON shop.item FOR EACH ROW SET @id = NEW.id",
    ...serviceTables.map((name) => `CREATE TABLE mysql.${name} (id SERIAL)`),
  );
  await insertRows(source, 0);
  const leader = await waitForLeader(site);
  const follow = await followArguments(site, source.mysql);
  await runSteps(test, { site, leader, source, follow }, {
    "housekeeping tables are ignored, and a partial dump is found": loadPartly,
    "a source that returns from a snapshot ends replication permanently": diverge,
    "a second dump is loaded after --erase": loadAgain,
    "a forced promotion applies what a lock had blocked": forceAfterLock,
    "a forced promotion saves and names what it cannot apply": force,
  });
});

async function loadDump({ site, source, leader }: Setup): Promise<void> {
  const manual = Deno.readTextFileSync(new URL("../../../docs/standby.md", import.meta.url));
  const [, options] = /^mysqldump --host old-replica (.*) shop > dump.sql$/m.exec(manual) ?? [];
  await runClient(source, `mysqldump -uadmin ${options} shop > ${site.directory}/dump.sql`);
  await runClient(leader, `mysql < ${site.directory}/dump.sql`);
}

async function loadPartly(setup: Setup): Promise<void> {
  const { site, source, leader, follow } = setup;
  await loadDump(setup);
  await leader.sql("SET sql_log_bin = 0", "DELETE FROM shop.item WHERE id > 15");
  await expectCommand(site, follow, { output: /definers owner@% \(of shop.audit[^]*standby of/ });
  await source.sql(...serviceTables.map((name) => `INSERT INTO mysql.${name} VALUES ()`));
  await expectCommand(site, verify, { code: 1, output: /16 there, 20 on the upstream/ });
  await expectCommand(site, promote, { code: 1, output: /upstream .*: different/ });
  await leader.waitForStatus(({ suspect, unfit }) => !suspect && !unfit);
}

async function diverge({ site, source, leader, follow }: Setup): Promise<void> {
  const restore = await takeSnapshot(source);
  await insertRows(source, 100);
  assert.ok(await leader.catchUp(await source.executed()));
  await restore();
  await site.waitFor(() => leader.state().includes("the upstream lost"));
  await insertRows(source, 200, 40);
  await leader.stopAgent("SIGKILL");
  await leader.startAgent();
  await waitForFailure(leader, /the upstream lost.*only copy/);
  const output = /Cannot compare.*"xenon (cluster follow .*?)"/;
  const [, advice = ""] = output.exec(await expectCommand(site, verify, { code: 1, output })) ?? [];
  await expectCommand(site, [...advice.split(" "), ...follow.slice(-2)], {
    code: 1,
    output: /with --erase/,
  });
  await expectCommand(site, follow, { code: 1, output: /the upstream lost.*--erase/ });
}

async function loadAgain(setup: Setup): Promise<void> {
  const { site, source, leader, follow } = setup;
  await expectCommand(site, [...follow, "--erase"], {
    output: /only copy[^]*kept in \S*(\.xenon-old-\d+)[^]*only copy.*\1 [^]*empty and writable/,
  });
  await loadDump(setup);
  await expectCommand(site, follow, follows);
  const dryRun = (output: RegExp) =>
    expectCommand(site, [...promote, "--dry-run"], { code: 1, output });
  await dryRun(/loaded by hand.*privileges of .*owner@% on shop.*definers owner@%/);
  await source.sql(...ownerSql);
  await Promise.all([
    insertRows(source, 1_000, 500),
    expectCommand(site, verify, { output: /equal/ }),
  ]);
  await assertSameData([source, leader]);
  assert.doesNotMatch(await dryRun(/: equal/), /owner|incomplete/);
  // The service's administrator is not needed here, but only an operator can know that.
  await source.sql("SET GLOBAL super_read_only = ON");
  await expectCommand(site, promote, { code: 1, output: /admin@%.*--force/ });
  await source.sql("SET GLOBAL read_only = OFF");
}

async function forceAfterLock({ site, source, leader, follow }: Setup): Promise<void> {
  await leader.sql(
    "SET GLOBAL innodb_lock_wait_timeout = 1, GLOBAL replica_transaction_retries = 0",
    "STOP REPLICA SQL_THREAD FOR CHANNEL 'xenon_upstream'",
  );
  await using lock = await leader.root();
  for (const sql of ["BEGIN", "SELECT * FROM shop.item FOR SHARE"]) {
    await lock.query(sql, { deadlineMs: 60_000 });
  }
  await insertRows(source, 2_000, 50);
  await leader.waitForStatus(({ upstream }) =>
    /1205|Lock wait/.test(upstream?.channel?.error ?? "")
  );
  await lock.close();
  await expectCommand(site, [...promote, "--force"], { output: /Promoted by force/ });
  await assertSameData([source, ...site.nodes]);
  await expectCommand(site, follow, follows);
}

async function force({ site, source, leader }: Setup): Promise<void> {
  await source.sql("SET sql_log_bin = 0", "CREATE TABLE shop.unknown (note TEXT)");
  await source.sql("INSERT INTO shop.unknown VALUES ('precious')");
  await leader.waitForStatus(({ upstream }) => upstream?.channel?.error);
  await source.kill();
  const output = /transactions (\S+) were not applied.* saved in (\S+)/;
  const [, , directory] =
    output.exec(await expectCommand(site, [...promote, "--force"], { output })) ?? [];
  await leader.sql("CREATE TABLE shop.unknown (note TEXT)", "INSERT INTO shop.item VALUES (-1)");
  await runClient(leader, `mysqlbinlog ${directory}/*.[0-9]* > ${site.directory}/saved.sql`);
  await runClient(leader, `mysql < ${site.directory}/saved.sql`);
  assert.deepEqual(await leader.sql("SELECT note FROM shop.unknown"), [{ note: "precious" }]);
}
