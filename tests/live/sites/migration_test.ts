/** Migrates a plain MySQL server to a cluster under writes: from a dump across series, and by clone. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import {
  assertSitesAgree,
  followArguments,
  standbyAccount,
  standbyAccountSql,
  startEmptySite,
  waitForLeader,
  writeEverywhere,
} from "../../lab/sites.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { probesName, workloadSchema } from "../../../sandbox/workload.ts";
import { run } from "../../../lib/process.ts";
import { testWithSeries } from "../support/series.ts";
import { expectCommand, runClient, waitForWriteOn } from "./steps.ts";

await testWithSeries("a plain 8.0 server is migrated to an 8.4 cluster from a dump", {
  series: ["8.0", "8.4"],
}, async (_test, [older = "", newer = ""]) => {
  await using plain = await startCluster({ size: 1, bootstrap: false, mysqld: older });
  await using site = await startEmptySite({ mysqld: newer });
  const source = await serveWrites(plain);
  const follow = await followArguments(site, source.mysql);
  await expectCommand(site, follow, { code: 1, output: /same release series.*load a dump/ });

  const manual = Deno.readTextFileSync(new URL("../../../docs/standby.md", import.meta.url));
  const [, options] = /^mysqldump --host old-db (.*) shop > dump.sql$/m.exec(manual) ?? [];
  const primary = await site.waitForPrimary();
  await runClient(source, `mysqldump ${options} xenon_demo > ${site.directory}/dump.sql`);
  await runClient(primary, `mysql < ${site.directory}/dump.sql`);
  await primary.sql(...workloadSchema(plain.account).slice(-2));
  await source.sql(
    "SET sql_log_bin = 0",
    "CREATE TABLE xenon_demo.forgotten (a INT)",
    `INSERT INTO ${probesName} VALUES ()`,
  );
  await expectCommand(site, follow, {
    output: /read-only; rebuild [^]*incomplete.*forgotten.*probes[^]*standby of/,
  });
  // A dry run does not wait for a lagging standby.
  await plain.stopWorkloads();
  assert.ok(await (await waitForLeader(site)).catchUp(await source.executed()));
  await expectCommand(site, ["cluster", "promote", "--dry-run"], {
    code: 1,
    output: /forgotten.*probes/,
  });
  await source.sql(
    "SET sql_log_bin = 0",
    "DROP TABLE xenon_demo.forgotten",
    `DELETE FROM ${probesName}`,
  );
  await expectCommand(site, ["cluster", "promote"], { code: 1, output: /loaded by hand/ });
  await expectCommand(site, ["cluster", "verify", "--upstream"], { output: /equal/ });
  await migrate(plain, source, site);
});

Deno.test("a plain server is cloned into an empty cluster, which keeps other data", async () => {
  await using plain = await startCluster({ size: 1, bootstrap: false });
  await using site = await startEmptySite();
  const source = await serveWrites(plain);
  const primary = await site.waitForPrimary();
  const follow = await followArguments(site, source.mysql);
  await expectCommand(site, [...follow, "--user", "nobody"], { code: 1, output: /Cannot log in/ });
  await expectCommand(site, follow, { code: 1, output: /INSTALL PLUGIN clone/ });
  await source.sql(
    "INSTALL PLUGIN clone SONAME 'mysql_clone.so'",
    "CREATE TABLE xenon_demo.old (a INT) ENGINE=MyISAM",
  );
  await source.sql("INSERT INTO xenon_demo.old VALUES (1), (2)");
  await expectCommand(site, follow, { code: 1, output: /GRANT LOCK TABLES, RELOAD/ });
  await source.sql("GRANT LOCK TABLES, RELOAD, TRIGGER ON *.* TO standby");
  await primary.sql("CREATE DATABASE precious");
  await expectCommand(site, follow, { code: 1, output: /has data.*--replace/ });
  await expectCommand(site, [...follow, "--replace", "--dry-run", "-o", "json"], {
    output: /"messages"[^]*with a clone/,
  });
  await primary.sql("DROP DATABASE precious");

  // The job continues after a crash of its agent.
  const following = expectCommand(site, follow, { output: /standby of/ });
  await Promise.race([
    following,
    site.waitFor(() => primary.log().includes("Rebuilding "), "no rebuild", 300_000),
  ]);
  await primary.stopAgent("SIGKILL");
  await primary.startAgent();
  await following;

  // Following again replaces a password that no longer works.
  const [session] = await source.sql(
    "SET sql_log_bin = 0",
    "ALTER USER standby IDENTIFIED BY 'Changed-password-2'",
    "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%'",
  );
  await source.sql(`KILL ${session?.["id"]}`);
  await primary.waitForStatus(({ upstream }) => upstream?.channel?.state === "failed");
  site.writeSecret("standby.password", "Changed-password-2");
  assert.doesNotMatch(await expectCommand(site, follow, { output: /standby of/ }), /clone|rebuild/);
  const files = [primary.stateDirectory, primary.logPath];
  const search = await run(["grep", "-rl", "--exclude=*.new", standbyAccount.password, ...files], {
    deadlineMs: 60_000,
  });
  assert.equal(search.stdoutTail + search.stderrTail, "");
  await migrate(plain, source, site);
});

async function serveWrites(plain: Cluster): Promise<ClusterNode> {
  const [source] = plain.nodes;
  assert.ok(source);
  await source.sql(
    "SET GLOBAL read_only = OFF",
    ...workloadSchema(plain.account),
    ...standbyAccountSql,
  );
  writeEverywhere(plain, [source], 500);
  await waitForWriteOn(plain, plain);
  return source;
}

async function migrate(plain: Cluster, source: ClusterNode, site: Cluster): Promise<void> {
  writeEverywhere(plain, [source, ...site.nodes]);
  const leader = await waitForLeader(site);
  await leader.signalServer("SIGKILL");
  await waitForLeader(site, leader);
  await expectCommand(site, ["cluster", "promote"], {
    code: 1,
    output: /is writable: set super_read_only/,
  });
  await source.sql(
    "CREATE EVENT xenon_demo.late ON SCHEDULE EVERY 1 DAY DO DO 1",
    "SET GLOBAL super_read_only = ON",
  );
  await expectCommand(site, ["cluster", "promote"], { output: /has every transaction[^]*`late`/ });
  const primary = await site.waitForPrimary();
  await primary.waitForStatus(({ troubles }) =>
    troubles.some(({ name }) => name === "events_disabled")
  );
  await primary.sql("DROP EVENT xenon_demo.late");
  await waitForWriteOn(site, plain);
  await site.waitHealthy();
  await assertSitesAgree(plain, site, site.nodes);
}
