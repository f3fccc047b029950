/** Failovers beside a replica that a firewall or a partition cuts off. */
import assert from "node:assert/strict";
import { assertSameData } from "../../../sandbox/safety.ts";
import { probesName } from "../../../sandbox/workload.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { isolated } from "../../lab/hosts/network_faults.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { succeeded } from "../../../lib/process.ts";
import { advised } from "../remedies/steps.ts";
import { testWithHosts } from "../support/hosts.ts";
import { waitForFence } from "../support/reports.ts";

const receiverState =
  "SELECT SERVICE_STATE AS state FROM performance_schema.replication_connection_status";

await testWithHosts("a replica is cut off", async (test) => {
  await using cluster = await startCluster({ hosts: "namespace" });
  const name = "a member that no replica can connect to is not the primary";
  if (!await test.step(name, (test) => closedPort(test, cluster))) return;
  await test.step("receivers stop during a partition, and writes return after it", () =>
    partition(cluster));
});

/** A firewall rejects new connections to the MySQL port of the preferred replica. */
async function closedPort(test: Deno.TestContext, cluster: NamespaceCluster): Promise<void> {
  const { primary, replica: closed, other } = await cluster.roles();
  const workload = cluster.startWorkload({ everyMs: 50 });
  await workload.waitForWrites();

  await test.step("a switchover to it is refused before any periodic probe has failed", async () => {
    await closePort(closed);
    for (const flags of [["--dry-run"], ["--yes"]]) {
      const switchover = other.xenonOk("cluster", "switchover", "--to", closed.id, ...flags);
      await assert.rejects(switchover, /MySQL[^]*firewall/);
    }
    assert.doesNotMatch(primary.log(), /fencing MySQL/);
    assert.equal(await cluster.waitForPrimary(), primary);
  });

  await test.step("its promotion yields, although one voter is down", async () => {
    // Only the closed member has the last writes, so it must be elected first.
    await cluster.network.fault([{
      from: primary.host.name,
      to: other.host.name,
      fromTcpPort: 3306,
    }]);
    await workload.waitForWrites(5);
    await primary.losePower();
    await cluster.network.heal();
    assert.equal(await cluster.waitForPrimary({ except: primary }), other);
    await waitForFence(closed, "replicas_unconnected");
    await workload.waitForWrites();
    await primary.returnPower();
  });

  await test.step("a switchover to it is refused", async () => {
    // The rebooted member must report it too, which takes three of its periodic login probes.
    await primary.waitForStatus(({ troubles }) =>
      troubles.some(({ name }) => name === "replica_login_failed")
    );
    await advised(cluster, closed, "server_unreachable");
    const refused = await other.xenon(["cluster", "switchover", "--to", closed.id, "--dry-run"]);
    assert.ok(!succeeded(refused));
    // deno-lint-ignore xenon/no-prose-pattern -- the command prints this check without its name
    assert.match(refused.stderrTail, /cannot log in to MySQL/);
    assert.ok(!succeeded(await closed.xenon(["raft", "trytoleader"])));
    assert.equal(await cluster.waitForPrimary(), other);
    await other.waitForStatus(({ margin }) =>
      margin.reasons.map(({ node, name }) => `${node} ${name}`).join() ===
        `${closed.id} server_unreachable`
    );
  });

  await test.step("the warning ends when the port is open", async () => {
    await nft(closed, "delete table inet closed");
    await cluster.waitHealthy();
    await cluster.assertNothingLost();
  });
}

/** A replica is partitioned, and meanwhile the primary's host is lost. */
async function partition(cluster: NamespaceCluster): Promise<void> {
  const { primary, replica, replicas } = await cluster.roles();

  await cluster.network.fault(isolated(replica.host.name));
  await primary.losePower();
  // STOP REPLICA cannot interrupt a connection attempt, so a running receiver would delay the vote.
  for (const node of replicas) {
    await cluster.waitFor(async () => (await node.sql(receiverState))[0]?.["state"] === "OFF");
  }
  await cluster.network.heal();
  const next = await cluster.waitForPrimary({ except: primary });
  await next.sql(`INSERT INTO ${probesName} () VALUES ()`);
  await assertSameData(replicas);
}

function closePort(node: NamespaceNode): Promise<void> {
  return nft(
    node,
    "add table inet closed; add chain inet closed input { type filter hook input priority 0; }; " +
      "add rule inet closed input iifname != lo tcp dport 3306 tcp flags syn reject with tcp reset",
  );
}

async function nft({ host }: NamespaceNode, script: string): Promise<void> {
  const result = await host.run(["nft", script], { deadlineMs: 60_000 });
  assert.ok(succeeded(result), result.stderrTail);
}
