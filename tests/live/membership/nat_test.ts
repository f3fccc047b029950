/** Members behind NAT routers that forward nothing from the inside to the published address. */
import assert from "node:assert/strict";
import { assertSameData } from "../../../sandbox/safety.ts";
import { must } from "../../lab/hosts/cleanup.ts";
import { agentPort, mysqlPort, type NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { inside, putBehind } from "../../lab/hosts/nat.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { gtidsOf } from "../recovery/undo_steps.ts";
import { testWithHosts } from "../support/hosts.ts";

/** One way to configure NAT for each member. */
const listeners = [
  { lines: 'bind = "0.0.0.0"', port: agentPort },
  { lines: `bind = "${inside}"`, port: agentPort },
  { lines: 'bind = "0.0.0.0"\nbind-port = 9901', port: 9901 },
] as const;

async function doctor(node: NamespaceNode): Promise<void> {
  const { stdoutTail } = await node.xenon(["doctor", "-o", "json"]);
  assert.match(stdoutTail, /"findings"/);
  assert.doesNotMatch(stdoutTail, new RegExp(`${node.host.address}:${mysqlPort}|unreachable`));
}

await testWithHosts("a host behind NAT never calls its own published address", async (test) => {
  await using cluster = await startCluster({
    hosts: "namespace",
    spareHosts: listeners.length,
    vip: false,
    bootstrap: false,
    edit: (config, { setup }) =>
      config.replace("[rpc]\n", `$&${listeners[setup.number - 1]?.lines}\n`),
  });
  const routers = cluster.network.hosts.slice(listeners.length);
  const [first, ...others] = cluster.nodes as [NamespaceNode, ...NamespaceNode[]];
  for (const [index, { port }] of listeners.entries()) {
    await putBehind(routers[index]!, cluster.nodes[index]!.host, port);
  }
  const step = (name: string, work: () => Promise<unknown>) =>
    test.step(name, async () => {
      await work();
      for (const router of routers) {
        const rules = await must(router.command(["nft", "list", "chain", "nat", "own"]));
        assert.doesNotMatch(rules, /packets [1-9]/);
      }
    });

  await cluster.startAgents();
  await step("cluster add", async () => {
    await first.xenonOk("cluster", "add", others.map(({ id }) => id).join(), "--wait");
    const primary = await cluster.waitHealthy();
    await primary.sql(
      "CREATE DATABASE shop",
      "CREATE TABLE shop.t (id INT PRIMARY KEY, a INT)",
      "INSERT INTO shop.t VALUES (1, 1)",
    );
  });
  await step("status and doctor", async () => {
    for (const node of cluster.nodes) {
      await node.xenonOk("cluster", "status");
      await doctor(node);
    }
  });
  await step("undo, verify and a switchover on the primary", async () => {
    const { primary } = await cluster.roles();
    const gtid = await gtidsOf(primary, "UPDATE shop.t SET a = 0");
    await primary.xenonOk("undo", gtid, "--yes");
    assert.deepEqual(await primary.sql("SELECT a FROM shop.t"), [{ a: 1 }]);
    await primary.xenonOk("cluster", "verify");
    await primary.xenonOk("switchover", "--yes");
  });
  await step("a backup of a member's own server", async () => {
    const { primary } = await cluster.roles();
    const repository = await Deno.makeTempDir({ dir: cluster.directory });
    await primary.xenonOk("backup", "setup", repository, "--no-encryption");
  });
  await step("a restart and a rebuild", async () => {
    const { replica } = await cluster.roles();
    await replica.xenonOk("mysql", "stop");
    await replica.xenonOk("mysql", "start");
    await cluster.waitHealthy();
    await replica.xenonOk("mysql", "rebuildme");
  });
  await step("a failover", async () => {
    const { primary } = await cluster.roles();
    await primary.signalServer("SIGKILL");
    await cluster.waitForPrimary({ except: primary });
    await cluster.waitHealthy();
    await assertSameData(cluster.nodes);
  });
  await step("a release", () => first.xenonOk("cluster", "release", "--yes"));
});
