/** The main features in turn on one cluster, under writes. It needs no privileges and only MySQL. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { restoredAt } from "../recovery/recovery_lab.ts";
import { clientFileIn, noSchedules, untilRepository } from "../recovery/repository_steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";

const writesPerPhase = 20;

const steps: Readonly<Record<string, (cluster: Cluster) => Promise<void>>> = {
  "a new cluster is healthy and takes its first backup": checkBootstrap,
  "a replica replaces a killed primary, which then rejoins": failOverAndRejoin,
  "a switchover promotes the chosen replica": switchOver,
  "a rebuild repairs a replica that has lost rows": rebuild,
  "a backup is taken on request": backUp,
};

Deno.test("a cluster keeps every acknowledged write, and equal checksums", async (test) => {
  using repository = new TemporaryDirectory();
  const section = `[repository]\nurl = "${unencrypted(repository.path)}"\n${noSchedules}`;
  await using cluster = await startCluster({ edit: (config) => config + section });
  for (const [name, step] of Object.entries(steps)) {
    const passed = await test.step(name, async () => {
      const workload = cluster.startWorkload({ everyMs: 50 });
      await workload.waitForWrites(writesPerPhase);
      await step(cluster);
      await cluster.waitHealthy();
      await workload.waitForWrites(writesPerPhase);
      await cluster.assertNothingLost();
    });
    if (!passed) return;
  }
  await test.step("a restore has the backup and all later writes", () => restore(cluster));
});

async function checkBootstrap(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await untilRepository(primary, ({ overview }) => overview?.backups.length === 1);
  const status = await replica.xenonOk("cluster", "status", "--wait", "--timeout", "60");
  for (const { id } of cluster.nodes) assert.ok(status.includes(id), status);
}

async function failOverAndRejoin(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await primary.kill();
  const successor = await cluster.waitForPrimary({ except: primary });
  await cluster.startWorkload({ writers: 1, everyMs: 50 }).waitForWrites(writesPerPhase);
  await primary.startAgent();
  assert.equal((await cluster.waitHealthy()).id, successor.id);
}

async function switchOver(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await primary.xenonOk("cluster", "switchover", "--to", replica.id, "--yes", "--timeout", "60");
  assert.equal((await cluster.waitHealthy()).id, replica.id);
}

async function rebuild(cluster: Cluster): Promise<void> {
  const { replica } = await cluster.roles();
  // The agent would restore super_read_only at any moment.
  await replica.stopAgent("SIGKILL");
  const [deleted] = await replica.sql(
    "SET GLOBAL super_read_only = OFF, SESSION sql_log_bin = OFF",
    `DELETE FROM ${tableName} LIMIT 10`,
    "SELECT ROW_COUNT() AS n",
  );
  assert.equal(Number(deleted?.["n"]), 10);
  await replica.sql("SET GLOBAL super_read_only = ON");
  await replica.startAgent();
  await cluster.waitHealthy();
  assert.match(await replica.xenonOk("mysql", "rebuildme"), /^completed OK!$/m);
}

async function backUp(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await primary.xenonOk("backup", "now");
  await untilRepository(primary, ({ overview }) => overview?.backups.length === 2);
}

async function restore(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const executed = (await primary.executed()).replaceAll("\n", "");
  await untilRepository(primary, ({ overview }) => overview?.covered === executed);
  const printed = await replica.xenonOk("restore", "--latest");
  try {
    await assertSameData([primary, restoredAt(clientFileIn(printed))], { catchUpSeconds: 0 });
  } finally {
    await replica.xenonOk("restore", "--stop");
  }
}
