/**
 * Upgrades a cluster of each released version host by host, under writes: the followers, a failover
 * between old and new agents, and the leader last.
 */
import assert from "node:assert/strict";
import { withNameResolution } from "../../../sandbox/sandbox_options.ts";
import { program } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { run, succeeded } from "../../../lib/process.ts";
import { skippable } from "../../programs.ts";
import {
  releasedProgram,
  type ReleasedVersion,
  releasedVersions,
  whyReleaseMissing,
} from "../support/releases.ts";
import { createApiClient } from "../../../agent/api/client.ts";

/** Generous for a busy machine; switchover speed is measured in bench/. */
const patienceMs = 60_000;

for (const version of releasedVersions) {
  Deno.test({
    ...skippable(
      `a cluster of ${version} is upgraded host by host without an outage`,
      await whyReleaseMissing(version),
    ),
    fn: (test) => upgrade(test, version),
  });
}

async function upgrade(test: Deno.TestContext, version: ReleasedVersion): Promise<void> {
  const old = await releasedProgram(version);
  // Version 0.1.0 does not raise its CPU priority, so it misses short timeouts while an agent starts.
  await using cluster = await startCluster({
    program: old,
    timing: "guide",
    // Configs from radondb/xenon log in over TCP. All other tests use the socket, as init does.
    edit: (config) => config.replace(/^socket = .*\n/m, ""),
    editServer: withNameResolution,
  });
  await using workload = cluster.startWorkload({ writers: 4, everyMs: 50 });
  const before = await listOf(cluster);
  const leader = await cluster.waitForPrimary();
  const [first, second] = cluster.nodes.filter((node) => node !== leader);
  assert.ok(first !== undefined && second !== undefined);

  await test.step("a follower is upgraded without disruption", async () => {
    await replaceAgent(cluster, first, program);
    await assertStillLeads(cluster, leader);
    await workload.waitForWrites(10);
  });

  await test.step("the status shows both versions", async () => {
    const words = ["--config", first.configPath, "cluster", "status", "--timeout", "30"];
    const { stdoutTail } = await run([...program, ...words], { deadlineMs: patienceMs });
    assert.match(stdoutTail, new RegExp(`^Mixed xenon versions:.* on ${first.id}(;|$)`, "m"));
  });

  await test.step("a rollback and a second upgrade", async () => {
    for (const one of [old, program]) await replaceAgent(cluster, first, one);
    await assertStillLeads(cluster, leader);
    await workload.waitForWrites(10);
  });

  await test.step("a failover between old agents and a new one", async () => {
    await leader.signalServer("SIGKILL");
    await cluster.waitForPrimary({ except: leader });
    await workload.waitForWrites(10);
    await corrected(cluster, leader);
  });

  await test.step("the other nodes, with the leader last", async () => {
    const leading = await cluster.waitForPrimary();
    const rest = [second, leader].filter((node) => node !== leading);
    for (const node of rest) await replaceAgent(cluster, node, program);
    await apiCoversAllMembers(cluster, first);
    if (leading !== first) await replaceAgent(cluster, leading, program);
    await workload.waitForWrites(10);
  });

  await test.step("all agents are upgraded, the members are unchanged, and nothing is lost", async () => {
    await workload.stop();
    assert.deepEqual(await listOf(cluster), before);
    await cluster.assertNothingLost();
  });
}

/** Two new agents are a quorum for tokens, and they answer for an old leader too. */
async function apiCoversAllMembers(cluster: Cluster, node: ClusterNode): Promise<void> {
  const words = ["--config", node.configPath, "token", "create", "tool"];
  const created = await run([...program, ...words], { deadlineMs: patienceMs });
  assert.ok(succeeded(created), created.stderrTail);
  using api = createApiClient({ agent: `http://${node.id}`, token: created.stdoutTail });
  // The API leaves out a member that takes more than a second to answer.
  const complete = await waitFor(async () => {
    const view = await api.cluster();
    return view.members.filter(({ answered }) => answered).length === 3 && view;
  });
  assert.equal(complete?.verdict.name, "writes_open");
  for (const { id } of cluster.nodes) {
    const extra = await waitFor(async () => (await api.node({ node: id })).gtids?.extra ?? null);
    assert.equal(extra, "");
  }
}

/** As the manual says: SIGTERM, the new program, and a healthy status before the next host. */
async function replaceAgent(
  cluster: Cluster,
  node: ClusterNode,
  next: readonly string[],
): Promise<void> {
  const server = await node.serverProcess();
  await node.stopAgent("SIGTERM");
  await node.startAgent(next);
  await cluster.waitHealthy();
  // A released agent may kill a busy replica when it starts, as the manual warns for rollbacks.
  if (next !== program) return;
  assert.equal((await node.serverProcess())?.incarnation, server?.incarnation, node.logTail());
}

/** A former primary may have unacknowledged commits, and is then rebuilt. */
async function corrected(cluster: Cluster, former: ClusterNode): Promise<void> {
  const role = await waitFor(async () => {
    const status = await former.status();
    if (status?.role === "INVALID") return "INVALID";
    return status?.role === "FOLLOWER" && status.mysql.receiverRunning ? "FOLLOWER" : null;
  });
  if (role === "INVALID") await former.resetDataDirectory();
  await cluster.waitHealthy();
}

async function assertStillLeads(cluster: Cluster, leader: ClusterNode): Promise<void> {
  const current = await cluster.waitForPrimary();
  // The summary of the suite shows only the start of an error.
  const log = leader.log().trim().split("\n").slice(-25).reverse()
    .map((line) => JSON.parse(line).sentence).join("\n");
  assert.ok(
    current === leader,
    `${current.id} replaced ${leader.id}, which logged, newest first:\n${log}`,
  );
}

/** Each node's view of the cluster: its UUID, the member list version and the voters. */
async function listOf(cluster: Cluster) {
  return await Promise.all(cluster.nodes.map(async (node) => {
    // On a busy machine one answer may be late.
    const status = await waitFor(() => node.status());
    return [status?.cluster, status?.epoch, status?.voters];
  }));
}
