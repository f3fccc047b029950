/** MySQL 5.7 with yaSSL loads its certificate only at its start, and refuses TLS once it has expired. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startSandbox } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { whyMissing } from "../../programs.ts";
import { stepsOf } from "../install/upgrade_steps.ts";
import {
  type CertificateKind,
  disconnectReplicas,
  replaceDefaultFiles,
  replicaSessions,
  untilReplicating,
} from "../support/certificates.ts";
import { reportOf, waitForWarning } from "../support/reports.ts";
import { testWithSeries } from "../support/series.ts";

const missing = whyMissing("faketime");
const series = { series: ["5.7"], ...missing !== null && { later: missing } } as const;

await testWithSeries(
  "the advised restart loads renewed certificates",
  series,
  async (_, [mysqld]) => {
    await using cluster = await startWith(mysqld!, "generated, valid for 10 days");
    const { primary } = await cluster.roles();
    const workload = cluster.startWorkload({ everyMs: 50 });
    const advice = /expires at \d{4}-.*xenon cluster restart --pending/;
    for (const node of cluster.nodes) await waitForWarning(node, "certificate_expiry", advice);
    const { findings } = await reportOf(primary, "doctor");
    assert.ok(findings.some(({ name }) => name === "certificate_expiry"));
    const metrics = await (await fetch(`http://${primary.id}/metrics`)).text();
    assert.match(metrics, /^xenon_trouble\{.*certificate_expiry.* 1$/m);

    await primary.xenonOk("cluster", "restart", "--pending", "--yes");
    for (const node of cluster.nodes) await node.waitForStatus((one) => one.troubles.length === 0);
    await untilReplicating(cluster, await cluster.waitHealthy(), true);
    await workload.waitForWrites(5);
    await cluster.assertNothingLost();
  },
);

for (const ending of ["the replicas lose their connections", "the operator restarts the cluster"]) {
  await testWithSeries(`all certificates expire, and ${ending}`, series, async (test, [mysqld]) => {
    const step = stepsOf(test);
    await using cluster = await startWith(mysqld!, "generated, valid for 45 s");
    const { primary, replica } = await cluster.roles();
    const workload = cluster.startWorkload({ everyMs: 50 });

    await step("the expiry interrupts nothing", async () => {
      await untilReplicating(cluster, primary, true);
      await workload.waitForWrites(5);
      const sessions = await replicaSessions(primary);
      for (const node of cluster.nodes) await waitForWarning(node, "tls_unavailable");
      await assert.rejects(replica.xenonOk("mysql", "restart"), /could not reconnect/);
      await workload.waitForWrites(20);
      assert.deepEqual(await replicaSessions(primary), sessions);
    });

    await step("writes resume with TLS", async () => {
      const process = async () => (await primary.serverProcess())?.incarnation;
      const before = await process();
      if (ending.includes("operator")) await restartLate(primary);
      else await disconnectReplicas(primary);
      await waitFor(async () => await process() !== before, () => cluster.describe());
      await workload.waitForWrites(20);
      await untilReplicating(cluster, await cluster.waitForPrimary(), true);
      await cluster.assertNothingLost();
    });
  });
}

async function restartLate(node: ClusterNode): Promise<void> {
  const command = ["cluster", "restart", "--pending", "--yes"];
  await assert.rejects(node.xenonOk(...command), /--force/);
  await node.xenonOk(...command, "--force");
}

function startWith(mysqld: string, kind: CertificateKind) {
  const prepare = async (node: ClusterNode) => {
    await replaceDefaultFiles(node, kind);
    await node.sandbox.server.shutdown({ termMs: 120_000 });
    await startSandbox(node.sandbox, { deadlineMs: 120_000 });
  };
  return startCluster({ mysqld, prepare });
}
