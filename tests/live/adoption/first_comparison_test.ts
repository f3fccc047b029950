/** An adoption compares the rows by itself, and a server that joined empty is not promoted without them. */
import assert from "node:assert/strict";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { ExistingTopology } from "../support/existing_topology.ts";
import { add, assertAdopted, refusalOf } from "./adoption_checks.ts";

Deno.test("earlier drift and unlogged rows are found without a command", async () => {
  await using topology = await ExistingTopology.open({ empty: [3] });
  const { primary, cluster } = topology;
  const drifted = topology.db(1);
  const empty = topology.db(3);
  assert.ok(await drifted.catchUp(await primary.executed()));
  for (const node of [primary, drifted]) {
    await node.sql("SET sql_log_bin = 0", "INSERT INTO shop.items VALUES (2000, 'unlogged')");
  }
  await drifted.sql("SET sql_log_bin = 0", "UPDATE shop.items SET name = 'drift' WHERE id = 7");
  await topology.startAgents();
  await using writer = await topology.startWriter();
  outputOf(await add(topology));
  for (const node of [drifted, empty]) await node.waitForStatus(({ suspect }) => suspect?.differs);
  const { troubles } = await primary.waitForStatus(({ verification }) => verification);
  assert.doesNotMatch(JSON.stringify(troubles), /unlogged_writes|data_suspect/);
  await assertAdopted(topology, writer);
  const switchover = ["cluster", "switchover", "--to", empty.id, "--yes"];
  assert.match(refusalOf(await primary.xenon(switchover)), /joined empty/);

  // Only the server that joined empty receives the last write.
  await drifted.xenonOk("mysql", "hold", "--for", "1m");
  await primary.sql("INSERT INTO shop.items VALUES (2001, 'last')");
  await primary.stopAgent("SIGKILL");
  await primary.signalServer("SIGKILL");
  await drifted.xenonOk("mysql", "release");
  assert.equal(await cluster.waitForPrimary({ except: primary }), drifted);
  const rowsSql = "SELECT name FROM shop.items WHERE id >= 2000 ORDER BY id";
  const rows = [{ name: "unlogged" }, { name: "last" }];
  assert.deepEqual(await drifted.sql(rowsSql), rows);

  await primary.startAgent();
  await primary.waitForStatus(({ mysql }) => mysql.receiverRunning && mysql.applierRunning);
  await empty.xenonOk("mysql", "rebuildme", "--yes");
  assert.deepEqual(await empty.sql(rowsSql), rows);
  await empty.waitForStatus(({ suspect, unfit }) => !suspect && !unfit);
});
