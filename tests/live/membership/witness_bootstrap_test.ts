/** Two servers and a witness: a concurrent bootstrap, and then a rebuild of the only replica. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { succeeded } from "../../../lib/process.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { withoutSsh } from "../backup/copy_steps.ts";

type Nodes = readonly [one: ClusterNode, two: ClusterNode, witness: ClusterNode];

Deno.test("a cluster of two servers and a witness", async (test) => {
  await using cluster = await startCluster({ size: 0 });
  const nodes = await Promise.all([
    cluster.startNode({ edit: withoutSsh }),
    cluster.startNode({ edit: withoutSsh }),
    cluster.startNode({ witness: true }),
  ]);
  const name = "the same command on three nodes at once creates one cluster";
  if (!await test.step(name, () => bootstrapConcurrently(nodes))) return;
  await test.step("the only replica loses its data while a client commits", () =>
    loseReplica(nodes));
});

async function bootstrapConcurrently(nodes: Nodes): Promise<void> {
  for (const node of nodes) {
    await node.waitForStatus((status) => !status.sentence.includes("; MySQL is "));
  }
  const list = nodes.map(({ id }) => id).join(",");
  const results = await Promise.all(
    nodes.map((node) => node.xenon(["cluster", "add", list, "--wait"])),
  );
  for (const result of results) assert.ok(succeeded(result), result.stderrTail);
  const clusters = nodes.map((node) => JSON.parse(node.state()).payload.durable.membership.cluster);
  assert.equal(new Set(clusters).size, 1, clusters.join());
}

/** The primary waits for the replica, so the rebuild suspends writes, and resumes them at its end. */
async function loseReplica([one, two]: Nodes): Promise<void> {
  const status = await two.waitForStatus((seen) => (seen.leader ?? "") !== "");
  const [primary, replica] = status?.leader === one.id ? [one, two] : [two, one];
  await primary.waitForStatus((seen) => seen.margin.losses === 1);
  await primary.sql("CREATE DATABASE shop", "CREATE TABLE shop.t (n INT PRIMARY KEY)");
  await replica.kill();
  Deno.removeSync(replica.sandbox.dataDirectory, { recursive: true });
  await replica.startAgent();
  await replica.waitForAgent();
  const insert = primary.sql("INSERT INTO shop.t VALUES (1)").then(() => "committed", String);
  await waitFor(async () => {
    const [waiting] = await primary.sql("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync%_wait_sessions'");
    return Number(waiting?.["Value"]) > 0;
  });
  await primary.waitForStatus(({ mysql }) => mysql.semiSync.clients === 0);

  await replica.xenonOk("mysql", "rebuildme");
  assertSafe(await insert !== "committed", "a commit was confirmed without an acknowledgement");
  await primary.sql("INSERT INTO shop.t VALUES (2)");
  await primary.waitForStatus(({ margin, reduced }) => margin.losses === 1 && !reduced);
  await assertSameData([primary.sandbox, replica.sandbox]);
}
