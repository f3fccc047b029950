/** The steps of a host-by-host upgrade, for a cluster whose hosts have different programs. */
import assert from "node:assert/strict";
import { type ProcessResult, run } from "../../../lib/process.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { program } from "../../lab/checkout.ts";

/** Runs the command that is installed on the node's host. */
export function xenonOn(node: ClusterNode, ...words: readonly string[]): Promise<ProcessResult> {
  const command = [...node.agentProgram, "--config", node.configPath, ...words];
  return run(command, { deadlineMs: 120_000 });
}

/** Replaces the program and restarts the agent. The server must keep running. */
export async function install(node: ClusterNode, next = program): Promise<void> {
  const pid = async () => node.setup.witness ? null : (await node.serverProcess())?.incarnation;
  const before = await pid();
  // Without systemd, SIGTERM would make a primary switch over.
  await node.stopAgent(await node.isWritable() ? "SIGKILL" : "SIGTERM");
  node.agentProgram = next;
  await node.startAgent();
  await node.waitUntilReady();
  assert.equal(await pid(), before, node.logTail());
}

/** As the manual says: the new program, and a healthy status before the next host. */
export async function upgrade(cluster: Cluster, node: ClusterNode): Promise<void> {
  const primary = await cluster.waitForPrimary();
  await install(node);
  outputOf(await xenonOn(node, "cluster", "status", "--wait"));
  const current = await cluster.waitHealthy();
  assert.ok(current === primary, `${current.id} replaced ${primary.id}:\n${primary.logTail()}`);
}

/** Writers stay connected to the primary during `work`, and must get no error. */
export async function withoutOutage(cluster: Cluster, work: () => Promise<void>): Promise<void> {
  const { mysql: endpoint } = await cluster.waitForPrimary();
  await using clients = cluster.startWorkload({ endpoint, everyMs: 50, timeoutMs: 60_000 });
  await clients.waitForWrites(5);
  await work();
  await clients.waitForWrites(5);
  await clients.stop();
  assert.deepEqual(clients.errors, []);
}

/** Removes the timing that `init` writes, so that each release uses its default. */
export function withoutTiming(config: string): string {
  return config.replace(/^election-timeout = .*\n/m, "");
}

/** Runs the command on the primary's host. */
export async function switchOver(cluster: Cluster, to: ClusterNode): Promise<void> {
  const primary = await cluster.waitHealthy();
  if (primary === to) return;
  outputOf(await xenonOn(primary, "switchover", "--to", to.id, "--yes"));
  assert.equal((await cluster.waitHealthy()).id, to.id);
}

/** The former primary must rejoin by itself. Returns its successor. */
export async function crashPrimary(cluster: Cluster): Promise<ClusterNode> {
  const primary = await cluster.waitHealthy();
  await primary.signalServer("SIGKILL");
  await cluster.waitForPrimary({ except: primary });
  return await cluster.waitHealthy();
}

/** Runs steps in order, and ends the test at the first failure. */
export function stepsOf(test: Deno.TestContext) {
  return async (name: string, work: () => Promise<void>) => assert.ok(await test.step(name, work));
}
