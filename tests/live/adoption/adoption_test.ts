/** Replication that was set up by hand is observed, then adopted under writes. */
import assert from "node:assert/strict";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { add, assertAdopted, assertFailover, refusalOf, settingsOf } from "./adoption_checks.ts";
import { ExistingTopology, replicationOf } from "../support/existing_topology.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { naming } from "../support/reports.ts";

const limit = { deadlineMs: 30_000 };

async function delay(replica: ClusterNode, seconds: number): Promise<void> {
  const change = `CHANGE REPLICATION SOURCE TO SOURCE_DELAY = ${seconds}`;
  await replica.sql("STOP REPLICA SQL_THREAD", change, "START REPLICA SQL_THREAD");
}

Deno.test("a running topology is observed, and adopted without a client error", async (t) => {
  await using topology = await ExistingTopology.open();
  const { primary, nodes } = topology;
  const db1 = topology.db(1);
  const db3 = topology.db(3);
  await using writer = await topology.startWriter();
  const settings = () => Promise.all(nodes.map(settingsOf));
  const before = await settings();

  await t.step("agents outside a cluster change nothing, also when they stop", async () => {
    await topology.startAgents();
    assert.match((await primary.status())?.sentence ?? "", /only monitors MySQL.*no failover/);
    await topology.stopAgents([primary]);
    await topology.startAgents([primary]);
    assert.deepEqual(await settings(), before);
  });

  await t.step("the dry run prints the topology and the changes, and makes none", async () => {
    const printed = outputOf(await add(topology, "--dry-run"));
    assert.ok(printed.startsWith(`${primary.id}  primary, writable`), printed);
    assert.match(printed, new RegExp(`${db1.id}: set super_read_only, turn semi-sync on`));
    assert.equal((await primary.status())?.cluster, null);
    assert.deepEqual(await settings(), before);
  });

  await t.step("a replica cannot be named as the primary", async () => {
    assert.match(refusalOf(await add(topology, "--primary", db1.id)), /cluster switchover --to/);
    assert.deepEqual(await settings(), before);
  });

  await t.step("a blocked applier delays the adoption, and semi-sync stays off", async () => {
    await using lock = await topology.connect(db1);
    await lock.query("BEGIN", limit);
    await lock.query("SELECT * FROM shop.items WHERE id = 1 LOCK IN SHARE MODE", limit);
    await primary.sql("UPDATE shop.items SET name = 'late' WHERE id = 1");
    const refusal = refusalOf(await add(topology, "--timeout", "10"));
    assert.match(refusal, new RegExp(`${db1.id}: .*\\block\\b`));
    await lock.query("COMMIT", limit);
    assert.equal((await replicationOf(primary)).semiSyncSource?.enabled, false);
  });

  await t.step("the primary stays, with a lagging applier and a reader on a replica", async () => {
    const account = "SELECT * FROM mysql.user WHERE User = 'repl'";
    const repl = await primary.sql(account);
    await using reader = await topology.connect(db1);
    await delay(db3, 3);
    assert.match(outputOf(await add(topology)), /"xenon cluster verify --last"/);
    await assertAdopted(topology, writer);
    assert.equal((await reader.query("SELECT 1", limit)).length, 1);
    assert.deepEqual(await primary.sql(account), repl);
    await assertSameData([primary, db1, db3]);
    await delay(db3, 0);
  });

  await t.step("the adopted cluster fails over", () => assertFailover(topology));
});

Deno.test("errant rows stay on their replica, and a replica joins under writes", async (t) => {
  await using topology = await ExistingTopology.open({ servers: 4 });
  const { primary } = topology;
  const db1 = topology.db(1);
  const db3 = topology.db(3);
  const db4 = topology.db(4);
  const rows = async () =>
    await Promise.all(
      topology.nodes.map(async (node) =>
        Number((await node.sql("SELECT COUNT(*) AS n FROM shop.items"))[0]?.["n"])
      ),
    );
  await db1.sql("DELETE FROM shop.items WHERE id <= 100");
  await topology.startAgents();
  await using writer = await topology.startWriter();

  await t.step("the replica with the largest GTID set does not become the primary", async () => {
    const printed = await db3.xenonOk("cluster", "add", `${db1.id},${primary.id}`);
    assert.match(printed, naming(`Warning: ${db1.id}`, "xenon errant list"));
    assert.match(printed, /Warning: .*unmanaged.*\(account \S+\)/);
    await waitFor(async () => (await db1.status())?.leader === primary.id, "db1 follows");
    assert.equal((await db1.status())?.role, "FOLLOWER");
  });

  await t.step("a replica with its old account joins at the first attempt", async () => {
    await db3.xenonOk("cluster", "add", db4.id, "--wait");
    await assertAdopted(topology, writer);
    await waitFor(async () => {
      return (await replicationOf(db4)).channels[0]?.user.startsWith("repl_") === true;
    }, "db4 uses its own account");
    await assertSameData([primary, db3, db4]);
    assert.deepEqual(await rows(), [900, 1_000, 1_000, 1_000]);
  });

  await t.step("a server that was found running is not restarted outside a cluster", async () => {
    await topology.stopAgents([db4], "SIGKILL");
    await Deno.remove(`${topology.cluster.directory}/meta4/state.json`);
    await topology.stopAgents([primary, db1, db3], "SIGKILL");
    await topology.startAgents([db4]);
    await db4.signalServer("SIGKILL");
    await waitFor(
      async () => ((await db4.status())?.mysqld.running ?? "RUNNING") !== "RUNNING",
      "the crash is seen",
    );
    assert.equal((await db4.status())?.mysqld.monitor, "OFF");
  });
});
