/** `xenon join --replace` replaces every host of a cluster in turn, while clients write. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { Hosts, patient } from "./replaced_hosts.ts";

Deno.test("three servers are replaced", async () => {
  await using hosts = await Hosts.start(3, null);
  const [first, second] = await hosts.replicas() as [ClusterNode, ClusterNode];
  await hosts.underWrites(async () => {
    await first.kill();
    await hosts.replace(first);
  });
  await hosts.underWrites(() => hosts.reinstall(second, { startsServer: false }));
  const former = await hosts.switchOver(second);
  await hosts.underWrites(() => hosts.reinstall(former));
});

Deno.test("a pair and its witness are replaced under a lowered count", async () => {
  await using hosts = await Hosts.start(2, 0);
  const [replica] = await hosts.replicas() as [ClusterNode];
  const isLowered = () => hosts.witness.waitForStatus(({ reduced }) => reduced);
  await hosts.underWrites(async () => {
    await replica.kill();
    await isLowered();
    await hosts.replace(replica, async (node) => {
      const { stderrTail } = await node.xenon(["join"]);
      assert.ok(stderrTail.includes(`join --replace ${replica.id}`), stderrTail);
    });
  });
  await hosts.underWrites(async () => {
    await hosts.witness.kill();
    await hosts.replace(hosts.witness);
  });
  const former = await hosts.switchOver((await hosts.replicas())[0]!);
  await hosts.underWrites(() => hosts.reinstall(former));
  await hosts.underWrites(() => hosts.rebuildLostData(former, isLowered));
});

Deno.test("a replica is restored while writes wait for it", async () => {
  await using hosts = await Hosts.start(2, 1);
  const { cluster } = hosts;
  const primary = await cluster.waitForPrimary();
  const blocked = () => primary.waitForStatus(({ mysqld }) => mysqld.commitsBlocked);
  const restorations = [
    async (replica: ClusterNode, lost: () => Promise<unknown>) => {
      await replica.kill();
      await lost();
      await hosts.replace(replica);
    },
    (replica: ClusterNode, lost: () => Promise<unknown>) => hosts.rebuildLostData(replica, lost),
  ];
  for (const restore of restorations) {
    const [replica] = await hosts.replicas() as [ClusterNode];
    const workload = cluster.startWorkload({ ...patient, endpoint: primary.mysql });
    await workload.waitForWrites();
    let count = 0;
    await restore(replica, async () => {
      await blocked();
      count = cluster.ledger.acknowledged.length;
    });
    await workload.waitForWrites();
    await workload.stop();
    // The first write after the loss is acknowledged only when the new server runs.
    const [restored] = await hosts.replicas() as [ClusterNode];
    const [row] = await restored.sql("SHOW GLOBAL STATUS LIKE 'Uptime'");
    const startedAt = performance.now() - (Number(row?.Value) + 1) * 1_000;
    const first = cluster.ledger.acknowledged[count]!;
    assertSafe(first.at > startedAt, "a write was acknowledged with one copy");
    await hosts.assertRedundant();
  }
  assert.equal(cluster.serverKills(), 0);
});

Deno.test("both sites of 2+2+witness are replaced", async () => {
  await using hosts = await Hosts.start(4, 1);
  const [neighbor, ...site] = await hosts.replicas() as [ClusterNode, ClusterNode, ClusterNode];
  const replaceSite = (moved: ClusterNode, reinstalled: ClusterNode) =>
    hosts.underWrites(async () => {
      await Promise.all([moved.kill(), reinstalled.kill()]);
      await hosts.witness.waitForStatus(({ reduced }) => reduced);
      await hosts.replace(moved);
      await hosts.reinstall(reinstalled);
    });
  await replaceSite(...site);
  await hosts.underWrites(() => hosts.reinstall(hosts.witness));
  await replaceSite(neighbor, await hosts.switchOver(site[1]));
});
