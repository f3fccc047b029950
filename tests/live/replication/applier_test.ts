/** Applier sizing and the downtime budget, on servers with MySQL's default applier settings. */
import assert from "node:assert/strict";
import { startCluster } from "../../lab/start_cluster.ts";
import { findMysqld } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { withDefaultApplier } from "../../../sandbox/sandbox_options.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { testWithSeries } from "../support/series.ts";

const deadlineMs = 60_000;
const disabled = "applier-workers = 0\n";
let nextRow = 1;

Deno.test("the applier and the budget", async (test) => await check(test, await findMysqld()));

for (const series of ["5.7", "8.0"] as const) {
  const name = `the applier and the budget on MySQL ${series}`;
  await testWithSeries(name, { series: [series] }, (test, [mysqld = ""]) => check(test, mysqld));
}

async function check(test: Deno.TestContext, mysqld: string): Promise<void> {
  await using cluster = await startCluster({
    mysqld,
    // Sizing starts disabled, so that the agents meet running appliers, as in an adoption.
    edit: (config) =>
      config.replace("[mysql]\n", `$&${disabled}`).replace("[raft]\n", "$&downtime-budget = 500\n"),
    editServer: withDefaultApplier,
    serverLines: ["max_allowed_packet=64M"],
  });
  await checkSizing(test, cluster);
  await checkBudget(test, cluster);
}

async function checkSizing(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  const { leader, replicas: [one, other] } = await cast(cluster);
  const usual = await workers(one);

  await test.step("a held replica is sized only after its release", async () => {
    await one.xenonOk("mysql", "hold", "--for", "1h");
    await restartAgent(one);
    assert.equal(await workers(one), usual);
    await one.xenonOk("mysql", "release");
    await waitFor(async () => await runningWorkers(one) === 16, "16 workers");
    // MySQL 5.7 queues at most 16 MB for its workers by default.
    await query(leader, "CREATE TABLE xenon_demo.large (id INT PRIMARY KEY, body LONGBLOB)");
    await query(leader, "INSERT INTO xenon_demo.large VALUES (1, REPEAT('x', 20000000))");
    await assertSameData([leader, ...cluster.nodes].map(({ sandbox }) => sandbox));
  });

  await test.step("SET GLOBAL is respected until MySQL restarts", async () => {
    await query(other, "SET GLOBAL slave_parallel_workers = 2");
    await restartAgent(other);
    assert.equal(await workers(other), 2);
    await restartServer(cluster, other);
    assert.equal(await runningWorkers(other), 16);
    await query(other, `SET GLOBAL slave_parallel_workers = ${usual}`);
    await restartAgent(other);
    assert.equal(await workers(other), usual);
  });

  await test.step("a default that is persisted or in an option file is respected", async () => {
    const line = `slave-parallel-workers = ${usual}`;
    Deno.writeTextFileSync(other.sandbox.myCnfPath, `${line}\n`, { append: true });
    await restartServer(cluster, other);
    assert.equal(await workers(other), usual);
    if (usual === 0) return;
    await query(leader, `SET PERSIST_ONLY replica_parallel_workers = ${usual}`);
    await leader.xenonOk("cluster", "switchover", "--yes", "--to", one.id);
    await restartAgent(leader);
    assert.equal(await workers(leader), usual);
  });
}

async function checkBudget(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("the throttle ends with a demotion, even if the agent was killed", async () => {
    await using lagging = await throttle(cluster);
    const { leader } = lagging;
    await waitFor(async () => /budget/.test((await leader.status())?.sentence ?? ""), "a note");
    await leader.stopAgent("SIGKILL");
    await lagging.unlock();
    await cluster.waitForPrimary({ except: leader });
    await leader.startAgent();
    // The new agent may kill this session while it fences the server.
    await waitFor(
      async () => await delay(leader).catch(() => null) === 0,
      "the end of the throttle",
    );
  });

  await test.step("the throttle ends when the replicas have caught up", async () => {
    await using lagging = await throttle(cluster);
    await lagging.unlock();
    await waitFor(async () => await delay(lagging.leader) === 0, "the end of the throttle");
  });

  await test.step("a release removes the throttle and the sizing", async () => {
    await using lagging = await throttle(cluster);
    const { leader } = lagging;
    assert.ok((await Promise.all(cluster.nodes.map(workers))).includes(16));
    const released = leader.xenonOk("cluster", "release", "--yes");
    await Promise.race([
      released,
      waitFor(async () => (await leader.status())?.cluster === null, "the release"),
    ]);
    await lagging.unlock();
    await released;
    assert.deepEqual(await Promise.all(cluster.nodes.map(delay)), [0, 0, 0]);
    assert.ok(!(await Promise.all(cluster.nodes.map(workers))).includes(16));
    await assertSameData([leader, ...cluster.nodes].map(({ sandbox }) => sandbox));
  });
}

/** Blocks both appliers, and waits until the primary throttles its commits. */
async function throttle(cluster: Cluster) {
  const { leader, replicas } = await cast(cluster);
  const locks = await Promise.all(replicas.map((node) => node.root()));
  for (const lock of locks) await lock.query(`LOCK TABLES ${tableName} READ`, { deadlineMs });
  for (let row = 0; row < 20; row++) {
    await query(leader, `INSERT INTO ${tableName} VALUES (${nextRow++})`);
  }
  await waitFor(async () => await delay(leader) > 0, "the throttle");
  const unlock = async () => void await Promise.all(locks.splice(0).map((lock) => lock.close()));
  return { leader, unlock, [Symbol.asyncDispose]: unlock };
}

async function cast(cluster: Cluster) {
  await cluster.waitHealthy();
  const leader = await cluster.waitForPrimary();
  return {
    leader,
    replicas: cluster.nodes.filter((node) => node !== leader) as [ClusterNode, ClusterNode],
  };
}

/** Restarts a replica's agent with sizing enabled, and waits until it has polled several times. */
async function restartAgent(node: ClusterNode): Promise<void> {
  await node.stopAgent("SIGTERM");
  const config = Deno.readTextFileSync(node.configPath);
  Deno.writeTextFileSync(node.configPath, config.replace(disabled, ""));
  await node.startAgent();
  await waitFor(async () => {
    const status = await node.status();
    return status !== null && status.leader !== "" && status.uptimeSeconds >= 3;
  }, "three heartbeats");
}

async function restartServer(cluster: Cluster, node: ClusterNode): Promise<void> {
  const before = await node.serverProcess();
  await node.signalServer("SIGKILL");
  await waitFor(async () => {
    const now = await node.serverProcess();
    return now !== null && now.pid !== before?.pid && await runningWorkers(node).catch(() => 0) > 0;
  }, "the restart");
  await cluster.waitHealthy();
}

function workers(node: ClusterNode): Promise<number> {
  return query(node, "SELECT @@GLOBAL.slave_parallel_workers AS n");
}

function runningWorkers(node: ClusterNode): Promise<number> {
  const table = "performance_schema.replication_applier_status_by_worker";
  return query(node, `SELECT COUNT(*) AS n FROM ${table} WHERE SERVICE_STATE = 'ON'`);
}

function delay(node: ClusterNode): Promise<number> {
  return query(node, "SELECT @@GLOBAL.binlog_group_commit_sync_delay AS n");
}

/** Returns the column `n`, if there is one. */
async function query(node: ClusterNode, sql: string): Promise<number> {
  await using root = await node.root();
  return Number((await root.query(sql, { deadlineMs }))[0]?.n);
}
