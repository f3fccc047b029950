/** A cluster of the previous release without a secret, a replication password or TLS becomes private. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { previousRelease } from "../../../agent/schemas/previous_release.ts";
import { run } from "../../../lib/process.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { program } from "../../lab/checkout.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyMissing, whyNoNamespaces, whyNotRealRoot } from "../../programs.ts";
import {
  channelCa,
  disconnectReplicas,
  loseCertificate,
  replicaSessions,
} from "../support/certificates.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { waitForWarning } from "../support/reports.ts";
import { crashPrimary, install, stepsOf, switchOver, withoutOutage } from "./upgrade_steps.ts";

const missing = await whyReleaseMissing(previousRelease);
/** Without a private /etc, the agents find the fixture's secret beside their configurations. */
const whyNoPrivateEtc = whyNotRealRoot() ?? whyNoNamespaces() ?? whyMissing("curl");

Deno.test(skippable("an open cluster is upgraded under writes", missing), async (test) => {
  const step = stepsOf(test);
  await using cluster = await startCluster({
    program: await releasedProgram(previousRelease),
    serverLines: ["auto_generate_certs=OFF"],
    prepare: loseCertificate,
    edit: (config) => config.replace(/^(secret-file = .*|passwd-file = .*replication.*)\n/gm, ""),
  });
  const { primary, replica: first, other: second } = await cluster.roles();
  const workload = cluster.startWorkload({ everyMs: 20 });
  const etc = `${cluster.directory}/etc`;
  const next = whyNoPrivateEtc === null ? programWithPrivateEtc(etc) : program;
  const upgrade = (node: ClusterNode) =>
    withoutOutage(cluster, async () => {
      const before = await cluster.waitForPrimary();
      const check = [...next, "--config", node.configPath, "config", "check"];
      outputOf(await run(check, { deadlineMs: 120_000 }));
      await install(node, next);
      await workload.waitForWrites(20);
      assert.equal((await cluster.waitHealthy()).id, before.id);
    });
  assert.equal(await acceptsNoPassword(primary), true);
  if (whyNoPrivateEtc === null) {
    Deno.removeSync(`${cluster.directory}/secret`);
    assert.equal(await statusForOtherUser(primary), 200);
  }

  await step("switchovers and a failover work between the releases", async () => {
    await upgrade(first);
    await switchOver(cluster, first);
    await disconnectReplicas(first);
    await workload.waitForWrites(20);
    await waitForWarning(first, "replication_password_unset");
    // With TLS here, the replicas would refuse a successor of the previous release.
    assert.deepEqual((await replicaSessions(first)).filter((one) => one.isEncrypted), []);
    assert.ok(!existsSync(`${first.sandbox.dataDirectory}/server-cert.pem`));
    await crashPrimary(cluster);
    await workload.waitForWrites(20);
  });

  await step("the last upgrade gives the accounts a password", async () => {
    for (const node of [second, primary]) await upgrade(node);
    for (const node of cluster.nodes) {
      await waitFor(async () => !await acceptsNoPassword(node), () => cluster.describe());
    }
    await crashPrimary(cluster);
    await workload.waitForWrites(20);
  });

  await test.step({
    ...skippable("the agents have created a secret, and refuse other users", whyNoPrivateEtc),
    async fn() {
      assert.equal(Deno.statSync(`${etc}/xenon/secret`).mode! & 0o777, 0o600);
      for (const node of cluster.nodes) assert.equal(await statusForOtherUser(node), 401);
    },
  });

  await step("replication is encrypted and verified without a step", async () => {
    const { primary, replicas } = await cluster.roles();
    await waitFor(async () => {
      const files = await Promise.all(replicas.map(channelCa));
      const encrypted = (await replicaSessions(primary)).filter((one) => one.isEncrypted);
      return encrypted.length === 2 && !files.includes("");
    }, () => cluster.describe());
    await workload.waitForWrites(20);
    assert.equal((await cluster.waitHealthy()).id, primary.id);
    for (const node of cluster.nodes) await node.waitForStatus((one) => one.troubles.length === 0);
    await cluster.assertNothingLost();
  });
});

/** An agent of root creates /etc/xenon/secret. For this command, that file is below `etc`. */
function programWithPrivateEtc(etc: string): readonly string[] {
  Deno.mkdirSync(`${etc}/xenon`, { recursive: true });
  // In a container, this file is a mount, which the overlay would hide.
  Deno.copyFileSync("/etc/hosts", `${etc}/hosts`);
  const script = `mount -t overlay overlay -o "lowerdir=$0:/etc" /etc
    mount --bind "$0/xenon" /etc/xenon
    exec "$@"`;
  return ["unshare", "--mount", "sh", "-ec", script, etc, ...program];
}

/** The HTTP status of an unsigned call by another user of the host. */
async function statusForOtherUser({ id }: ClusterNode): Promise<number> {
  const request = { jsonrpc: "2.0", xenon: 1, id: 1, from: null, cluster: null };
  const body = JSON.stringify({ ...request, method: "user.list", params: {} });
  const command = [
    ...["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"],
    ...["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "--noproxy", "*"],
    ...["-H", "content-type: application/json", "-d", body, `http://${id}/rpc`],
  ];
  return Number(outputOf(await run(command, { deadlineMs: 60_000 })));
}

async function acceptsNoPassword(node: ClusterNode): Promise<boolean> {
  const rows = await node.sql("SELECT User AS user FROM mysql.user WHERE User LIKE 'repl\\\\_%'");
  assert.equal(rows.length, 3);
  const { host, mysqlPort: port } = node.address;
  const logins = rows.map(async ({ user }) => {
    const login = { host, port, user: String(user), password: "", connectMs: 30_000 };
    await (await Connection.connect(login)).close();
  });
  return (await Promise.allSettled(logins)).some(({ status }) => status === "fulfilled");
}
