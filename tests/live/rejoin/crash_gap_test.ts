/**
 * After a power loss, a replica's tables contain everything in its binary log, even if its option
 * file relaxes durability.
 */
import assert from "node:assert/strict";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts, whyNoBreaking } from "../support/hosts.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

const statementMs = 10_000;
/** InnoDB flushes once a second anyway, so a crash could lose only the last writes. */
const writingMs = 2_500;
const syncs = [1, 1000];

await testWithHosts("no row is missing after a replica's host loses power", async () => {
  await using cluster = await startCluster({
    hosts: "namespace",
    ownDisks: true,
    serverLines: ["innodb_flush_log_at_trx_commit=2"],
  });
  for (const syncBinlog of syncs) {
    const leader = await cluster.waitHealthy();
    const follower = cluster.nodes.find((node) => node !== leader);
    assert.ok(follower);
    await using root = await follower.root();
    await root.query(`SET GLOBAL sync_binlog=${syncBinlog}`, { deadlineMs: statementMs });
    await write(leader);
    await follower.losePower();
    await follower.returnPower();
    await cluster.waitHealthy();
    await cluster.waitFor(async () => {
      // Once the GTID sets are equal, compare the rows.
      return await follower.executed() === await leader.executed();
    });
    await assertSameData([leader, follower]);
  }
}, await whyNoBreaking());

async function write(leader: NamespaceNode): Promise<void> {
  await using root = await leader.root();
  const endsAt = performance.now() + writingMs;
  const sql = `INSERT INTO ${tableName} (number) ` +
    `SELECT COALESCE(MAX(number), 0) + 1 FROM ${tableName}`;
  while (performance.now() < endsAt) await root.query(sql, { deadlineMs: statementMs });
}
