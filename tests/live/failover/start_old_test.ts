/** Starts of MySQL 5.7, which cannot persist super_read_only and runs overdue events before it applies. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { startDetached } from "../../../lib/process.ts";
import { signalServer } from "../../../mysql/server/server.ts";
import { livingProcess } from "../../../mysql/server/server_process.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { killSandbox } from "../../../sandbox/sandbox.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { includeDirectory, schedulerOf } from "../support/scheduler.ts";
import { testWithSeries } from "../support/series.ts";

await testWithSeries("starts of MySQL 5.7", { series: ["5.7"] }, async (test, [mysqld = ""]) => {
  const serverLines = ["event_scheduler=ON"];
  await using cluster = await startCluster({ mysqld, serverLines, bootstrap: false });
  const steps = {
    "a server that mysqld_safe would restart writable is not added": admission,
    "the agent adds super_read_only to a member's options": memberOptions,
    "no event runs at a start by the agent": () => eventAtStart(cluster, false),
    "no event runs at a start by an operator": () => eventAtStart(cluster, true),
    "a restarted agent does not start a scheduler that an operator has stopped": stoppedScheduler,
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(cluster))) return;
  }
});

function removeOption({ sandbox: { myCnfPath } }: ClusterNode): void {
  const text = Deno.readTextFileSync(myCnfPath);
  Deno.writeTextFileSync(myCnfPath, text.replace("super_read_only=ON\n", ""));
}

async function admission(cluster: Cluster): Promise<void> {
  const [first, node] = cluster.nodes;
  assert.ok(first && node);
  const { mysqld, myCnfPath, errorLog } = node.sandbox;
  await killSandbox(node.sandbox);
  removeOption(node);
  const programs = dirname(mysqld);
  const command = [
    `${programs}/mysqld_safe`,
    `--defaults-file=${myCnfPath}`,
    `--ledir=${programs}`,
  ];
  const wrapper = livingProcess(await startDetached(command, { outputFile: errorLog }));
  assert.ok(wrapper);
  try {
    await node.waitForServer();
    await node.sql("SET GLOBAL super_read_only = ON");
    await cluster.startAgents();
    const add = ["cluster", "add", cluster.nodes.map(({ id }) => id).join(), "--wait"];
    const { stdoutTail, stderrTail } = await first.xenon(add);
    assert.match(stdoutTail + stderrTail, /mysqld_safe[^]*"super_read_only\s+=\s+ON"/);
    assert.equal((await node.status())?.cluster ?? null, null);
    node.configureServer("super_read_only=ON");
    await first.xenonOk(...add);
  } finally {
    signalServer(wrapper, "SIGKILL");
  }
  await (await cluster.waitHealthy()).sql("CREATE DATABASE shop", "CREATE TABLE shop.t (n INT)");
}

async function memberOptions(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  const { mysqld, myCnfPath, errorLog } = primary.sandbox;
  removeOption(primary);
  await includeDirectory(primary);
  assert.equal(await cluster.waitHealthy(), primary);
  await primary.kill();
  await startDetached([mysqld, `--defaults-file=${myCnfPath}`], { outputFile: errorLog });
  await primary.waitForServer();
  await assert.rejects(primary.sql("INSERT shop.t VALUES (1)"), { errno: 1290 });
  await primary.startAgent();
  await cluster.waitHealthy();
}

async function eventAtStart(cluster: Cluster, byHand: boolean): Promise<void> {
  const former = await cluster.waitHealthy();
  const { mysqld, myCnfPath, errorLog } = former.sandbox;
  const name = byHand ? "by_hand" : "by_agent";
  if (byHand) await includeDirectory(former);
  await former.sql(
    "SET GLOBAL event_scheduler = OFF",
    `CREATE EVENT shop.${name} ON SCHEDULE AT NOW() + INTERVAL 2 SECOND ON COMPLETION PRESERVE ` +
      "DO INSERT shop.t VALUES (2)",
  );
  for (const node of cluster.nodes) assert.ok(await node.catchUp(await former.executed()));
  await former.kill();
  const next = await cluster.waitForPrimary({ except: former });
  const overdue = "SELECT 1 FROM information_schema.EVENTS " +
    `WHERE EVENT_NAME = '${name}' AND EXECUTE_AT < NOW()`;
  await cluster.waitFor(async () => (await next.sql(overdue)).length > 0);
  if (byHand) {
    await startDetached([mysqld, `--defaults-file=${myCnfPath}`], { outputFile: errorLog });
    await former.waitForServer();
    assert.equal(await schedulerOf(former), "OFF");
  }
  await former.startAgent();
  await former.waitUntilReady();
  await next.sql("INSERT shop.t VALUES (3)");
  const rows = await former.sql("SELECT 1 FROM shop.t WHERE n = 2");
  assertSafe(rows.length === 0, "the event has run on the former primary");
  await cluster.waitHealthy();
  // It pauses while the agent disables the overdue event.
  await cluster.waitFor(async () => await schedulerOf(former) === "ON");
}

async function stoppedScheduler(cluster: Cluster): Promise<void> {
  await cluster.waitHealthy();
  for (const node of cluster.nodes) {
    await node.sql("SET GLOBAL event_scheduler = OFF");
    await node.stopAgent("SIGKILL");
    await node.startAgent();
    await cluster.waitHealthy();
  }
  for (const node of cluster.nodes) assert.equal(await schedulerOf(node), "OFF");
}
