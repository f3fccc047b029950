/** A firewall closes the MySQL port of the primary of two servers and a witness, which may continue alone. */
import assert from "node:assert/strict";
import { succeeded } from "../../../lib/process.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";

await testWithHosts("the replica takes over from a primary whose port is closed", async (test) => {
  await using cluster = await startCluster({
    ...{ hosts: "namespace", size: 2, spareHosts: 1 },
    edit: (config) => config.replace("[raft]\n", "$&min-acknowledgements = 0\n"),
  });
  const witness = await cluster.startNode({ witness: true });
  await (await cluster.waitForPrimary()).xenonOk("cluster", "add", witness.id, "--wait");
  const workload = cluster.startWorkload({ everyMs: 50 });
  const isRedundant = (node: NamespaceNode) =>
    node.waitForStatus(({ margin, reduced }) => margin.losses === 1 && !reduced);

  for (const action of ["drop", "reject with tcp reset"]) {
    await test.step(action, async () => {
      const closed = await cluster.waitForPrimary();
      const replica = cluster.nodes.find((node) => node !== closed)!;
      await isRedundant(closed);
      await workload.waitForWrites();
      await nft(
        closed,
        "add table inet closed; add chain inet closed input { type filter hook input priority 0; }; " +
          `add rule inet closed input iifname != lo tcp dport 3306 ${action}`,
      );
      await replica.waitForStatus(({ role }) => role === "LEADER");
      await workload.waitForWrites();
      await nft(closed, "delete table inet closed");
      await isRedundant(replica);
    });
  }
  await cluster.assertNothingLost();
  await assertSameData(cluster.nodes);
});

async function nft({ host }: NamespaceNode, script: string): Promise<void> {
  const result = await host.run(["nft", script], { deadlineMs: 60_000 });
  assert.ok(succeeded(result), result.stderrTail);
}
