/** The remedies that doctor prints for hosts and settings. */
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { mysqlPort, type NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { withNameResolution } from "../../../sandbox/sandbox_options.ts";
import { testWithHosts } from "../support/hosts.ts";
import { SshSetup, whyNoCopies } from "../support/ssh_setup.ts";
import {
  editConfig,
  limit,
  repaired,
  restartAgent,
  restartServer,
  runSteps,
  type Steps,
} from "./steps.ts";

async function on({ host }: NamespaceNode, script: string): Promise<void> {
  outputOf(await host.run(["sh", "-ec", script], limit));
}

const steps: Steps<NamespaceNode> = {
  async rewind({ replica }) {
    replica.configureServer("log_bin = elsewhere");
    await repaired(replica, { rewind: /log_bin = \S+/ }, (line) => replica.configureServer(line));
  },
  async "a firewall"({ cluster, primary, replica, advised }) {
    await on(primary, dropping(`tcp dport ${mysqlPort} tcp flags syn reject with tcp reset`));
    await replica.sql("STOP REPLICA IO_THREAD", "START REPLICA IO_THREAD");
    await advised(replica, "receiver_unconnected");
    await repaired(
      primary,
      { server_unreachable: /firewall/, member_unreached: /firewall/ },
      async () => {
        await on(primary, "nft delete table inet test");
        await cluster.waitHealthy();
      },
    );
  },
  async login_slow({ cluster, replica, other, advised }) {
    const resolver = cluster.writeSecret(
      "resolv.conf",
      "nameserver 127.0.0.53\noptions timeout:3 attempts:1",
    );
    await on(replica, dropping("udp dport 53 drop"));
    // MySQL inherits the agent's mounts.
    const mount = `mount --bind ${resolver} /etc/resolv.conf && exec "$@"`;
    await restartAgent(replica, [
      "unshare",
      "--mount",
      "sh",
      "-c",
      mount,
      "sh",
      ...replica.agentProgram,
    ]);
    const { myCnfPath } = replica.sandbox;
    Deno.writeTextFileSync(myCnfPath, withNameResolution(Deno.readTextFileSync(myCnfPath)));
    replica.configureServer("host_cache_size = 0");
    await restartServer(replica);
    const { message } = await advised(other, "login_slow");
    replica.configureServer(/skip_name_resolve = ON/.exec(message)?.[0] ?? "");
    await restartServer(replica);
    await on(replica, "nft delete table inet test");
  },
};

function dropping(rule: string): string {
  return `nft 'table inet test { chain input { type filter hook input priority 0; ${rule}; }; }'`;
}

await testWithHosts("doctor's fixes end its findings", async (test) => {
  await using setup = await SshSetup.open({ vip: false });
  const { cluster, keys, sshds, toolDirectory } = setup;
  await runSteps(test, cluster, {
    async copy_tool({ replica }) {
      const undo = editConfig(replica, (text) => text.replace(toolDirectory, "/nowhere"));
      await repaired(replica, { copy_tool: /correct \[backup\] xtrabackup-bindir/ }, undo);
    },
    async copy_way({ replica }) {
      keys.forget();
      await repaired(
        replica,
        { copy_way: /ssh-keyscan/ },
        () => sshds.forEach((sshd) => keys.know(sshd)),
      );
    },
    ...steps,
  });
}, await whyNoCopies());
