/** SET super_read_only waits for the applier's statement. Neither a job nor an election may depend on that. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../lab/cluster.ts";
import type { ClusterNode } from "../../../lab/cluster_node.ts";
import { defaultDeadlineMs as deadlineMs, waitFor } from "../../../lab/wait.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { isolated } from "../../lab/hosts/network_faults.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";

await testWithHosts("a replica whose applier is in a long statement", async (test) => {
  await using cluster = await startCluster({ hosts: "namespace" });
  const { primary } = await cluster.roles();
  await primary.sql(
    "CREATE TABLE xenon_demo.large (id INT PRIMARY KEY, body MEDIUMBLOB)",
    "INSERT INTO xenon_demo.large VALUES (0, '')",
    "CREATE TABLE xenon_demo.small (id INT PRIMARY KEY, n INT)",
    "INSERT INTO xenon_demo.small VALUES (1, 0)",
  );
  await test.step("stays read-only and keeps its readers as a donor", () => donates(cluster));
  await test.step("votes and is promoted although its fence waits", () => elects(cluster));
});

async function donates(cluster: Cluster): Promise<void> {
  const { primary, replica: donor, other: recipient } = await cluster.roles();
  assert.ok(await donor.catchUp(await primary.executed()));
  // The applier's statement lasts until this reader releases the row.
  await using reader = await donor.root();
  await reader.query("BEGIN", { deadlineMs });
  await reader.query("SELECT id FROM xenon_demo.large WHERE id = 0 FOR SHARE", { deadlineMs });
  await primary.sql("UPDATE xenon_demo.large SET body = 'changed'");
  await waitFor(() => isApplying(donor));

  const rebuilt = recipient.xenonOk("mysql", "rebuildme", "--from", donor.id);
  const waited = cluster.waitFor(async () => {
    const [flags] = await reader.query("SELECT @@super_read_only AS enabled", { deadlineMs });
    assert.equal(Number(flags?.enabled), 1);
    return recipient.log().includes("to apply a long transaction");
  });
  await Promise.race([waited, rebuilt]);
  await reader.query("COMMIT", { deadlineMs });
  await rebuilt;
  await reader.query("DO 1", { deadlineMs });
  await assertWritable(cluster);
}

/** Both replicas have half of a transaction, so that one has to vote and the other to take over. */
async function elects(cluster: NamespaceCluster): Promise<void> {
  const { primary, replica, other, replicas } = await cluster.roles();
  const from = primary.host.name;
  // The fence closes these sessions. The second statement then waits behind its request.
  using readers = new DisposableStack();
  for (const node of replicas) {
    const reader = readers.adopt(await node.root(), (connection) => connection.destroy());
    await reader.query("BEGIN", { deadlineMs });
    await reader.query("SELECT n FROM xenon_demo.small FOR SHARE", { deadlineMs });
  }
  await primary.sql(
    "BEGIN",
    "UPDATE xenon_demo.small SET n = 1",
    "INSERT INTO xenon_demo.small VALUES (2, 1)",
    "COMMIT",
  );
  await cluster.network.fault(replicas.map(({ host }) => {
    const fromTcpPort = primary.address.mysqlPort;
    return { from, to: host.name, fromTcpPort, overKilobytesPerSecond: 1_000 };
  }));
  const insert = primary.sql(
    "INSERT INTO xenon_demo.large WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL " +
      "SELECT n + 1 FROM numbers WHERE n < 1000) SELECT n, REPEAT('x', 50000) FROM numbers",
  );
  const unconfirmed = assert.rejects(insert, { kind: "lost" });
  for (const node of replicas) await waitFor(() => hasUncommittedRows(node));
  for (const [node, variable] of [[replica, "super_read_only"], [other, "read_only"]] as const) {
    await node.sql(`SET GLOBAL ${variable} = OFF`);
    await waitFor(() => waitsForReadOnly(node));
    await node.waitForStatus(({ troubles }) =>
      troubles.some(({ name }) => name === "read_only_pending")
    );
    await assert.rejects(node.sql("CREATE USER queued"), DatabaseError);
  }

  await cluster.network.fault(isolated(from));
  const successor = await cluster.waitForPrimary({ except: primary });
  await successor.sql("INSERT INTO xenon_demo.large VALUES (1, 'after the failover')");
  assert.equal((await successor.sql("SELECT id FROM xenon_demo.small WHERE n = 1")).length, 2);
  await cluster.network.heal();
  await unconfirmed;
  await assertWritable(cluster);
  assert.equal(await cluster.primary(), successor);
  assert.deepEqual(replicas.map((node) => node.serverKills()), [0, 0]);
  for (const node of cluster.nodes.filter((node) => node !== successor)) {
    await assert.rejects(node.sql("DELETE FROM xenon_demo.large"), { errno: 1290 });
  }
}

async function isApplying(node: ClusterNode): Promise<boolean> {
  const [row] = await node.sql("SELECT @@GLOBAL.gtid_owned AS owned");
  return row?.owned !== "";
}

async function waitsForReadOnly(node: ClusterNode): Promise<boolean> {
  const sessions = await node.sql("SHOW PROCESSLIST").catch((error) => {
    // The fence closes this session too.
    if (error instanceof DatabaseError) return [];
    throw error;
  });
  return sessions.some(({ State: state }) => state === "Waiting for global read lock");
}

async function hasUncommittedRows(node: ClusterNode): Promise<boolean> {
  const rows = await node.sql(
    "SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED",
    "SELECT id FROM xenon_demo.large WHERE id = 1",
  );
  return rows.length > 0;
}

async function assertWritable(cluster: Cluster): Promise<void> {
  await cluster.waitHealthy();
  await cluster.startWorkload().waitForWrites();
  await cluster.assertNothingLost();
}
