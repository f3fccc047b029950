/** The agent renews the certificate that MySQL has generated, and never that of an operator. */
import assert from "node:assert/strict";
import { pause } from "../../../lib/real_clock.ts";
import { Connection } from "../../../mysql/client/client.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { whyMissing } from "../../programs.ts";
import { switchOver } from "../install/upgrade_steps.ts";
import {
  channelCa,
  disconnectReplicas,
  replaceDefaultFiles,
  untilReplicating,
} from "../support/certificates.ts";
import { waitForWarning } from "../support/reports.ts";
import { testWithSeries } from "../support/series.ts";

// Later series refuse to load an expired one.
await testWithSeries(
  "a certificate in the data directory expires",
  { series: ["8.0"], later: whyMissing("faketime") },
  async (test, [mysqld]) => {
    await using cluster = await startCluster({ mysqld: mysqld! });
    const { primary, replica: held, other } = await cluster.roles();
    const workload = cluster.startWorkload({ everyMs: 50 });
    const path = (name: string) => `${primary.sandbox.dataDirectory}/${name}.pem`;
    const read = (name: string) => Deno.readTextFileSync(path(name));

    await test.step("a held replica reconnects when an operator's certificate has expired", async () => {
      await replaceDefaultFiles(primary, "valid for 20 s");
      const before = read("server-cert");
      await held.xenonOk("mysql", "hold", "--for", "1h");
      const executed = await held.executed();
      await workload.waitForWrites(5);
      await reconnectAfterExpiry(cluster, { primary, held, other });
      assert.equal(await held.executed(), executed);
      assert.equal(read("server-cert"), before);
      await held.xenonOk("mysql", "release");
    });

    await test.step("MySQL's own is renewed early, and clients keep their CA file", async () => {
      const ca = await replaceDefaultFiles(primary, "generated, valid for 10 days");
      const keys = ["ca-key", "server-key"].map(read);
      await untilRenewed(primary);
      await logIn(primary, cluster.account, ca);
      await logIn(primary, cluster.account, read("ca"));
      assert.deepEqual(["ca-key", "server-key"].map(read), keys);
      assert.equal(Deno.statSync(path("server-cert")).mode! & 0o777, 0o640);
    });

    await test.step("an expired one is replaced, also without the key of its CA", async () => {
      await replaceDefaultFiles(primary, "generated, expired, without the CA's key");
      await untilRenewed(primary);
      await untilReconnected(cluster, primary, true);
      await workload.waitForWrites(5);
      assert.equal(Deno.statSync(path("ca-key")).mode! & 0o777, 0o600);
      assert.equal((await cluster.waitHealthy()).id, primary.id);
      await cluster.assertNothingLost();
    });
  },
);

await testWithSeries(
  "yaSSL has no TLS with an expired certificate, until a restart loads the renewed one",
  { series: ["5.7"], ...whyMissing("faketime") !== null && { later: whyMissing("faketime") } },
  async (_test, [mysqld]) => {
    await using cluster = await startCluster({ mysqld: mysqld! });
    const { replica } = await cluster.roles();
    const workload = cluster.startWorkload({ everyMs: 50 });
    await replaceDefaultFiles(replica, "generated, expired, without the CA's key");
    // The command may report the error that this test expects.
    await replica.xenon(["mysql", "restart"]);
    await waitForWarning(replica, "tls_unavailable");
    await waitForWarning(replica, "certificate_expiry", /restart --pending/);
    await replica.waitForStatus(({ mysqld }) => mysqld.pendingRestart?.includes("certificate"));
    await replica.xenonOk("mysql", "restart");
    await replica.waitForStatus(({ troubles }) => troubles.length === 0);
    await switchOver(cluster, replica);
    await untilReconnected(cluster, replica, true);
    await workload.waitForWrites(5);
    await cluster.assertNothingLost();
  },
);

/** Only the held replica is disconnected, so the writes do not need it. */
async function reconnectAfterExpiry(
  cluster: Cluster,
  { primary, held, other }: Readonly<Record<"primary" | "held" | "other", ClusterNode>>,
): Promise<void> {
  await waitForWarning(held, "source_unverified", /expired/);
  await waitFor(async () => await channelCa(other) === "", () => cluster.describe());
  // The other replica has reconnected, and the primary has noticed that.
  await pause(5_000);
  const [{ USER: user } = {}] = await held.sql(
    "SELECT USER FROM performance_schema.replication_connection_configuration",
  );
  const sessions = await primary.sql(
    `SELECT ID FROM information_schema.PROCESSLIST WHERE USER = '${user}'`,
  );
  await primary.sql(...sessions.map(({ ID }) => `KILL ${ID}`));
  await untilReplicating(cluster, primary, false);
}

async function untilReconnected(cluster: Cluster, primary: ClusterNode, verifies: boolean) {
  await disconnectReplicas(primary);
  await untilReplicating(cluster, primary, verifies);
}

async function untilRenewed(node: ClusterNode): Promise<void> {
  await waitFor(async () => {
    const [{ Value: expiry } = {}] = await node.sql("SHOW STATUS LIKE 'Ssl_server_not_after'");
    return Date.parse(String(expiry)) > Date.now() + 365 * 86_400_000;
  }, () => node.logTail());
}

async function logIn(node: ClusterNode, account: { user: string; password: string }, ca: string) {
  const { host, mysqlPort: port } = node.address;
  const transport = { mode: "VERIFY_CA", ca } as const;
  await (await Connection.connect({ ...account, host, port, transport, connectMs: 30_000 }))
    .close();
}
