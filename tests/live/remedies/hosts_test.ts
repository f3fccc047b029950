/** The remedies for faults of a host's disk and network. */
import assert from "node:assert/strict";
import { mysqlPort, type NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";
import { hostInterface } from "../../lab/hosts/network.ts";
import { reconfigure, runSteps } from "./steps.ts";
import { freeBytes } from "../../../mysql/server/server_directories.ts";
import { outputOf } from "../../../lab/cluster_node.ts";
import { run } from "../../../lib/process.ts";

async function on({ host }: NamespaceNode, command: string): Promise<void> {
  outputOf(await run(host.command(command.split(" ")), { deadlineMs: 60_000 }));
}

await testWithHosts("the advice repairs a host", async (test) => {
  await using cluster = await startCluster({ hosts: "namespace", ownDisks: true });
  await runSteps(test, cluster, {
    async disk_nearly_full({ primary, follow }) {
      const directory = primary.disk?.directory ?? assert.fail();
      await on(primary, `fallocate -l ${await freeBytes(directory) - 2 ** 23} ${directory}/filler`);
      await follow(primary, "disk_nearly_full");
      Deno.removeSync(`${directory}/filler`);
    },
    async virtual_address({ primary, replica, advised }) {
      const text = Deno.readTextFileSync(replica.configPath);
      const restartWith = async (device: string) => {
        Deno.writeTextFileSync(replica.configPath, text.replace(/(?<=interface = ")\w+/, device));
        await replica.stopAgent("SIGTERM");
        await cluster.startAgents([replica]);
      };
      await on(replica, "ip link add spare type bridge");
      await restartWith("spare");
      await on(replica, "ip link delete spare");
      const { message } = await advised(replica, "virtual_address");
      await primary.waitForStatus(({ margin }) => margin.losses === 0);
      await restartWith(message.split(" ").at(-1) ?? "");
      await cluster.waitHealthy();
      await primary.xenonOk("switchover", "--to", replica.id);
    },
    async "a firewall blocks a receiver"({ primary, replica }) {
      await cluster.network.fault([{ from: replica.host.name, tcpPort: mysqlPort }]);
      await cluster.waitFor(async () => /the firewall/.test(await primary.xenonOk("why")));
      await cluster.network.heal();
    },
    async agent_late({ replica, advised }) {
      replica.signalAgent("SIGSTOP");
      await advised(replica, "agent_late");
      replica.signalAgent("SIGCONT");
    },
    // Last, because it leaves the cluster with another address.
    async "the primary cannot renew the virtual IP"({ follow }) {
      const { four, six } = cluster.network.virtual;
      for (const node of cluster.nodes) {
        await reconfigure(node, (text) => text.replace(four, six).replace(/^prefix = .*/m, ""));
      }
      await cluster.waitHealthy();
      const primary = await cluster.waitForPrimary();
      await cluster.waitFor(() => primary.host.has(six));
      await on(primary, `sysctl -qw net.ipv6.conf.${hostInterface}.disable_ipv6=1`);
      assert.match((await follow(primary, "virtual_address")).message, /IPv6 is disabled/);
      assert.ok(await (await cluster.waitForPrimary()).host.has(six));
    },
  });
});
