/** The remedies for old servers and certificates, on two members. */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { withNameResolution } from "../../../sandbox/sandbox_options.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { configureTls, tlsDirectory } from "../../lab/tls.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { testWithSeries } from "../support/series.ts";
import { advised, editConfig, repaired, restartServer, runCommand } from "./steps.ts";

type Step = (cluster: Cluster, primary: ClusterNode, replica: ClusterNode) => Promise<unknown>;

const steps: Readonly<Record<string, Step>> = {
  async older_than_leader(cluster, primary, replica) {
    const line = `mysqld = "${await findMysqld()}"`;
    const upgrade = (node: ClusterNode) =>
      restartServer(node, async () => {
        editConfig(node, (text) => text.replace(/^mysqld = .*$/m, line));
        await node.stopAgent("SIGTERM");
        await node.startAgent();
        await node.waitForAgent();
      });
    await upgrade(replica);
    await cluster.waitHealthy();
    await primary.xenonOk("switchover");
    await advised(cluster, primary, "older_than_leader");
    await upgrade(primary);
  },
  async certificates(cluster, primary, replica) {
    const ca = ["--dir", tlsDirectory(replica)];
    const issue = (node: ClusterNode, ...options: string[]) =>
      node.xenonOk("tls", "issue", "127.0.0.1", ...ca, "--out", tlsDirectory(node), ...options);
    await replica.xenonOk("tls", "init", ...ca);
    for (const node of [replica, primary]) {
      await issue(node, "--days", "20");
      await node.stopAgent("SIGTERM");
      configureTls(node, "require");
    }
    await cluster.startAgents();
    await cluster.waitHealthy();
    await repaired(
      primary,
      { ca_key_single: /xenon tls share/ },
      (command) => runCommand(replica, command),
    );
    assert.match((await advised(cluster, replica, "certificate_expiry")).message, /issue --force/);
    for (const node of cluster.nodes) await issue(node, "--force");
  },
};

await testWithSeries(
  "the advice completes upgrades",
  { series: ["8.4"] },
  async (test, [mysqld = ""]) => {
    await using cluster = await startCluster({
      mysqld,
      size: 2,
      timing: "guide",
      edit: (config) =>
        config.replace(/^socket = .*\n/m, "").replace("[raft]\n", "$&min-acknowledgements = 0\n"),
      editServer: withNameResolution,
    });
    for (const [index, [name, step]] of Object.entries(steps).entries()) {
      await test.step(name, async () => {
        const primary = await cluster.waitHealthy();
        await step(cluster, primary, cluster.nodes.find((node) => node !== primary)!);
        await (await cluster.waitHealthy()).sql(`INSERT xenon_demo.numbers VALUES (${index})`);
        for (const node of cluster.nodes) {
          await node.waitForStatus(({ troubles }) => troubles.length === 0);
        }
        await assertSameData(cluster.nodes);
      });
    }
  },
);
