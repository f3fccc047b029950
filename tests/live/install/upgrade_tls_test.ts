/**
 * A cluster of 0.9.0 with TLS, tokens and an audit log is upgraded host by host under writes. The API
 * client of 0.9.0 is used before and afterwards.
 */
import assert from "node:assert/strict";
import { program } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { requireTls, tlsDirectory } from "../../lab/tls.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { run } from "../../../lib/process.ts";
import type { ApiClient } from "../../../mod.ts";
import { skippable } from "../../programs.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { releasedProgram, unpackRelease, whyReleaseMissing } from "../support/releases.ts";

Deno.test({
  ...skippable(
    "a cluster of 0.9.0 with TLS is upgraded, and keeps its tokens and audit log",
    await whyReleaseMissing("0.9.0"),
  ),
  async fn() {
    using directory = new TemporaryDirectory();
    const old = await releasedProgram("0.9.0");
    await unpackRelease("0.9.0", directory.path);
    const library: typeof import("../../../mod.ts") = await import(`${directory.path}/mod.ts`);
    await using cluster = await startCluster({
      program: old,
      prepare: requireTls(),
    });
    await using workload = cluster.startWorkload({ everyMs: 50 });
    const { replica: node } = await cluster.roles();
    const connect = async (name: string, role: string) =>
      library.createApiClient({
        agent: node.id,
        ca: Deno.readTextFileSync(`${tlsDirectory(node)}/ca.pem`),
        token: await node.xenonOk("token", "create", name, "--role", role),
      });
    using operator = await connect("deployment", "operator");
    using viewer = await connect("monitoring", "viewer");
    using revoked = await connect("former", "operator");
    await node.xenonOk("token", "revoke", "former");
    await useApi(operator, cluster);

    const tokens = await node.xenonOk("token", "list", "-o", "json");
    const { entries } = await operator.audit({ kind: "changes" });
    assert.ok(entries.some(({ caller }) => caller === "token deployment"));

    const { primary, replicas } = await cluster.roles();
    for (const replica of replicas) {
      await upgrade(replica);
      assert.equal((await cluster.waitHealthy()).id, primary.id);
      assert.equal((await operator.whoami()).role, "operator");
    }
    await primary.xenonOk("cluster", "switchover");
    await upgrade(primary);
    await workload.waitForWrites(10);

    assert.equal(await xenon(node, "token", "list", "-o", "json"), tokens);
    await useApi(operator, cluster);
    await assert.rejects(viewer.switchover(), { status: 403 });
    await assert.rejects(revoked.whoami(), { status: 401 });
    const later = await operator.audit({ kind: "changes" });
    assert.deepEqual(later.entries.slice(0, entries.length), entries);
    await cluster.assertNothingLost();
  },
});

/** `node.xenonOk` runs the command of 0.9.0. */
async function xenon(node: ClusterNode, ...args: readonly string[]): Promise<string> {
  const command = [...program, "--config", node.configPath, ...args];
  return outputOf(await run(command, { deadlineMs: 120_000 }));
}

async function upgrade(node: ClusterNode): Promise<void> {
  await node.stopAgent("SIGTERM");
  await node.startAgent(program);
  await node.waitForAgent();
  await xenon(node, "cluster", "status", "--wait");
}

/** The client rejects any response that does not match the schemas of its release. */
async function useApi(api: ApiClient, cluster: Cluster): Promise<void> {
  const { replica } = await cluster.roles();
  await waitFor(async () => (await api.cluster()).members.every(({ answered }) => answered));
  assert.equal((await api.whoami()).role, "operator");
  for await (const { verdict } of api.events()) {
    assert.equal(verdict.name, "writes_open");
    break;
  }
  assert.ok((await api.switchover({ to: replica.id })).ok);
  assert.equal((await cluster.waitHealthy()).id, replica.id);
  assert.ok((await api.pause({ seconds: 600, reason: "upgrade test" })).ok);
  assert.ok((await api.resume()).ok);
  await Promise.all([api.why(), api.history(), api.samples(), api.jobs(), api.backups()]);
  for (const { id } of cluster.nodes) await api.node({ node: id });
}
