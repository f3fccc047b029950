/** An adoption of replicas that an operator stopped or delayed before any agent ran. */
import assert from "node:assert/strict";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { add } from "./adoption_checks.ts";
import { ExistingTopology } from "../support/existing_topology.ts";
import { countRows, replica, sql, untilStatus } from "../replication/replica_steps.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";

Deno.test("an adoption keeps stopped threads and a delay", async () => {
  await using topology = await ExistingTopology.open({ servers: 4 });
  const { cluster, primary } = topology;
  const stopped = topology.db(1);
  const delayed = topology.db(3);
  await assertSameData([primary, stopped, delayed]);
  await sql(stopped, "STOP REPLICA");
  await sql(
    delayed,
    "STOP REPLICA",
    "CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 3600",
    "START REPLICA",
  );
  await sql(primary, "DELETE FROM shop.items");
  await topology.startAgents();
  outputOf(await add(topology));

  await untilStatus(cluster, stopped, /Following.*stopped the applier.*stopped the receiver/);
  await untilStatus(cluster, delayed, /Following.*delayed replica/);
  await cluster.waitFor(async () => {
    const names = (await primary.status())?.margin.reasons.map(({ name }) => name) ?? [];
    return names.includes("replication_held");
  }, "the leader knows both");
  for (const node of [stopped, delayed]) {
    assertSafe(await countRows(node, "shop.items") === 1_000, `${node.id} applied the DELETE`);
  }
  assert.equal((await replica(delayed)).delay, 3600);

  await stopped.xenonOk("mysql", "release");
  await delayed.xenonOk("mysql", "release", "--clear-delay");
  await assertSameData([primary, stopped, delayed]);
});
