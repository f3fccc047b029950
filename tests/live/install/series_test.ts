/**
 * The most common MySQL series with typical settings, under writes: bootstrap, failover,
 * switchover, rebuild, backup and restore.
 */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { throttleCommits, throttleMicros } from "../../../mysql/plans/plan_throttle.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { switchOverTo } from "../support/switchover.ts";
import { assertRecovered, startUnderLoad, uuidOf } from "../rebuild/rebuild_jobs.ts";
import { NewHost } from "../rebuild/rebuild_new_host.ts";
import { type Series, testWithSeries } from "../support/series.ts";
import { thoroughStep } from "../support/thorough.ts";

const long = { deadlineMs: 240_000 };
const commitMs = 10_000;
/** Servers and agents alone keep two cores busy. */
const everyMs = 50;

/** Settings that are common in my.cnf. */
const habits: Readonly<Record<Series, readonly string[]>> = {
  "5.7": [
    "plugin_load=rpl_semi_sync_master=semisync_master.so;rpl_semi_sync_slave=semisync_slave.so",
    "rpl_semi_sync_master_enabled=1",
    "rpl_semi_sync_slave_enabled=1",
    "master_info_repository=FILE",
    "relay_log_info_repository=FILE",
    "skip-slave-start",
  ],
  "8.0": [
    "default_authentication_plugin=mysql_native_password",
    "plugin_load=rpl_semi_sync_master=semisync_master.so;rpl_semi_sync_slave=semisync_slave.so",
    "rpl_semi_sync_master_enabled=1",
    "rpl_semi_sync_slave_enabled=1",
    "master_info_repository=TABLE",
    "relay_log_info_repository=TABLE",
    "binlog_transaction_dependency_tracking=COMMIT_ORDER",
    "slave_parallel_type=LOGICAL_CLOCK",
    "skip-slave-start",
  ],
  "8.4": ["mysql_native_password=ON", "require_secure_transport=ON"],
};

for (const series of ["8.0", "8.4", "5.7"] as const) {
  await testWithSeries(
    `a cluster of MySQL ${series}`,
    { series: [series] },
    async (test, [mysqld = ""]) => {
      await using cluster = await startUnderLoad({ mysqld, serverLines: habits[series], everyMs });
      await test.step("fails over", () => survive(cluster, series));
      await test.step("commits under the switchover throttle", () => commitBraked(cluster));
      await test.step("switches over", () => switchOver(cluster));
      if (series === "5.7") {
        await test.step("explains why it cannot rebuild a server", () => refuseCopies(cluster));
      } else {
        await test.step("rebuilds a server", () => rebuild(cluster));
        await thoroughStep(test, "restores a backup on a new host", () => restore(cluster));
      }
      await assertRecovered(cluster);
    },
  );
}

async function survive(cluster: Cluster, series: Series): Promise<void> {
  const { primary: leader } = await cluster.roles();
  await leader.waitForStatus(({ mysql }) => mysql.version.startsWith(series));
  await leader.signalServer("SIGKILL");
  await cluster.waitForPrimary({ except: leader });
  if (series === "5.7") await comeBack(leader);
}

/** There is no rewind before 8.0.17, so a diverged former primary needs a rebuild. */
async function comeBack(former: ClusterNode): Promise<void> {
  const role = await waitFor(async () => {
    const status = await former.status();
    return status?.role === "INVALID" || status?.mysql.receiverRunning ? status.role : null;
  });
  if (role === "INVALID") await former.resetDataDirectory();
}

/** The agent removes a throttle that no switchover needs, so the commit follows immediately. */
async function commitBraked(cluster: Cluster): Promise<void> {
  const { primary: leader } = await cluster.roles();
  await using root = await leader.root();
  const braking = throttleCommits({ commitDelayMicros: 0 }, throttleMicros).map(({ sql }) => sql);
  for (const sql of [...braking, "CREATE DATABASE braked"]) {
    await root.query(sql, { deadlineMs: commitMs });
  }
  const databases = await root.query("SHOW DATABASES LIKE 'braked'", { deadlineMs: commitMs });
  assert.equal(databases.length, 1);
}

async function switchOver(cluster: Cluster): Promise<void> {
  await switchOverTo(cluster, (await cluster.roles()).replica);
}

async function rebuild(cluster: Cluster): Promise<void> {
  const { replica: joiner } = await cluster.roles();
  const before = await uuidOf(joiner);
  const result = await joiner.xenon(["mysql", "rebuildme"], long);
  assert.ok(succeeded(result), describeResult(result));
  assert.notEqual(await uuidOf(joiner), before);
}

async function restore(cluster: Cluster): Promise<void> {
  const { primary: leader } = await cluster.roles();
  const directory = `${cluster.directory}/backups`;
  const taken = await leader.xenon(["mysql", "backup", `--to=${directory}`], long);
  assert.ok(succeeded(taken), describeResult(taken));
  await using host = await NewHost.open(cluster);
  const { node } = host;
  const restored = await node.xenon(["mysql", "restore", `--from=${directory}`], long);
  assert.ok(succeeded(restored), describeResult(restored));
  await leader.xenonOk("cluster", "add", node.id);
  await node.waitForStatus(({ role, mysql }) => role === "FOLLOWER" && mysql.receiverRunning);
  await leader.xenonOk("cluster", "remove", "--wait", node.id);
}

/** CLONE came with 8.0.17, and xtrabackup needs ssh. */
async function refuseCopies(cluster: Cluster): Promise<void> {
  const { replica: joiner } = await cluster.roles();
  const before = await uuidOf(joiner);
  const refused = await joiner.xenon(["mysql", "rebuildme"], long);
  assert.match(refused.stderrTail, /cloning requires MySQL 8\.0\.17 or later/);
  assert.equal(await uuidOf(joiner), before);
}
