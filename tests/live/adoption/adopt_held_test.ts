/** An adoption of replicas that an operator stopped or delayed before any agent ran. */
import assert from "node:assert/strict";
import { add, outputOf } from "./adoption_checks.ts";
import { ExistingTopology } from "../support/existing_topology.ts";
import { countRows, replica, sql, until, untilStatus, xenon } from "../replication/holds_lab.ts";
import { assertSafe, assertSameData } from "../support/safety.ts";

Deno.test("an adoption keeps stopped threads and a delay", async () => {
  await using topology = await ExistingTopology.open({ servers: 4 });
  const { lab, primary } = topology;
  const [stopped, delayed] = [topology.db(1), topology.db(3)];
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

  await untilStatus(lab, stopped, /Following.*stopped the applier.*stopped the receiver/);
  await untilStatus(lab, delayed, /Following.*delayed replica/);
  await until(lab, "the leader knows both", async () => {
    const names = (await primary.status())?.margin.reasons.map(({ name }) => name) ?? [];
    return names.includes("replication_held");
  });
  for (const node of [stopped, delayed]) {
    assertSafe(await countRows(node, "shop.items") === 1_000, `${node.id} applied the DELETE`);
  }
  assert.equal((await replica(delayed)).delay, 3600);

  await xenon(lab, stopped, "mysql", "release");
  await xenon(lab, delayed, "mysql", "release", "--clear-delay");
  await assertSameData([primary, stopped, delayed]);
});
