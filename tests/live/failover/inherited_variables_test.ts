/** Statements give the same results after a switchover, and after the loss of the primary's host. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitForEvent } from "../support/reports.ts";

const limit = { deadlineMs: 10_000 };
const probe = "SELECT TIMESTAMPDIFF(MINUTE, UTC_TIMESTAMP(), NOW()) AS ahead, " +
  "'a' || 'b' AS joined, CAST(1 / 3 AS CHAR) AS third";

Deno.test("a successor has the primary's variables before its first write", async () => {
  await using cluster = await startCluster();
  const { primary, replica, other } = await cluster.roles();
  const resultsOn = async (node: ClusterNode) => {
    await using client = await node.connect(cluster.account);
    return Object.values((await client.query(probe, limit))[0] ?? {}).map(String);
  };
  await using older = await replica.connect(cluster.account);
  await primary.sql("SET GLOBAL time_zone = '+09:00', sql_mode = 'PIPES_AS_CONCAT'");
  await primary.xenonOk("switchover", "--to", replica.id, "--no-warm");
  assert.deepEqual(await resultsOn(replica), ["540", "ab", "0.3333"]);
  await assert.rejects(older.query(probe, limit));
  await waitForEvent(replica, "variables_inherited", /time_zone = "\+09:00" \(was "SYSTEM"\)/);

  await replica.sql("SET GLOBAL div_precision_increment = 2");
  await cluster.waitFor(() =>
    [primary, other].every((node) => /"div_precision_increment": ?"2"/.test(node.state()))
  );
  await cluster.waitHealthy();
  await replica.kill();
  const successor = await cluster.waitFor(async () => {
    for (const node of [primary, other]) {
      if (Number((await node.sql("SELECT @@read_only AS closed"))[0]?.closed) === 0) return node;
    }
    return null;
  });
  assert.deepEqual(await resultsOn(successor), ["540", "ab", "0.33"]);
  await waitForEvent(successor, "variables_inherited", /div_precision_increment = "2"/);
});
