/** SET super_read_only waits for the applier's statement. Neither a job nor an election may depend on that. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { defaultDeadlineMs as deadlineMs, waitFor } from "../../../sandbox/wait.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { isolated } from "../../lab/hosts/network_faults.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts, whyNoHosts } from "../support/hosts.ts";
import { testWithSeries } from "../support/series.ts";
import { whyNotNow } from "../support/thorough.ts";

await testWithHosts("a replica whose applier is in a long statement", async (test) => {
  await using cluster = await startCluster({ hosts: "namespace" });
  await createTables(cluster);
  await test.step("stays read-only and keeps its readers as a donor", () => donates(cluster));
  await test.step("votes and is promoted although its fence waits", () =>
    electsWithBlockedWorker(cluster));
});

await testWithSeries(
  "a replica of MySQL 5.7 votes and is promoted although its fence waits",
  { series: ["5.7"], later: whyNotNow ?? await whyNoHosts() },
  async (_, [mysqld = ""]) => {
    await using cluster = await startCluster({ hosts: "namespace", mysqld });
    await createTables(cluster);
    // MySQL 5.7 has no rewind, so the former primary does not rejoin.
    await elects(cluster);
  },
);

async function createTables(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await primary.sql(
    "CREATE TABLE xenon_demo.large (id INT PRIMARY KEY, body MEDIUMBLOB)",
    "INSERT INTO xenon_demo.large VALUES (0, '')",
    "CREATE TABLE xenon_demo.small (id INT PRIMARY KEY, n INT)",
    "INSERT INTO xenon_demo.small VALUES (1, 0)",
  );
}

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
    // deno-lint-ignore xenon/no-prose-pattern -- a job reports this wait only in its output
    return recipient.log().includes("to apply a long transaction");
  });
  await Promise.race([waited, rebuilt]);
  await reader.query("COMMIT", { deadlineMs });
  await rebuilt;
  await reader.query("DO 1", { deadlineMs });
  await assertWritable(cluster);
}

async function electsWithBlockedWorker(cluster: NamespaceCluster): Promise<void> {
  const { primary, replicas } = await cluster.roles();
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
  const successor = await elects(cluster);
  assert.equal((await successor.sql("SELECT id FROM xenon_demo.small WHERE n = 1")).length, 2);
  await assertWritable(cluster);
  assert.equal(await cluster.primary(), successor);
  await assert.rejects(primary.sql("DELETE FROM xenon_demo.large"), { errno: 1290 });
}

/** Both replicas have half of a transaction, so that one has to vote and the other to take over. */
async function elects(cluster: NamespaceCluster): Promise<ClusterNode> {
  const { primary, replica, other, replicas } = await cluster.roles();
  const from = primary.host.name;
  await cluster.network.fault(replicas.map(({ host }) => {
    const fromTcpPort = primary.address.mysqlPort;
    return { from, to: host.name, fromTcpPort, overKilobytesPerSecond: 1_000 };
  }));
  const rows = Array.from({ length: 1_000 }, (_, index) => `(${index + 1}, REPEAT('x', 50000))`);
  const insert = primary.sql(
    `INSERT INTO xenon_demo.large VALUES ${rows.join(", ")}`,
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
  await cluster.network.heal();
  await unconfirmed;
  assert.deepEqual(replicas.map((node) => node.serverKills()), [0, 0]);
  const voter = successor === replica ? other : replica;
  assert.ok(await voter.catchUp(await successor.executed()));
  await assert.rejects(voter.sql("DELETE FROM xenon_demo.large"), { errno: 1290 });
  return successor;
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
