/** The watcher of a primary whose agent was killed, without systemd. */
import assert from "node:assert/strict";
import { findWatchers } from "../../../agent/features/cluster/watcher/shell.ts";
import { argumentsOf } from "../../../mysql/server/server_process.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { defaultDeadlineMs as deadlineMs } from "../../../sandbox/wait.ts";
import { startCluster } from "../../lab/start_cluster.ts";

const insert = "INSERT watched.t () VALUES ()";

const steps: Record<string, (cluster: Cluster, primary: ClusterNode) => Promise<void>> = {
  async "a shutdown right after the failover confirms no commit"(cluster, primary) {
    await killProcessGroup(primary);
    await cluster.waitForPrimary({ except: primary });
    await assertNoneConfirmed(cluster, primary, () => primary.sendShutdown());
  },

  async "nor does one right after the agent's death, without replicas"(cluster, primary) {
    const { replicas } = await cluster.roles();
    await Promise.all(replicas.map((node) => node.sql("STOP REPLICA IO_THREAD")));
    await assertNoneConfirmed(cluster, primary, async () => {
      await primary.waitForStatus(({ mysql }) => mysql.semiSync.clients === 0);
      await cluster.waitFor(async () => await sessions(primary, /^Binlog Dump$/) === 1);
      await killProcessGroup(primary);
      await primary.signalServer("SIGTERM");
    });
    await Promise.all(replicas.map((node) => node.xenonOk("mysql", "release")));
  },

  async "a restart of the agent replaces it, and disconnects no client"(cluster, primary) {
    await using client = await primary.root();
    const [before = 0] = watchersOf(primary);
    await primary.stopAgent("SIGKILL");
    await cluster.waitFor(() => !argumentsOf(before).includes("/bin/sh"));
    await primary.startAgent();
    assert.equal(await cluster.waitHealthy(), primary);
    assert.equal(watchersOf(primary).length, 1);
    assert.notEqual(watchersOf(primary)[0], before);
    await client.query(insert, { deadlineMs });
  },

  async "a primary keeps committing while no agent runs"(cluster, primary) {
    await using client = await primary.root();
    const { replicas } = await cluster.roles();
    await Promise.all([...replicas, primary].map((node) => node.stopAgent("SIGKILL")));
    await cluster.waitFor(async () => await sessions(primary, /^Binlog Dump$/) === 1);
    // More than the buffers of the guard's session take.
    const large = "INSERT watched.t (body) VALUES (REPEAT('x', 1000000))";
    for (let count = 0; count < 12; count++) await client.query(large, { deadlineMs });
    await cluster.startAgents([primary]);
    await cluster.startAgents(replicas);
    assert.equal(await cluster.waitHealthy(), primary);
    await client.query(insert, { deadlineMs });
  },

  async "it makes an idle former primary read-only, and exits"(cluster, primary) {
    await primary.stopAgent("SIGKILL");
    await cluster.waitForPrimary({ except: primary });
    await cluster.waitFor(() => watchersOf(primary).length === 0);
    await assert.rejects(primary.sql(insert), { errno: 1290 });
  },
};

Deno.test("the watcher", async (test) => {
  await using cluster = await startCluster();
  await (await cluster.waitForPrimary())
    .sql("CREATE DATABASE watched", "CREATE TABLE watched.t (id SERIAL, body LONGBLOB)");
  for (const [name, step] of Object.entries(steps)) {
    const passed = await test.step(name, async () => {
      const { primary } = await cluster.roles();
      await step(cluster, primary);
      await primary.startAgent();
      await cluster.waitHealthy();
    });
    if (!passed) return;
  }
  await assertSameData(cluster.nodes);
  await test.step("none remains after the agents have stopped", async () => {
    const { primary, replicas } = await cluster.roles();
    for (const node of [...replicas, primary]) await node.stopAgent("SIGTERM");
    await cluster.waitFor(() => cluster.nodes.flatMap(watchersOf).length === 0);
  });
});

function watchersOf(node: ClusterNode): readonly number[] {
  return findWatchers(node.stateDirectory);
}

/** The watcher itself gets the signals that end a session, as from `pkill -f xenon`. */
async function killProcessGroup(node: ClusterNode): Promise<void> {
  for (const pid of watchersOf(node)) {
    for (const signal of ["SIGHUP", "SIGTERM"] as const) Deno.kill(pid, signal);
  }
  Deno.kill(-Number(Deno.readTextFileSync(`${node.stateDirectory}/agent.lock`)), "SIGKILL");
  await node.stopAgent("SIGKILL");
}

async function sessions(node: ClusterNode, pattern: RegExp): Promise<number> {
  const rows = await node.sql("SHOW PROCESSLIST");
  return rows.filter(({ Command, Info }) => pattern.test(String(Info ?? Command))).length;
}

async function assertNoneConfirmed(
  cluster: Cluster,
  primary: ClusterNode,
  shutDown: () => Promise<void>,
): Promise<void> {
  const commits = Promise.allSettled([1, 2, 3, 4].map(() => primary.sql(insert)));
  const shutDownLater = async () => {
    await cluster.waitFor(async () => await sessions(primary, /^INSERT/).catch(() => 4) === 4);
    await shutDown();
  };
  // On a slow machine, the fence can come first.
  await shutDownLater().catch(async (error) => assert.ok(await primary.serverGone(), error));
  const confirmed = (await commits).filter(({ status }) => status === "fulfilled");
  assertSafe(
    confirmed.length === 0,
    `${confirmed.length} commits were confirmed: ${primary.logTail()}`,
  );
  assert.ok(await primary.serverGone());
}
