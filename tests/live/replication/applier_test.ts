/** Applier sizing and the downtime budget, on servers with MySQL's default applier settings. */
import assert from "node:assert/strict";
import { Lab, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { withDefaultApplier } from "../../../lab/sandbox_options.ts";
import { tableName } from "../../../lab/workload.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { cacheDirectory, findMysqld, program } from "../support/lab.ts";
import { assertSameData } from "../support/safety.ts";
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
  await using lab = new Lab({
    mysqld,
    cacheDirectory,
    program,
    timing: "guide",
    // Sizing starts disabled, so that the agents meet running appliers, as in an adoption.
    edit: (config) =>
      config.replace("[mysql]\n", `$&${disabled}`).replace("[raft]\n", "$&downtime-budget = 500\n"),
    editServer: withDefaultApplier,
    serverLines: ["max_allowed_packet=64M"],
    report: () => {},
  });
  await lab.open();
  await checkSizing(test, lab);
  await checkBudget(test, lab);
}

async function checkSizing(test: Deno.TestContext, lab: Lab): Promise<void> {
  const { leader, replicas: [one, other] } = await cast(lab);
  const usual = await workers(one);

  await test.step("a held replica is sized only after its release", async () => {
    await xenon(lab, one, "mysql hold --for 1h");
    await restartAgent(one);
    assert.equal(await workers(one), usual);
    await xenon(lab, one, "mysql release");
    await until("16 workers", async () => await runningWorkers(one) === 16);
    // MySQL 5.7 queues at most 16 MB for its workers by default.
    await query(leader, "CREATE TABLE xenon_demo.large (id INT PRIMARY KEY, body LONGBLOB)");
    await query(leader, "INSERT INTO xenon_demo.large VALUES (1, REPEAT('x', 20000000))");
    await assertSameData([leader, ...lab.nodes].map(({ sandbox }) => sandbox));
  });

  await test.step("SET GLOBAL is respected until MySQL restarts", async () => {
    await query(other, "SET GLOBAL slave_parallel_workers = 2");
    await restartAgent(other);
    assert.equal(await workers(other), 2);
    await restartServer(lab, other);
    assert.equal(await runningWorkers(other), 16);
    await query(other, `SET GLOBAL slave_parallel_workers = ${usual}`);
    await restartAgent(other);
    assert.equal(await workers(other), usual);
  });

  await test.step("a default that is persisted or in an option file is respected", async () => {
    const line = `slave-parallel-workers = ${usual}`;
    Deno.writeTextFileSync(other.sandbox.myCnfPath, `${line}\n`, { append: true });
    await restartServer(lab, other);
    assert.equal(await workers(other), usual);
    if (usual === 0) return;
    await query(leader, `SET PERSIST_ONLY replica_parallel_workers = ${usual}`);
    await xenon(lab, leader, `cluster switchover --yes --to ${one.id}`);
    await restartAgent(leader);
    assert.equal(await workers(leader), usual);
  });
}

async function checkBudget(test: Deno.TestContext, lab: Lab): Promise<void> {
  await test.step("the throttle ends with a demotion, even if the agent was killed", async () => {
    await using lagging = await throttle(lab);
    const { leader } = lagging;
    await until("a note", async () => /budget/.test((await leader.status())?.sentence ?? ""));
    leader.signalAgent("SIGKILL");
    await leader.agentGone();
    await lagging.unlock();
    assert.ok(await lab.waitForLeader(deadlineMs, [leader]));
    await leader.startAgent();
    // The new agent may kill this session while it fences the server.
    await until("the end of the throttle", async () => await delay(leader).catch(() => null) === 0);
  });

  await test.step("the throttle ends when the replicas have caught up", async () => {
    await using lagging = await throttle(lab);
    await lagging.unlock();
    await until("the end of the throttle", async () => await delay(lagging.leader) === 0);
  });

  await test.step("a release removes the throttle and the sizing", async () => {
    await using lagging = await throttle(lab);
    const { leader } = lagging;
    assert.ok((await Promise.all(lab.nodes.map(workers))).includes(16));
    const released = xenon(lab, leader, "cluster release --yes");
    await Promise.race([
      released,
      until("the release", async () => (await leader.status())?.cluster === null),
    ]);
    await lagging.unlock();
    await released;
    assert.deepEqual(await Promise.all(lab.nodes.map(delay)), [0, 0, 0]);
    assert.ok(!(await Promise.all(lab.nodes.map(workers))).includes(16));
    await assertSameData([leader, ...lab.nodes].map(({ sandbox }) => sandbox));
  });
}

/** Blocks both appliers, and waits until the primary throttles its commits. */
async function throttle(lab: Lab) {
  const { leader, replicas } = await cast(lab);
  const locks = await Promise.all(replicas.map((node) => node.root(deadlineMs)));
  for (const lock of locks) await lock.query(`LOCK TABLES ${tableName} READ`, { deadlineMs });
  for (let row = 0; row < 20; row++) {
    await query(leader, `INSERT INTO ${tableName} VALUES (${nextRow++})`);
  }
  await until("the throttle", async () => await delay(leader) > 0);
  const unlock = async () => void await Promise.all(locks.splice(0).map((lock) => lock.close()));
  return { leader, unlock, [Symbol.asyncDispose]: unlock };
}

async function cast(lab: Lab) {
  assert.ok(await lab.waitHealthy(deadlineMs), "the cluster is not healthy");
  const leader = await lab.leader() as LabNode;
  return { leader, replicas: lab.nodes.filter((node) => node !== leader) as [LabNode, LabNode] };
}

/** Restarts a replica's agent with sizing enabled, and waits until it has polled several times. */
async function restartAgent(node: LabNode): Promise<void> {
  node.signalAgent("SIGTERM");
  await node.agentGone();
  const config = Deno.readTextFileSync(node.configPath);
  Deno.writeTextFileSync(node.configPath, config.replace(disabled, ""));
  await node.startAgent();
  await until("three heartbeats", async () => {
    const status = await node.status();
    return status !== null && status.leader !== "" && status.uptimeSeconds >= 3;
  });
}

async function restartServer(lab: Lab, node: LabNode): Promise<void> {
  const before = await node.serverProcess();
  await node.signalServer("SIGKILL");
  await until("the restart", async () => {
    const now = await node.serverProcess();
    return now !== null && now.pid !== before?.pid && await runningWorkers(node).catch(() => 0) > 0;
  });
  assert.ok(await lab.waitHealthy(deadlineMs));
}

async function xenon(lab: Lab, node: LabNode, line: string): Promise<void> {
  const result = await lab.xenon(node, line.split(" "));
  assert.ok(succeeded(result), `${describeResult(result)}\n${result.stderrTail}`);
}

function workers(node: LabNode): Promise<number> {
  return query(node, "SELECT @@GLOBAL.slave_parallel_workers AS n");
}

function runningWorkers(node: LabNode): Promise<number> {
  const table = "performance_schema.replication_applier_status_by_worker";
  return query(node, `SELECT COUNT(*) AS n FROM ${table} WHERE SERVICE_STATE = 'ON'`);
}

function delay(node: LabNode): Promise<number> {
  return query(node, "SELECT @@GLOBAL.binlog_group_commit_sync_delay AS n");
}

/** Returns the column `n`, if there is one. */
async function query(node: LabNode, sql: string): Promise<number> {
  await using root = await node.root(deadlineMs);
  return Number((await root.query(sql, { deadlineMs }))[0]?.n);
}

async function until(what: string, seen: () => Promise<boolean>): Promise<void> {
  assert.ok(
    await poll(deadlineMs, async () => await seen() || null),
    `timed out waiting for ${what}`,
  );
}
