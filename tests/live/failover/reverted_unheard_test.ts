/** The primary is reverted to a snapshot of its disk, and no agent has heard of the writes since. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { countRows, sql, write } from "../replication/replica_steps.ts";
import { findReason } from "../support/reports.ts";
import { snapshot } from "./snapshot_steps.ts";

/** Reverts the primary after five writes that only the replica has. Both replicas end stopped. */
async function loseWrites(primary: ClusterNode, replica: ClusterNode, other: ClusterNode) {
  await write(primary, 5);
  for (const node of [replica, other]) assert.ok(await node.catchUp(await primary.executed()));
  await primary.xenonOk("cluster", "pause", "--for", "10m");
  await other.kill();
  await replica.stopAgent("SIGKILL");
  const revert = await snapshot(primary);
  await write(primary, 5);
  assert.ok(await replica.catchUp(await primary.executed()));
  await replica.kill();
  return revert;
}

Deno.test("a replica with lost writes does not follow, also after their GTIDs were reused", async () => {
  await using cluster = await startCluster();
  const { primary, replica, other } = await cluster.roles();
  const revert = await loseWrites(primary, replica, other);
  await Promise.all([revert(), other.startAgent()]);
  await write(await cluster.waitForPrimary(), 20);
  await primary.xenonOk("cluster", "resume");
  await primary.xenonOk("cluster", "switchover", "--to", other.id, "--yes");

  await replica.startAgent();
  const status = await replica.waitForStatus((one) =>
    findReason(one, "gtids_reused") ?? one.mysql.receiverRunning
  );
  assertSafe(!status.mysql.receiverRunning, "the replica follows with other rows");
  await assert.rejects(replica.xenonOk("mysql", "rebuildme"), /only copy/);
  assertSafe(await countRows(replica) === 10, "acknowledged rows were deleted");
});

Deno.test("a replica whose relay log is gone keeps a reverted primary from reusing GTIDs", async () => {
  await using cluster = await startCluster();
  const { primary, replica, other } = await cluster.roles();
  const revert = await loseWrites(primary, replica, other);
  await replica.sandbox.server.start();
  await replica.waitForServer();
  await sql(replica, "RESET REPLICA");
  await Promise.all([revert(), replica.startAgent()]);
  await replica.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
  await other.startAgent();

  assertSafe(await countRows(await cluster.waitForPrimary()) === 10, "acknowledged rows were lost");
  await primary.waitForStatus((one) => findReason(one, "server_reverted"));
});
