/** Existing topologies other than one primary with two direct replicas, and adoptions that fail halfway. */
import assert from "node:assert/strict";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { add, assertAdopted, assertFailover, refusalOf } from "./adoption_checks.ts";
import { ExistingTopology, replicationOf } from "../support/existing_topology.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { naming } from "../support/reports.ts";

const channelOf = async (node: ClusterNode) => (await replicationOf(node)).channels[0];

function primaryFirst({ primary, nodes }: ExistingTopology): readonly ClusterNode[] {
  return [primary, ...nodes.filter((node) => node !== primary)];
}

Deno.test("a writable pair with a chained replica by file position needs --primary", async () => {
  await using topology = await ExistingTopology.open();
  const { primary } = topology;
  const db1 = topology.db(1);
  const db3 = topology.db(3);
  await topology.replicate(primary, db1);
  const { binlogEnd } = await replicationOf(db1);
  await db1.sql("SET GLOBAL read_only = OFF");
  await topology.replicate(db3, db1);
  await db3.sql(
    "STOP REPLICA",
    "CHANGE REPLICATION SOURCE TO SOURCE_AUTO_POSITION = 0, " +
      `SOURCE_LOG_FILE = '${binlogEnd?.file}', SOURCE_LOG_POS = ${binlogEnd?.position}`,
    "START REPLICA",
  );
  await topology.startAgents();
  await using writer = await topology.startWriter();
  assert.match(refusalOf(await add(topology)), /ambiguous.*--primary NODE/);
  outputOf(await add(topology, "--primary", primary.id));
  await assertAdopted(topology, writer);
  const { sourcePort, autoPosition } = await channelOf(db3) ?? {};
  assert.deepEqual([sourcePort, autoPosition], [primary.sandbox.port, true]);
  await waitFor(async () => await channelOf(primary) === undefined, "the reverse channel is gone");
  await assertFailover(topology);
});

Deno.test("one live server is adopted with two empty hosts", async () => {
  await using topology = await ExistingTopology.open({ empty: [1, 3] });
  await topology.startAgents();
  await using writer = await topology.startWriter();
  outputOf(await add(topology));
  await assertAdopted(topology, writer);
  await assertFailover(topology);
});

Deno.test("empty hosts are rebuilt if the binary logs lack some of the live server's data", async (t) => {
  await using topology = await ExistingTopology.open({ servers: 4, empty: [1, 3, 4] });
  const { primary } = topology;
  const db1 = topology.db(1);
  const db3 = topology.db(3);
  const db4 = topology.db(4);
  await primary.sql("SET sql_log_bin = 0", "CREATE TABLE shop.old AS SELECT * FROM shop.items");
  await topology.startAgents();
  await using writer = await topology.startWriter();
  /** Runs the remedy of each refusal until the command succeeds; returns the rebuilt nodes. */
  const addWithRemedies = async (...nodes: readonly ClusterNode[]) => {
    const rebuilt: ClusterNode[] = [];
    while (true) {
      const result = await primary.xenon(["cluster", "add", nodes.map(({ id }) => id).join()]);
      const [, command = "", id] = /run "xenon (.*?)" on ([\d.:]+\d)/.exec(result.stderrTail) ?? [];
      const node = nodes.find((one) => one.id === id && !rebuilt.includes(one));
      if (node === undefined) {
        outputOf(result);
        return rebuilt;
      }
      assert.match(result.stderrTail, /1 of 2 tables in schema "shop"/);
      await node.xenonOk(...command.split(" "));
      rebuilt.push(node);
    }
  };

  await t.step("before the adoption", async () => {
    assert.deepEqual(new Set(await addWithRemedies(db1, db3)), new Set([db1, db3]));
  });
  await t.step("when a host joins later", async () => {
    assert.deepEqual(await addWithRemedies(db4), [db4]);
    await assertAdopted(topology, writer);
    await assertSameData(primaryFirst(topology));
  });
});

Deno.test("a primary without log_replica_updates and a stopped applier are adopted as they are", async () => {
  const lines = (number: number) => number === 2 ? ["log_replica_updates=OFF"] : [];
  await using topology = await ExistingTopology.open({ lines });
  const { primary } = topology;
  const db1 = topology.db(1);
  const db3 = topology.db(3);
  await db1.sql("STOP REPLICA SQL_THREAD");
  await topology.startAgents();
  await using writer = await topology.startWriter();
  const printed = outputOf(await add(topology));
  assert.match(printed, naming("Warning: ", "stopped", db1.id));
  assert.match(printed, naming(`Warning: ${primary.id}`, "xenon mysql restart"));
  await assertAdopted(topology, writer);
  assert.equal((await channelOf(db1))?.applier, "stopped");
  await db1.sql("START REPLICA SQL_THREAD");
  const steps = /Run (".*") there/.exec(printed)?.[1]?.matchAll(/"xenon (.*?)"/g) ?? [];
  Deno.writeTextFileSync(primary.sandbox.myCnfPath, "log_replica_updates=ON\n", { append: true });
  for (const [, command = ""] of steps) {
    await primary.xenonOk(...command.split(" "));
  }
  assert.equal((await replicationOf(primary)).logReplicaUpdates, true);
  await topology.cluster.waitHealthy();
  assert.match((await channelOf(db1))?.user ?? "", /^repl_/);
  await assertSameData([await topology.cluster.primary() ?? db3, ...topology.nodes]);
});

Deno.test("an adoption that fails leaves the old replication working, and can be repeated", async (t) => {
  await using topology = await ExistingTopology.open({ semiSync: { timeoutMs: 5_000 } });
  const { primary, nodes } = topology;
  const db1 = topology.db(1);
  const db3 = topology.db(3);
  await topology.startAgents();
  await using writer = await topology.startWriter();
  const timeoutMs = async () => (await replicationOf(primary)).semiSyncSource?.timeoutMs;
  const assertReplicating = async () => {
    await waitFor(async () => await timeoutMs() === 5_000, "the timeout is restored");
    for (const node of [db1, db3]) {
      await waitFor(async () => {
        const channel = await channelOf(node);
        return channel?.receiver === "running" && channel.applier === "running";
      }, `${node.id} replicates`);
    }
    assert.deepEqual(await Promise.all(nodes.map(async (one) => (await one.status())?.cluster)), [
      ...nodes.map(() => null),
    ]);
  };

  await t.step("two writable servers with different writes are refused", async () => {
    await db1.sql("SET GLOBAL read_only = OFF", "FLUSH TABLES");
    assert.match(refusalOf(await add(topology)), /SET GLOBAL super_read_only = ON.*--primary NODE/);
    await db1.sql("SET GLOBAL super_read_only = ON");
  });

  await t.step("all agents are killed after the first change", async () => {
    const adding = add(topology);
    await waitFor(async () => await timeoutMs() !== 5_000, "the adoption has begun");
    await topology.stopAgents(nodes, "SIGKILL");
    refusalOf(await adding);
    await topology.startAgents();
    await assertReplicating();
  });

  await t.step("the same command then succeeds", async () => {
    outputOf(await add(topology));
    await assertAdopted(topology, writer);
    await assertSameData(primaryFirst(topology));
  });
});

Deno.test("without a writable server, the former primary is elected and errant rows do not spread", async () => {
  await using topology = await ExistingTopology.open();
  const { primary, cluster } = topology;
  const db1 = topology.db(1);
  const db3 = topology.db(3);
  await db1.sql("DELETE FROM shop.items WHERE id <= 100");
  await primary.sql("SET GLOBAL read_only = ON");
  await topology.startAgents();
  assert.match(outputOf(await add(topology)), naming(`Warning: ${db1.id}`, "xenon errant list"));
  assert.equal(await cluster.waitForPrimary(), primary);
  await assertSameData([primary, db3]);
  assert.equal((await primary.sql("SELECT id FROM shop.items")).length, 1_000);
});
