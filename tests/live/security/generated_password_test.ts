/** Without a configured replication password, the members agree on a generated one. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { crashPrimary, install, stepsOf } from "../install/upgrade_steps.ts";

Deno.test("a generated replication password", async (test) => {
  const step = stepsOf(test);
  await using cluster = await startCluster({
    size: 2,
    edit: (config) => config.replace(/^passwd-file = .*replication.*\n/m, ""),
  });
  const first = await cluster.waitForPrimary();
  const second = cluster.nodes.find((node) => node !== first)!;
  const workload = cluster.startWorkload({ everyMs: 50 });
  const generated = await channelPassword(second);
  assert.equal(generated.length, 32);

  await step("a new member gets it after the secret was rotated", async () => {
    // The agents of the fixture share their secret file.
    await first.xenonOk("secret", "rotate");
    await install(second);
    const added = await cluster.startNode();
    await added.waitUntilReady();
    await second.xenonOk("cluster", "add", added.id, "--wait");
    cluster.nodes = [...cluster.nodes, added];
    await cluster.waitHealthy();
    assert.deepEqual([await channelPassword(second), await channelPassword(added)], [
      generated,
      generated,
    ]);
  });

  await step("a member that has lost its file takes the leader's", async () => {
    Deno.removeSync(`${second.stateDirectory}/replication.passwd`);
    await install(second);
    await cluster.waitHealthy();
    await first.xenonOk("switchover", "--to", second.id, "--yes");
    await workload.waitForWrites(5);
    await cluster.waitHealthy();
    assert.equal(await channelPassword(first), generated);
  });

  await step("it can be rotated", async () => {
    await first.xenonOk("mysql", "rotate", "replication");
    assert.notEqual(await channelPassword(first), generated);
    await crashPrimary(cluster);
    await workload.waitForWrites(5);
    await cluster.assertNothingLost();
  });
});

async function channelPassword(replica: ClusterNode): Promise<string> {
  const [row] = await replica.sql("SELECT User_password AS password FROM mysql.slave_master_info");
  return String(row?.password);
}
