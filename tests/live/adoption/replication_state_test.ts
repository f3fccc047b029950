/** The replication state of hand-made topologies, read from real servers. */
import assert from "node:assert/strict";
import * as v from "valibot";
import { collectTopology } from "../../../agent/diagnosis/cluster/topology.ts";
import { topologyLines } from "../../../agent/diagnosis/cluster/topology_text.ts";
import { ExistingTopology, replicationOf } from "../support/existing_topology.ts";
import { nodeReplicationSchema } from "../../../agent/schemas/replication.ts";

function collect(existing: ExistingTopology, numbers: readonly number[]) {
  return collectTopology(numbers.map(String), async (id) => {
    const node = existing.db(Number(id));
    const host = { id, mysql: node.mysql, witness: false, error: "", vip: null, managers: [] };
    const answer = v.parse(nodeReplicationSchema, { ...host, server: await replicationOf(node) });
    return answer ?? assert.fail("The answer does not match its schema");
  });
}

Deno.test("semi-sync, an errant transaction and an unmanaged replica are found under writes", async () => {
  await using existing = await ExistingTopology.open({ semiSync: { waitPoint: "AFTER_COMMIT" } });
  await using writer = await existing.startWriter();
  await existing.db(1).sql("DELETE FROM shop.items WHERE id <= 100");
  const topology = await collect(existing, [1, 2]);
  const [replica, primary] = topology.servers;
  assert.equal(topology.primary, "2");
  assert.equal(replica?.errant, `${replica?.server.serverUuid}:1`);
  assert.equal(replica?.server.semiSyncReplica?.active, true);
  assert.deepEqual(primary?.unmanaged.map(({ serverId, byGtid }) => [serverId, byGtid]), [[
    3,
    true,
  ]]);
  assert.match(topologyLines(topology).join("\n"), /AFTER_COMMIT, waits for 1 of 2 replicas/);
  await writer.stop();
  assert.deepEqual(writer.errors, []);
});

Deno.test("a chain with file positions is found without GTIDs and plugins", async () => {
  await using existing = await ExistingTopology.open({ gtid: false });
  await existing.replicate(existing.db(3), existing.db(1));
  await existing.primary.sql("DELETE FROM shop.items WHERE id = 1");
  await existing.assertSameData();
  const { primary, servers } = await collect(existing, [1, 2, 3]);
  assert.equal(primary, "2");
  assert.deepEqual(servers.map(({ chained }) => chained), [false, false, true]);
  assert.deepEqual(servers[0]?.server.readers.map(({ byGtid }) => byGtid), [false]);
  assert.equal(servers[1]?.server.semiSyncSource, null);
});
