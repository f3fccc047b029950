/**
 * MySQL blocks all logins while an account change waits for its acknowledgement. Replicas that must
 * reconnect at that moment deadlock with it, and only a fence of the primary resolves that.
 */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { configure, type Scene } from "../remedies/steps.ts";

const patienceMs = 60_000;
const limits = { deadlineMs: patienceMs } as const;

export async function deadlockWithSuccessor(cluster: Cluster): Promise<void> {
  const former = await cluster.waitHealthy();
  const acknowledged = await createUserWithoutReplicas(cluster, former, "late");
  const leader = acknowledged
    ? await cluster.primary()
    : await cluster.waitForPrimary({ except: former });
  assert.ok(leader !== null, await cluster.describe());
  const accounts = await leader.sql("SELECT User FROM mysql.user WHERE User = 'late'");
  assert.equal(accounts.length, acknowledged ? 1 : 0);
  await leader.sql("CREATE USER late_again IDENTIFIED BY 'Wait for 2'");
}

export async function deadlockWithoutSuccessor(
  { cluster, primary, replicas }: Scene,
): Promise<void> {
  const undos = [];
  for (const node of replicas) {
    undos.push(await configure(node, "raft", "priority = 0"));
    await node.waitForStatus(({ leader, mysql }) => leader === primary.id && mysql.receiverRunning);
  }
  const term = (await primary.status())?.term ?? Infinity;
  await createUserWithoutReplicas(cluster, primary, "alone");
  await cluster.waitFor(async () => {
    return ((await primary.status())?.term ?? 0) > term && await primary.isWritable();
  });
  await primary.sql("CREATE USER alone_again IDENTIFIED BY 'Wait for 2'");
  await assertSameData(cluster.nodes);
  for (const undo of undos) await undo();
}

/** The replicas reconnect while the statement waits. True if it is acknowledged. */
async function createUserWithoutReplicas(
  cluster: Cluster,
  primary: ClusterNode,
  user: string,
): Promise<boolean> {
  await using root = await primary.root();
  const replicas = cluster.nodes.filter((node) => node !== primary);
  for (const node of replicas) {
    await using replica = await node.root();
    await replica.query("STOP REPLICA IO_THREAD", limits);
  }
  await using watcher = await primary.root();
  const created = root.query(`CREATE USER ${user} IDENTIFIED BY 'Wait for 1'`, limits)
    .then(() => true, () => false);
  await waitFor(async () => {
    const [row] = await watcher.query("SELECT @@GLOBAL.gtid_owned AS owned", limits);
    return Boolean(row?.["owned"]);
  });
  await Promise.all(replicas.map((node) => node.xenon(["mysql", "release"])));
  return await created;
}
