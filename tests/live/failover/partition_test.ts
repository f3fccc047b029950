/** A replica is partitioned, and meanwhile the primary's host dies. */
import assert from "node:assert/strict";
import { startCluster } from "../../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";
import { tableName } from "../../../lab/workload.ts";
import { pause } from "../../../lib/real_clock.ts";
import { isolated } from "../../../lab/hosts/network_faults.ts";
import { assertSameData } from "../../../lab/safety.ts";

const patienceMs = 90_000;
const limit = { deadlineMs: patienceMs } as const;
/** A receiver that was left alone has just begun to reconnect by then. */
const partitionMs = 5_000;
const returnMsMax = 2_000;

await testWithHosts("writes return within 2 s after a majority can talk again", async () => {
  await using cluster = await startCluster({ hosts: "namespace" });
  const a = await cluster.waitHealthy();
  const [b, c] = cluster.nodes.filter((node) => node !== a);
  assert.ok(b !== undefined && c !== undefined);
  await using atB = await b.root();
  await using atC = await c.root();

  await cluster.network.fault(isolated(b.host.name));
  await Promise.all([pause(partitionMs), pause(300).then(() => a.losePower())]);
  for (const root of [atB, atC]) {
    const sql =
      "SELECT SERVICE_STATE AS state FROM performance_schema.replication_connection_status";
    assert.equal((await root.query(sql, limit))[0]?.["state"], "OFF", "a vote would wait for it");
  }
  await cluster.network.heal();
  const healedAt = performance.now();
  const writable = await cluster.waitFor(async () => {
    for (const root of [atB, atC]) {
      const [row] = await root.query("SELECT @@read_only AS closed", limit);
      if (Number(row?.["closed"]) === 0) return root;
    }
    return null;
  });
  await writable.query(`INSERT INTO ${tableName} (number) VALUES (1)`, limit);
  const tookMs = Math.round(performance.now() - healedAt);
  assert.ok(tookMs <= returnMsMax, `${tookMs} ms\n${b.logTail()}\n${c.logTail()}`);
  await assertSameData(writable === atB ? [b, c] : [c, b]);
});
