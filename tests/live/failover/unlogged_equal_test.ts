/** Work with sql_log_bin = 0 that leaves the rows equal prevents no failover. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { codeBlocks } from "../../lab/code_blocks.ts";
import { writeOnReplica } from "../remedies/steps.ts";
import { runWithClients } from "../support/client_programs.ts";
import { assertHasDump, crash, hasUnlogged, loadDump, startWithDump } from "../support/unlogged.ts";

const steps = {
  "the same dump on every server, and until then on the one that has it": sameDump,
  "an index and an account on each server in turn, also midway": inTurn,
  "a dump that is loaded again with the binary log": loadedAgain,
};

Deno.test("a failover follows", async (test) => {
  await using cluster = await startWithDump();
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(cluster))) return;
  }
});

async function loadOnReplica(node: ClusterNode): Promise<void> {
  node.signalAgent("SIGSTOP");
  await node.sql("SET GLOBAL super_read_only = 0");
  await loadDump(node);
  await node.sql("SET GLOBAL super_read_only = 1");
  node.signalAgent("SIGCONT");
}

async function failOver(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  const next = await crash(cluster, primary);
  assert.notEqual(next, primary);
  await assertHasDump(next);
}

async function sameDump(cluster: Cluster): Promise<void> {
  const { primary, replicas: [last, first] } = await cluster.roles();
  assert.ok(first && last);
  await loadOnReplica(first);
  await loadDump(primary);
  await last.waitForStatus(({ lacksUnlogged }) => lacksUnlogged);
  await first.waitForStatus(({ lacksUnlogged, unlogged }) => unlogged && !lacksUnlogged);
  await loadOnReplica(last);
  await failOver(cluster);
}

async function inTurn(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await primary.sql("CREATE TABLE shop.log (n INT NOT NULL)", "INSERT shop.log VALUES (1), (2)");
  await cluster.waitApplied();
  const statements = [
    "SET sql_log_bin = 0",
    "CREATE INDEX stock ON shop.item (stock)",
    "CREATE UNIQUE INDEX n ON shop.log (n)",
    "CREATE USER local@localhost",
  ];
  const change = async (node: ClusterNode) => {
    const changedAt = Date.now() / 1_000;
    await node.sql(...statements);
    const comparedUntil = () => Number(/"unloggedSince": ?([\d.]+)/.exec(node.state())?.[1]);
    await cluster.waitFor(() => comparedUntil() > changedAt);
    assert.equal(await hasUnlogged(node), false);
  };
  await change(primary);
  await failOver(cluster);
  const { primary: second, replicas } = await cluster.roles();
  await writeOnReplica(replicas.find((node) => node !== primary)!, ...statements);
  await change(second);
  await failOver(cluster);
}

async function loadedAgain(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await primary.sql("DROP DATABASE shop");
  await loadDump(primary);
  await replica.waitForStatus(({ lacksUnlogged }) => lacksUnlogged);
  // The dump creates the database only if it is missing, which the replicas then do too.
  await runWithClients(primary, codeBlocks("verify.md", "Load a dump").join(""));
  await failOver(cluster);
  for (const node of cluster.nodes) await cluster.waitFor(async () => !await hasUnlogged(node));
}
