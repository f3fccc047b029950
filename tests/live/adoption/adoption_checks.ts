/** What the live tests of an adoption share: the command under load, and what must hold afterwards. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName, type Workload } from "../../../sandbox/workload.ts";
import { type ProcessResult, succeeded } from "../../../lib/process.ts";
import { type ExistingTopology, replicationOf } from "../support/existing_topology.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";

export const waitMs = 90_000;

/** `cluster add` of all nodes, typed on the last one. */
export function add(topology: ExistingTopology, ...flags: string[]): Promise<ProcessResult> {
  const { nodes } = topology;
  const others = nodes.slice(0, -1).map(({ id }) => id).join(",");
  return topology.db(nodes.length).xenon(["cluster", "add", others, ...flags]);
}

export function refusalOf(result: ProcessResult): string {
  assert.ok(!succeeded(result), result.stdoutTail);
  return result.stderrTail;
}

/** Everything that an agent could have set, persisted or installed. */
export async function settingsOf(node: ClusterNode): Promise<unknown> {
  const { channels, gtidExecuted: _, ...state } = await replicationOf(node);
  const persisted = `${node.sandbox.dataDirectory}/mysqld-auto.cnf`;
  return {
    readOnly: [state.readOnly, state.superReadOnly],
    channels: channels.map(({ user, receiver, applier }) => [user, receiver, applier]),
    variables: await node.sql(
      "SHOW GLOBAL VARIABLES WHERE Variable_name REGEXP 'semi_sync|net_timeout|sync_binlog'",
    ),
    accounts: await node.sql("SELECT User, authentication_string FROM mysql.user ORDER BY 1"),
    persisted: await Deno.readTextFile(persisted).catch(() => null),
  };
}

/** The primary leads the first term with semi-sync, and the client saw no error. Stops the writer. */
export async function assertAdopted(topology: ExistingTopology, writer: Workload): Promise<void> {
  const { primary, nodes } = topology;
  await waitFor(async () => {
    const statuses = await Promise.all(nodes.map((node) => node.status()));
    return statuses.every((status) => status?.leader === primary.id);
  }, "all nodes know the leader");
  const { semiSyncSource: source } = await replicationOf(primary);
  assert.deepEqual(
    [source?.active, source?.waitPoint, source?.timeoutMs, (await primary.status())?.term],
    [true, "AFTER_SYNC", 4_294_967_295, 1],
  );
  await writer.stop();
  assert.deepEqual(writer.errors, []);
}

/** Kills the primary's server, and compares all data once it is a replica. */
export async function assertFailover(topology: ExistingTopology): Promise<void> {
  const { primary, cluster, nodes } = topology;
  await cluster.waitHealthy();
  const count = async (node: ClusterNode) =>
    Number((await node.sql(`SELECT COUNT(*) AS n FROM ${tableName}`))[0]?.["n"]);
  const before = await count(primary);
  await primary.signalServer("SIGKILL");
  const next = await cluster.waitForPrimary({ except: primary });
  assertSafe(await count(next) === before, "The new primary lacks acknowledged writes");
  await cluster.waitHealthy();
  await assertSameData([next, ...nodes.filter((node) => node !== next)]);
}
