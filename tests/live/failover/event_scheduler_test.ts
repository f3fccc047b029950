/** event_scheduler follows the primary. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../lab/cluster.ts";
import type { ClusterNode } from "../../../lab/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { switchOverTo } from "../support/switchover.ts";

Deno.test("events run on each primary if only the first had a scheduler", async (test) => {
  await using cluster = await startCluster({ serverLines: ["event_scheduler=OFF"] });
  const { primary, replica } = await cluster.roles();
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.ran (id SERIAL, server INT UNSIGNED)",
    "SET GLOBAL event_scheduler = ON",
    "CREATE EVENT shop.e ON SCHEDULE EVERY 1 SECOND DO INSERT shop.ran SET server = @@server_id",
  );
  await awaitRecord(cluster, primary, "ON");

  await test.step("after a switchover", async () => {
    assert.doesNotMatch((await primary.xenon(["doctor"])).stdoutTail, /event_scheduler/);
    await switchOverTo(cluster, replica);
    await awaitRun(cluster, replica);
    await awaitRecord(cluster, replica, "ON");
  });

  await test.step("after a crash", async () => {
    await cluster.waitHealthy();
    await primary.sql("SET GLOBAL event_scheduler = OFF");
    await replica.signalServer("SIGKILL");
    await awaitRun(cluster, await cluster.waitForPrimary({ except: replica }));
  });

  await test.step("an operator's OFF stays, and the next primary reports it", async () => {
    const { primary, replica } = await cluster.roles();
    await primary.sql("SET GLOBAL event_scheduler = OFF");
    await replica.sql("SET GLOBAL event_scheduler = ON");
    await awaitRecord(cluster, primary, "OFF");
    assert.deepEqual((await primary.status())?.troubles, []);
    await switchOverTo(cluster, replica);
    await replica.waitForStatus(({ troubles }) => troubles[0]?.name === "events_disabled");
    await replica.xenonOk("cluster", "set", "event_scheduler=ON");
    await awaitRun(cluster, replica);
    await replica.waitForStatus(({ troubles }) => troubles.length === 0);
  });
});

async function awaitRecord(cluster: Cluster, node: ClusterNode, value: string): Promise<void> {
  const sql = "SELECT 1 FROM information_schema.USER_ATTRIBUTES " +
    `WHERE ATTRIBUTE->>'$.xenon_events.scheduler.value' = '${value}' ` +
    "AND INSTR(ATTRIBUTE, @@server_uuid)";
  await cluster.waitFor(async () => (await node.sql(sql)).length > 0, `${value} was not recorded`);
}

async function awaitRun(cluster: Cluster, node: ClusterNode): Promise<void> {
  const count = async () =>
    (await node.sql("SELECT 1 FROM shop.ran WHERE server = @@server_id")).length;
  const before = await count();
  await cluster.waitFor(async () => await count() > before, "the event does not run");
}
