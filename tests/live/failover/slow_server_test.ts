/** A server that is only slow is waited for: no step here may kill one unless an operator asks. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { openConnections, openIdleConnections } from "../../lab/profile/idle_connections.ts";
import { runawayQuery } from "../../lab/profile/overload.ts";
import { delayStarts } from "../../lab/profile/slow_start.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { defaultDeadlineMs } from "../../../sandbox/wait.ts";
import { pause } from "../../../lib/real_clock.ts";

const limits = { deadlineMs: 5 * defaultDeadlineMs };
/** How much longer the start of an agent takes on a saturated host. */
const agentStartMs = 5_000;

const steps: Record<string, (cluster: Cluster) => Promise<void>> = {
  "1,000 runaway queries and an agent restart cause no failover": overload,
  "an agent that is slow to restart causes no failover": slowAgentRestart,
  "a fence closes 2,000 connections": fenceManyConnections,
  "a stop of the agent fences a busy primary that cannot switch over": stopWithoutSwitchover,
  "an agent restart and a stop wait for a slow start": slowStart,
};

Deno.test("a slow server is not killed", async (test) => {
  await using cluster = await startCluster({ serverLines: ["max_connections=4000"] });
  await cluster.startWorkload({ everyMs: 100, timeoutMs: limits.deadlineMs }).waitForWrites();
  for (const [name, step] of Object.entries(steps)) {
    await test.step(name, async () => {
      await cluster.waitApplied();
      await step(cluster);
      await cluster.waitHealthy(limits.deadlineMs);
      assert.equal(cluster.serverKills(), 0);
    });
  }
  await cluster.assertNothingLost();
});

function loginTo({ account }: Cluster, { address }: ClusterNode) {
  return { ...account, host: address.host, port: address.mysqlPort };
}

async function overload(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  const clients = await openConnections(loginTo(cluster, primary), 1_000);
  const sql = runawayQuery(20_000);
  const queries = Promise.allSettled(clients.map((client) => client.query(sql, limits)));
  await primary.stopAgent("SIGKILL");
  await primary.startAgent();
  await queries;
  await Promise.all(clients.map((client) => client.close()));
  await primary.waitForLog(/resumed leading term/);
  assert.doesNotMatch(primary.log().split("resumed leading term").at(-1) ?? "", /fencing MySQL/);
}

async function slowAgentRestart(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  const { term } = await primary.waitForStatus(({ role }) => role === "LEADER");
  await primary.stopAgent("SIGKILL");
  await pause(agentStartMs);
  await primary.startAgent();
  await cluster.waitHealthy();
  assert.equal((await primary.status())?.term, term);
}

async function fenceManyConnections(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await using _idle = await openIdleConnections(loginTo(cluster, primary), 2_000);
  await primary.sql("SET GLOBAL read_only = ON");
  await cluster.waitForPrimary({ except: primary });
  await cluster.waitHealthy();
  assert.ok((await primary.sql("SHOW PROCESSLIST")).length < 100);
}

async function stopWithoutSwitchover(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await using client = await primary.root();
  await primary.sql("CREATE DATABASE batch", "CREATE TABLE batch.t (id INT PRIMARY KEY)");
  await client.query("BEGIN", limits);
  await client.query(`INSERT INTO batch.t SELECT n FROM ${sequence(5)}`, limits);
  await cluster.waitApplied();
  await primary.stopAgent("SIGTERM");
  await cluster.waitForPrimary({ except: primary });
  await primary.waitForLog(/fencing MySQL: .*rows/);
  await primary.startAgent();
}

async function slowStart(cluster: Cluster): Promise<void> {
  const { replica } = await cluster.roles();
  const starting = () =>
    replica.waitForStatus((status) =>
      /starting for .*: initialization/.test(JSON.stringify(status))
    );
  // Longer than a login may wait for its greeting.
  delayStarts(replica.sandbox, 60);
  await replica.xenonOk("mysql", "kill");
  await starting();
  await replica.stopAgent("SIGTERM");
  await replica.startAgent();
  await starting();
  await replica.xenonOk("mysql", "stop");
  await replica.waitForLog(/initialization; \\"xenon mysql kill\\" ends the wait/);
  assert.match(Deno.readTextFileSync(replica.sandbox.server.errorLog), /Shutdown complete/);
  delayStarts(replica.sandbox, 0);
  await replica.xenonOk("mysql", "start");
}
