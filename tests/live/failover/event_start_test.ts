/** mysqld starts its event scheduler before super_read_only applies, so a member starts without it. */
import assert from "node:assert/strict";
import { readIfPossible } from "../../../lib/files.ts";
import { startDetached } from "../../../lib/process.ts";
import { parsePersisted } from "../../../mysql/server/next_start.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { includeDirectory, schedulerOf } from "../support/scheduler.ts";

Deno.test("the event scheduler at the start of a member", async (test) => {
  await using cluster = await startCluster();
  const { primary, replica, other } = await cluster.roles();
  const ownFile = await includeDirectory(replica);

  await test.step("it is off until the agent has found the server read-only", async () => {
    for (const node of cluster.nodes) assert.equal(await schedulerOf(node), "ON");
    assert.doesNotMatch((await replica.xenon(["doctor"])).stdoutTail, /event.scheduler/);
    await startByHand(replica);
    assert.equal(await schedulerOf(replica), "OFF");
    await rejoin(cluster, replica);
    assert.equal(await schedulerOf(replica), "ON");
    await other.xenonOk("mysql", "restart");
    await cluster.waitHealthy();
    const { pid } = await other.sandbox.server.identify() ?? assert.fail("No server");
    assert.match(Deno.readTextFileSync(`/proc/${pid}/cmdline`), /--disable-event-scheduler/);
    assert.equal(await schedulerOf(other), "ON");
  });

  await test.step("an operator's OFF and DISABLED stay", async () => {
    await startByHand(replica);
    await replica.sql("SET GLOBAL event_scheduler = OFF");
    await rejoin(cluster, replica);
    assert.equal(await schedulerOf(replica), "OFF");
    const { myCnfPath } = replica.sandbox;
    const before = Deno.readTextFileSync(myCnfPath);
    Deno.writeTextFileSync(
      myCnfPath,
      before.replace("!includedir", "event_scheduler=DISABLED\n$&"),
    );
    await cluster.waitFor(() => readIfPossible(ownFile) === null);
    await startByHand(replica);
    assert.equal(await schedulerOf(replica), "DISABLED");
    Deno.writeTextFileSync(myCnfPath, before);
    await startByHand(replica);
    await rejoin(cluster, replica);
  });

  await test.step("a persisted ON is applied after super_read_only", async () => {
    await primary.xenonOk("cluster", "set", "event_scheduler=ON");
    await replica.xenonOk("mysql", "restart");
    await cluster.waitHealthy();
    await cluster.waitFor(() => {
      const text = Deno.readTextFileSync(`${replica.sandbox.dataDirectory}/mysqld-auto.cnf`);
      const at = (name: string) => parsePersisted(text)?.get(name)?.at ?? NaN;
      return at("event_scheduler") > at("super_read_only");
    });
    assert.equal(await schedulerOf(replica), "ON");
  });

  await test.step("a server that leaves the cluster starts it again by itself", async () => {
    assert.notEqual(readIfPossible(ownFile), null);
    await primary.xenonOk("cluster", "release");
    assert.equal(readIfPossible(ownFile), null);
  });
});

/** Without the agent. */
async function startByHand(node: ClusterNode): Promise<void> {
  const { mysqld, myCnfPath, errorLog } = node.sandbox;
  await node.kill();
  await startDetached([mysqld, `--defaults-file=${myCnfPath}`], { outputFile: errorLog });
  await node.waitForServer();
}

async function rejoin(cluster: Cluster, node: ClusterNode): Promise<void> {
  await node.startAgent();
  await cluster.waitHealthy();
}
