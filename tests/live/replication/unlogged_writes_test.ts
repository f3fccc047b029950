/** Writes with sql_log_bin = 0 on the primary: the warning, its protection and its remedies. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { codeBlocks } from "../../lab/code_blocks.ts";
import { runWithClients } from "../support/client_programs.ts";
import { refusal } from "../support/unlogged.ts";

const limit = { deadlineMs: 120_000 };
const wrongLoad = "sed '/^SET @@GLOBAL.GTID_PURGED/{:a;/;$/!{N;ba};d}' dump.sql | mysql shop";

const steps = {
  "a session raises no warning until it writes, and the replicas can be rebuilt": openSession,
  "a dump is noticed after a failover and a restart, and its only copy is kept": formerPrimary,
  "a dump that is loaded as in the manual reaches all members": correctLoad,
  "a dump is reported although it has stopped all appliers": stoppedAppliers,
};

Deno.test("unlogged writes", async (test) => {
  await using cluster = await startCluster({ serverLines: ["performance_schema_digests_size=-1"] });
  const { primary } = await cluster.roles();
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.item (id INT PRIMARY KEY, stock INT)",
    `INSERT INTO shop.item VALUES ${Array.from({ length: 9_000 }, (_, at) => `(${at}, 1)`)}`,
  );
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(cluster))) return;
  }
});

async function warningOf(node: ClusterNode) {
  return (await node.status())?.troubles.find(({ name }) => name === "unlogged_writes");
}

async function awaitWarning(cluster: Cluster, node: ClusterNode): Promise<void> {
  const began = performance.now();
  await cluster.waitFor(async () =>
    /shop\.item.*docs\/verify\.md/.test(JSON.stringify(await warningOf(node)))
  );
  assert.ok(performance.now() - began < 60_000);
}

async function assertRepaired(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  for (const node of cluster.nodes) {
    await node.waitForStatus(({ troubles }) => troubles.length === 0);
  }
  assert.equal((await primary.sql("SELECT id FROM shop.item")).length, 9_000);
}

async function openSession(cluster: Cluster): Promise<void> {
  const { primary, replicas } = await cluster.roles();
  await cluster.startWorkload({ writers: 2, everyMs: 20 }).waitForWrites();
  await using session = await primary.root();
  await session.query("SET sql_log_bin = 0", limit);
  const setAt = Date.now() / 1_000;
  await cluster.waitFor(() =>
    Number(/"unloggedSince": ?([\d.]+)/.exec(primary.state())?.[1]) > setAt
  );
  assert.doesNotMatch(primary.state(), /"unlogged":/);
  await session.query("UPDATE shop.item SET stock = 2 WHERE id = 8000", limit);
  await awaitWarning(cluster, primary);
  await cluster.stopWorkloads();
  assert.match(await refusal(primary, "cluster", "switchover", "--dry-run"), /no binary log/);
  for (const replica of replicas) {
    await replica.xenonOk("mysql", "rebuildme", `--from=${primary.id}`);
  }
  await primary.xenonOk("cluster", "verify");
  await assertRepaired(cluster);
}

async function formerPrimary(cluster: Cluster): Promise<void> {
  const { primary: former } = await cluster.roles();
  await runWithClients(former, "mysqldump shop > dump.sql; mysql -e 'TRUNCATE shop.item'");
  // No comparison can finish before the failover.
  former.signalAgent("SIGSTOP");
  await runWithClients(former, wrongLoad);
  const next = await cluster.waitForPrimary({ except: former });
  for (let restart = 0; restart < 2; restart++) {
    await former.stopAgent("SIGKILL");
    await former.startAgent();
    await awaitWarning(cluster, former);
  }
  await cluster.waitHealthy();
  for (const command of [["cluster", "verify"], ["status"], ["why"], ["doctor"]]) {
    const { stdoutTail } = await next.xenon(command, limit);
    // deno-lint-ignore xenon/no-prose-pattern -- each command must give this warning in words
    assert.match(stdoutTail, /do\s+not\s+rebuild\s+it/i);
    assert.doesNotMatch(stdoutTail, /rebuildme/);
  }
  const refused = await former.xenon(["mysql", "rebuildme"], limit);
  assert.match(
    refused.stdoutTail + refused.stderrTail,
    /shop\.item.*--force without --discard-old/,
  );

  await runWithClients(former, "mysqldump --set-gtid-purged=OFF shop item > rows.sql");
  await runWithClients(next, "mysql shop < rows.sql");
  await next.xenonOk("cluster", "verify");
  await assertRepaired(cluster);
}

async function correctLoad(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await primary.sql("DROP TABLE shop.item");
  await runWithClients(primary, codeBlocks("verify.md", "Load a dump").join(""));
  await primary.xenonOk("cluster", "verify");
  await assertRepaired(cluster);
}

async function stoppedAppliers(cluster: Cluster): Promise<void> {
  const { primary, replicas } = await cluster.roles();
  await primary.sql("DROP TABLE shop.item");
  await runWithClients(primary, wrongLoad);
  await primary.sql("UPDATE shop.item SET stock = 3 WHERE id = 1");
  await cluster.waitFor(() => warningOf(primary));
  for (const replica of replicas) {
    await replica.xenonOk("mysql", "rebuildme", `--from=${primary.id}`);
  }
  await primary.xenonOk("cluster", "verify");
  await assertRepaired(cluster);
}
