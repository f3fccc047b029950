/** `cluster restart` and `mysql restart` on real servers under writes. */
import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertRecovered, startUnderLoad, waitForJob } from "../rebuild/rebuild_jobs.ts";

Deno.test("MySQL is restarted on three members without losing a write", async (test) => {
  await using cluster = await startUnderLoad({ everyMs: 200, edit: withUpgradeScript });
  const steps = {
    "invalid option files and a held replica stop nothing": refusals,
    "a failed start ends the run, and another member continues it": failedStart,
    "a server that writes at its start ends the run before the others do": divergingStart,
    "an upgrade survives restarts of the agents": interruptedUpgrade,
    "a delayed replica with changed options is restarted alone": delayedReplica,
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(cluster))) return;
  }
  await assertRecovered(cluster);
});

async function refusals(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const before = await processes(cluster);
  const mistakes = {
    "max_conections=9": /max_conections is unknown.*change it to max_connections in \S+my.cnf:\d+/,
    "innodb_buffer_pool_size=1X": /innodb_buffer_pool_size .*invalid.* \S+my.cnf/,
    "[mysqld": /Wrong group definition/,
  };
  for (const [line, message] of Object.entries(mistakes)) {
    const undo = primary.configureServer(line);
    assert.match(await xenon(replica, "cluster restart", 1), message);
    if (line === "[mysqld") assert.match(await xenon(primary, "mysql restart", 1), message);
    undo();
  }
  // The agent reads the files for the first time while they have a mistake.
  const record = `${replica.stateDirectory}/server-start.json`;
  await replica.stopAgent("SIGKILL");
  rmSync(record, { force: true });
  const undo = replica.configureServer("max_conections=9");
  await replica.startAgent();
  await cluster.waitFor(() => existsSync(record));
  undo();
  await cluster.waitHealthy();
  await xenon(replica, "mysql hold --for 1h");
  await replica.waitForStatus(({ unfit }) => unfit?.reasons[0]?.name === "replication_held");
  assert.match(await xenon(primary, "cluster restart", 1), /replication is held.*--skip/);
  await xenon(replica, "mysql release");
  await cluster.waitHealthy();
  const { restart, done } = JSON.parse(
    await primary.xenonOk("cluster", "restart", "--pending", "-o", "json"),
  );
  assert.deepEqual([restart, done], [[], true]);
  assert.deepEqual(await processes(cluster), before);
}

async function failedStart(cluster: Cluster): Promise<void> {
  for (const node of cluster.nodes) node.configureServer("back_log=321");
  const [first, second, primary] = await plannedOrder(cluster);
  const { term } = await primary.waitForStatus(Boolean);
  assert.match(await xenon(first, "cluster status"), /xenon cluster restart --pending/);
  await first.waitForStatus(({ mysqld }) => mysqld.pendingRestart?.includes("options"));
  const undo = second.configureServer("default_time_zone=Nowhere");
  assert.match(await xenon(first, "cluster restart", 1), /primary and writable[^]*exited during/);
  const restarted = await first.serverProcess();
  undo();
  assert.match(await xenon(primary, "cluster restart"), /Restarted 3 servers/);
  assert.deepEqual(await first.serverProcess(), restarted);
  for (const node of cluster.nodes) {
    assert.equal(Number((await node.sql("SELECT @@back_log AS value"))[0]?.value), 321);
    const status = await node.waitForStatus(Boolean);
    assert.deepEqual([status.term, status.mysqld.pendingRestart], [term + 1, undefined]);
  }
}

async function divergingStart(cluster: Cluster): Promise<void> {
  const [first, second, primary] = await plannedOrder(cluster);
  const script = `${first.sandbox.myCnfPath}.sql`;
  Deno.writeTextFileSync(script, "SET GLOBAL super_read_only = OFF;\nCREATE DATABASE at_start;\n");
  const undos = cluster.nodes.map((node) => node.configureServer(`init_file=${script}`));
  const untouched = await second.serverProcess();
  assert.match(await xenon(primary, "cluster restart", 1), /xenon errant show/);
  assert.match(await xenon(second, "cluster restart", 1), /xenon errant rebuild/);
  assert.deepEqual(await second.serverProcess(), untouched);
  assert.match(await xenon(primary, `errant show ${first.id}`), /at_start/);
  for (const undo of undos) undo();
  await xenon(primary, `errant rebuild ${first.id}`);
  assert.match(await xenon(primary, "cluster restart"), /Restarted 3 servers/);
  assert.deepEqual(await first.sql("SHOW DATABASES LIKE 'at_start'"), []);
}

/** The command of the second replica starts mysqld itself, as a package may. */
async function interruptedUpgrade(cluster: Cluster): Promise<void> {
  const [first, second, primary] = await plannedOrder(cluster);
  const held = (node: ClusterNode) => `${scriptOf(node)}.held`;
  const runs = (node: ClusterNode) => `${scriptOf(node)}.runs`;
  for (const node of cluster.nodes) {
    const { mysqld, myCnfPath } = node.sandbox;
    Deno.writeTextFileSync(held(node), "");
    const lines = [
      `echo run >>${runs(node)}`,
      `while [ -e ${held(node)} ]; do sleep 0.2; done`,
      node === second ? `${mysqld} --defaults-file=${myCnfPath} --daemonize` : "",
    ];
    Deno.writeTextFileSync(scriptOf(node), lines.join("\n"));
  }
  await xenon(first, "cluster pause");
  const terminal = new AbortController();
  const options = { deadlineMs: commandMs, signal: terminal.signal };
  const command = second.xenon(["cluster", "restart", "--upgrade"], options);
  await cluster.waitFor(() => existsSync(runs(first)));
  terminal.abort();
  await command;
  assert.match(await xenon(primary, "cluster restart", 1), /is running job/);
  assert.match(await xenon(primary, "mysql restart --force", 1), /is running job/);
  assert.match(await xenon(first, "mysql start", 1), /"xenon jobs follow"/);
  for (const [node, agent] of [[first, first], [second, second], [primary, second]] as const) {
    await cluster.waitFor(() => existsSync(runs(node)));
    assert.equal(await node.serverProcess(), null);
    await agent.stopAgent(node === second ? "SIGTERM" : "SIGKILL");
    await agent.startAgent();
    await agent.waitForAgent();
    Deno.removeSync(held(node));
  }
  const { job, lines } = await waitForJob(second, null);
  assert.equal(job.state, "done", lines.join("\n"));
  for (const node of cluster.nodes) assert.equal(Deno.readTextFileSync(runs(node)), "run\n");
  await xenon(first, "cluster resume");
}

async function delayedReplica(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  await replica.sql(
    "STOP REPLICA SQL_THREAD",
    "CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 3600",
    "START REPLICA SQL_THREAD",
  );
  for (const node of [replica, other]) node.configureServer("max_connections=222");
  await other.sql("SET GLOBAL max_connections = 222");
  await replica.stopAgent("SIGKILL");
  await replica.startAgent();
  await replica.waitForStatus(({ mysqld }) => mysqld.pendingRestart);
  const output = await xenon(primary, "cluster restart --pending -o json");
  const { restart, done } = JSON.parse(output.split("\n")[0] ?? "");
  assert.deepEqual([restart, done], [[replica.id], true]);
  assert.equal(Number((await replica.sql("SHOW REPLICA STATUS"))[0]?.SQL_Delay), 3600);
  await xenon(replica, "mysql release --clear-delay");
}

const commandMs = 300_000;

/** Returns standard output, followed by standard error. */
async function xenon(node: ClusterNode, line: string, code = 0): Promise<string> {
  const { ended, stdoutTail, stderrTail } = await node.xenon(line.split(" "), {
    deadlineMs: commandMs,
  });
  assert.deepEqual(ended, { how: "exit", code }, `${line}: ${stdoutTail}${stderrTail}`);
  return stdoutTail + stderrTail;
}

async function plannedOrder(cluster: Cluster): Promise<[ClusterNode, ClusterNode, ClusterNode]> {
  const primary = await cluster.waitHealthy();
  const { restart } = JSON.parse(await xenon(primary, "cluster restart --dry-run -o json"));
  return restart.map((id: string) => cluster.nodes.find((node) => node.id === id));
}

function processes({ nodes }: Cluster): Promise<(string | undefined)[]> {
  return Promise.all(nodes.map(async (node) => (await node.serverProcess())?.incarnation));
}

function scriptOf(node: ClusterNode): string {
  return `${node.configPath}.upgrade`;
}

function withUpgradeScript(config: string, node: ClusterNode): string {
  return config.replace("[mysql]", `[mysql]\nupgrade-command = "sh ${scriptOf(node)}"`);
}
