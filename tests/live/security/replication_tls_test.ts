/** With the default settings, replication is encrypted and verified, whatever happens to a certificate. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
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
] as const;

Deno.test(
  skippable("certificates are verified, replaced and lost", whyMissing("faketime")),
  async (test) => {
    const step = stepsOf(test);
    await using cluster = await startCluster();
    const { primary, replicas: [first, second] } = await cluster.roles();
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

    for (const kind of [...unverifiable, ...verifiable]) {
      await step(`writes continue with a new certificate: ${kind}`, async () => {
        const verifies = verifiable.some((one) => one === kind);
        // From a verified channel, which the new certificate breaks.
        await replaceCertificate(primary, "a CA of its own");
        await disconnectReplicas(primary);
        await untilReplicating(cluster, primary, true);
        await replaceCertificate(primary, kind);
        await disconnectReplicas(primary);
        await untilReplicating(cluster, primary, verifies);
        await workload.waitForWrites(5);
        if (!verifies) await waitForWarning(first, "source_unverified");
        assert.equal((await cluster.waitForPrimary()).id, primary.id);
      });
    }

    await step("a copy verifies its donor, and works with an expired certificate", async () => {
      const rebuild = () => first.xenonOk("mysql", "rebuildme", "--from", second.id, "--yes");
      assert.doesNotMatch(await rebuild(), /not verified/);
      await replaceCertificate(second, "expired");
      await cluster.waitHealthy();
      assert.match(await rebuild(), /not verified.*expired/);
      await cluster.waitHealthy();
    });

    await step("a replica without a certificate is no donor and no successor", async () => {
      await removeCertificate(second);
      await waitForWarning(second, "tls_unavailable");
      const copy = ["mysql", "rebuildme", "--from", second.id, "--method", "clone", "--yes"];
      const { ended, stderrTail } = await first.xenon(copy);
      assert.deepEqual(ended, { how: "exit", code: 1 });
      assert.match(stderrTail, /TLS/);
      const switchover = await primary.xenon(["switchover", "--to", second.id, "--yes"]);
      assert.deepEqual(switchover.ended, { how: "exit", code: 1 });
      await replaceCertificate(second, "a CA of its own");
      await cluster.waitHealthy();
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

for (const series of ["5.7", "8.0"] as const) {
  await testWithSeries(`MySQL ${series} verifies a certificate that a restart has generated`, {
    series: [series],
  }, async (_test, [mysqld]) => {
    await using cluster = await startCluster({ mysqld: mysqld! });
    const former = await cluster.waitForPrimary();
    const workload = cluster.startWorkload({ everyMs: 50 });
    await untilReplicating(cluster, former, true);
    const [{ datadir } = {}] = await former.sql("SELECT @@datadir AS datadir");
    for (const name of ["ca", "ca-key", "server-cert", "server-key", "client-cert", "client-key"]) {
      Deno.removeSync(`${datadir}/${name}.pem`);
    }
    const successor = await crashPrimary(cluster);
    await untilReplicating(cluster, successor, true);
    await successor.xenonOk("switchover", "--to", former.id, "--yes");
    await untilReplicating(cluster, former, true);
    await workload.waitForWrites(5);
    await cluster.assertNothingLost();
  });
}

/** Waits until both replicas are connected with TLS, and verify the certificate or do not. */
async function untilReplicating(cluster: Cluster, primary: ClusterNode, verifies: boolean) {
  const replicas = cluster.nodes.filter((node) => node !== primary);
  await waitFor(async () => {
    const files = await Promise.all(replicas.map(channelCa));
    const sessions = await replicaSessions(primary);
    assert.deepEqual(sessions.filter(({ isEncrypted }) => !isEncrypted), []);
    return sessions.length === 2 && files.every((file) => (file !== "") === verifies);
  }, () => cluster.describe());
}
