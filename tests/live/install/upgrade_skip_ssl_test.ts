/** A cluster of the previous release has no certificates, and one member has turned TLS off. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { previousRelease } from "../../../agent/schemas/previous_release.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { loseCertificate, replicaSessions, untilReplicating } from "../support/certificates.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { naming, waitForWarning } from "../support/reports.ts";
import { testWithSeries } from "../support/series.ts";
import { install, stepsOf, xenonOn } from "./upgrade_steps.ts";

await testWithSeries(
  "TLS is not turned on while a voter could then no longer take over",
  { series: ["8.0"], later: await whyReleaseMissing(previousRelease) },
  async (test, [mysqld]) => {
    const step = stepsOf(test);
    await using cluster = await startCluster({
      mysqld: mysqld!,
      program: await releasedProgram(previousRelease),
      serverLines: ["auto_generate_certs=OFF"],
      prepare: loseCertificate,
    });
    const { primary, replica: without, other } = await cluster.roles();
    const removeOption = without.configureServer("skip_ssl");
    outputOf(await xenonOn(without, "mysql", "restart"));
    await cluster.waitHealthy();
    const workload = cluster.startWorkload({ everyMs: 50 });
    const hasFiles = ({ sandbox }: ClusterNode) =>
      existsSync(`${sandbox.dataDirectory}/server-cert.pem`);

    await step("the upgrade keeps the failure tolerance, and names that member", async () => {
      for (const node of [without, other, primary]) await install(node);
      await waitFor(() => hasFiles(other), () => other.logTail());
      await waitForWarning(other, "replication_cleartext", naming(without.id, "skip_ssl"));
      await waitForWarning(without, "replication_cleartext", /TLS on this member, [^,]*: on/);
      await workload.waitForWrites(20);
      assert.equal((await cluster.waitHealthy()).id, primary.id);
      assert.deepEqual([primary, without].map(hasFiles), [false, false]);
    });

    await step("the advice makes replication private", async () => {
      removeOption();
      outputOf(await xenonOn(primary, "cluster", "restart", "--pending", "--yes"));
      await waitFor(
        async () => (await replicaSessions(primary)).every((one) => one.isEncrypted),
        () => cluster.describe(),
      );
      await untilReplicating(cluster, primary, true);
      for (const node of cluster.nodes) {
        await node.waitForStatus(({ troubles }) => troubles.length === 0);
      }
      await workload.waitForWrites(20);
      await cluster.assertNothingLost();
    });
  },
);
