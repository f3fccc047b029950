/** Upgrades MySQL in place under writes: with `cluster restart --upgrade`, then node by node. */
import assert from "node:assert/strict";
import { assertRecovered, startUnderLoad } from "../rebuild/rebuild_jobs.ts";
import { findMysqld } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { install, ownProgram } from "../support/own_program.ts";
import { testWithSeries } from "../support/series.ts";
import { whyNotNow } from "../support/thorough.ts";
import { naming } from "../support/reports.ts";

const quick = { deadlineMs: 30_000 };
/** The first start of a newer server rewrites its dictionary. */
const long = { deadlineMs: 900_000 };
const name = "a cluster of MySQL 8.0 is upgraded to 8.4 with one command, and then node by node";

await testWithSeries(
  name,
  { series: ["8.0", "8.4"], later: whyNotNow },
  async (_, [mysqld = "", next = ""]) => {
    await using cluster = await startUnderLoad({
      mysqld,
      // The builds have different default collations, which status would report.
      serverLines: ["character_set_server=utf8mb4", "collation_server=utf8mb4_0900_ai_ci"],
      edit: (config) => ownProgram(config, mysqld),
      // What a server missed during its upgrade is soon applied.
      everyMs: 500,
    });
    await useNativePasswords(cluster);
    await upgradeWithOneCommand(cluster, next);
    await upgradeByHand(cluster, await findMysqld());
    await assertRecovered(cluster);
  },
);

/** The accounts that 8.0 creates with default_authentication_plugin=mysql_native_password. */
async function useNativePasswords(cluster: Cluster): Promise<void> {
  const { primary: leader } = await cluster.roles();
  const password = Deno.readTextFileSync(`${cluster.directory}/replication.password`).trim();
  await using root = await leader.root();
  const rows = await root.query(
    "SELECT User AS user FROM mysql.user WHERE User LIKE 'repl%'",
    quick,
  );
  for (const { user } of rows) {
    const native = `'${user}'@'%' IDENTIFIED WITH mysql_native_password BY '${password}'`;
    await root.query(`ALTER USER ${native}`, quick);
  }
}

/** The second replica has an option that 8.4 removed, so the command has to be repeated. */
async function upgradeWithOneCommand(cluster: Cluster, program: string): Promise<void> {
  const { primary, replicas } = await cluster.roles();
  const { term, members } = await primary.waitForStatus(Boolean);
  const second = replicas.find(({ id }) => id === members.findLast((one) => one !== primary.id))!;
  for (const node of cluster.nodes) install(`${node.sandbox.directory}/next`, program);
  const removeOption = second.configureServer("binlog_transaction_dependency_tracking=WRITESET");
  const command = ["cluster", "restart", "--upgrade"];
  const failed = await primary.xenon(command, long);
  assert.match(failed.stderrTail, /unknown variable 'binlog_transaction_dependency_tracking/);
  assert.match(failed.stdoutTail, /MySQL 8\.4\S+ is running \(version was 8\.0/);
  assert.equal(await cluster.primary(), primary);
  removeOption();
  const continued = await primary.xenon(command, long);
  assert.ok(succeeded(continued), describeResult(continued));
  assert.deepEqual(continued.stdoutTail.match(/\d of 3/g), ["2 of 3", "3 of 3"]);
  for (const node of cluster.nodes) {
    const status = await node.waitForStatus(({ troubles }) => troubles.length === 0);
    assert.deepEqual([status.mysql.version.slice(0, 3), status.term], ["8.4", term + 1]);
  }
  await assertRecovered(cluster);
  cluster.startWorkload({ everyMs: 500 });
}

/** The replicas first, then the primary, whose stop causes a switchover. */
async function upgradeByHand(cluster: Cluster, program: string): Promise<void> {
  const { primary: leader, replica: first, other: second } = await cluster.roles();
  await upgradeOne(first, program);
  await says(first, "newer_than_others");
  const early = await first.xenon(["raft", "trytoleader"]);
  assert.match(early.stderrTail, naming(`upgrade ${second.id}`));
  await upgradeOne(second, program);
  await says(first, null);
  // Otherwise writes would be blocked until they have caught up.
  for (const node of [first, second]) {
    await node.waitForStatus(({ mysql }) => mysql.secondsBehind === "0");
  }
  await upgradeOne(leader, program);
  await says(leader, null);
  assert.notEqual(await cluster.waitForPrimary(), leader);
}

async function upgradeOne(node: ClusterNode, program: string): Promise<void> {
  install(`${node.sandbox.directory}/mysqld`, program);
  await node.waitForStatus(({ mysqld }) => mysqld.pendingRestart?.includes("binary"));
  const stopped = await node.xenon(["mysql", "shutdown"], long);
  assert.ok(succeeded(stopped), describeResult(stopped));
  const started = await node.xenon(["mysql", "start"], long);
  assert.ok(succeeded(started), describeResult(started));
  const { major, minor, patch } = await versionOf(program);
  const release = `${major}.${minor}.${patch}`;
  await node.waitForStatus(({ mysql }) =>
    mysql.version.startsWith(release) && mysql.receiverRunning
  );
}

/** Waits until this is the node's only warning; with null, until it has none. */
function says(node: ClusterNode, warning: string | null): Promise<unknown> {
  return node.waitForStatus(({ troubles }) =>
    troubles.map(({ name }) => name).join() === (warning ?? "")
  );
}
