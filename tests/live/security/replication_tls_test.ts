/** With the default settings, replication is encrypted and verified, whatever happens to a certificate. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { addCertificate } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { crashPrimary, stepsOf } from "../install/upgrade_steps.ts";
import {
  channelCa,
  disconnectReplicas,
  removeCertificate,
  replaceCertificate,
  replicaSessions,
  untilReplicating,
} from "../support/certificates.ts";
import { waitForWarning } from "../support/reports.ts";
import { testWithSeries } from "../support/series.ts";

const verifiable = ["a CA of its own", "version 1", "self-signed", "an intermediate CA"] as const;
const unverifiable = [
  "expired",
  "not yet valid",
  "another CA in ssl_ca",
  "the name of its CA",
  "only for clients",
  "a renewed CA",
  "a CA that may not sign",
] as const;

Deno.test(
  skippable("certificates are verified, replaced and lost", whyMissing("faketime")),
  async (test) => {
    const step = stepsOf(test);
    await using cluster = await startCluster();
    const { primary, replica: first, other: second } = await cluster.roles();
    const workload = cluster.startWorkload({ everyMs: 50 });

    await step("the receivers verify the certificate that MySQL has generated", async () => {
      await untilReplicating(cluster, primary, true);
    });

    await step("a server with a certificate that no agent has reported is rejected", async () => {
      await first.stopAgent("SIGTERM");
      await replaceCertificate(primary, "a CA of its own");
      await disconnectReplicas(primary);
      const error = async () => String((await first.sql("SHOW REPLICA STATUS"))[0]?.Last_IO_Error);
      await waitFor(async () => (await error()).includes("certificate verify failed"), error);
      await first.startAgent();
      await untilReplicating(cluster, primary, true);
    });

    await step("replication and copies continue when the certificate expires", async () => {
      for (const node of [second, primary]) await replaceCertificate(node, "valid for 20 s");
      await waitForWarning(first, "source_unverified", /expired/);
      await disconnectReplicas(primary);
      await untilReplicating(cluster, primary, false);
      await workload.waitForWrites(5);
      assert.match(await rebuild(first, second), /not verified.*expired/);
      for (const node of [second, primary]) await replaceCertificate(node, "a CA of its own");
      await untilReplicating(cluster, primary, true);
      assert.equal((await cluster.waitHealthy()).id, primary.id);
    });

    await step("a copy verifies its donor", async () => {
      assert.doesNotMatch(await rebuild(first, second), /not verified/);
      await cluster.waitHealthy();
    });

    await step("a replica without a certificate is no donor and no successor", async () => {
      await removeCertificate(second);
      await waitForWarning(second, "tls_unavailable");
      await assert.rejects(rebuild(first, second), /TLS/);
      await second.xenonOk("mysql", "backup", "--to", `${cluster.directory}/backups`);
      await assert.rejects(primary.xenonOk("switchover", "--to", second.id, "--yes"), /TLS/);
      await replaceCertificate(second, "a CA of its own");
      await second.waitForStatus(({ troubles }) => troubles.length === 0);
    });

    await step(
      "a primary that has lost its certificate is replaced when that stops the writes",
      async () => {
        await removeCertificate(primary);
        await waitForWarning(primary, "tls_unavailable");
        await workload.waitForWrites(5);
        assert.equal((await cluster.waitForPrimary()).id, primary.id);
        await disconnectReplicas(primary);
        await waitFor(async () => {
          const sessions = await replicaSessions(primary).catch(() => []);
          assert.deepEqual(sessions.filter(({ isEncrypted }) => !isEncrypted), []);
          return await first.isWritable() || await second.isWritable();
        }, () => cluster.describe());
        await workload.waitForWrites(5);
        await primary.waitForServer();
        await replaceCertificate(primary, "a CA of its own");
        await untilReplicating(cluster, await cluster.waitHealthy(), true);
        await cluster.assertNothingLost();
      },
    );

    await step("a released replica does not depend on the agent's CA file", async () => {
      const { primary, replicas } = await cluster.roles();
      await primary.xenonOk("cluster", "release", "--yes");
      assert.deepEqual(await Promise.all(replicas.map(channelCa)), ["", ""]);
      assert.deepEqual((await replicaSessions(primary)).map((one) => one.isEncrypted), [
        true,
        true,
      ]);
    });
  },
);

// Later series refuse to load most of the faulty ones.
await testWithSeries(
  "writes continue with any new certificate",
  { series: ["8.0"] },
  async (test, [mysqld]) => {
    await using cluster = await startCluster({ mysqld: mysqld! });
    const { primary, replica } = await cluster.roles();
    const workload = cluster.startWorkload({ everyMs: 50 });
    // Each faulty one replaces one that is verified.
    for (const [index, faulty] of unverifiable.entries()) {
      for (const kind of [verifiable[index % verifiable.length]!, faulty]) {
        await stepsOf(test)(kind, async () => {
          await replaceCertificate(primary, kind);
          await disconnectReplicas(primary);
          await untilReplicating(cluster, primary, kind !== faulty);
          await workload.waitForWrites(5);
          if (kind === faulty) await waitForWarning(replica, "source_unverified");
          assert.equal((await cluster.waitForPrimary()).id, primary.id);
        });
      }
    }
    await cluster.assertNothingLost();
  },
);

await testWithSeries("MySQL 5.7 verifies a certificate that a restart has loaded", {
  series: ["5.7"],
}, async (_test, [mysqld]) => {
  await using cluster = await startCluster({ mysqld: mysqld! });
  const former = await cluster.waitForPrimary();
  const workload = cluster.startWorkload({ everyMs: 50 });
  await untilReplicating(cluster, former, true);
  await addCertificate(former.sandbox.dataDirectory);
  await disconnectReplicas(former);
  await untilReplicating(cluster, former, true);
  const successor = await crashPrimary(cluster);
  await untilReplicating(cluster, successor, true);
  await successor.xenonOk("switchover", "--to", former.id, "--yes");
  await untilReplicating(cluster, former, true);
  await workload.waitForWrites(5);
  await cluster.assertNothingLost();
});

function rebuild(node: ClusterNode, donor: ClusterNode): Promise<string> {
  return node.xenonOk("mysql", "rebuildme", "--from", donor.id, "--method", "clone", "--yes");
}
