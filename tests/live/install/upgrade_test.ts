/** Upgrades three servers of the previous release host by host, under writes. */
import assert from "node:assert/strict";
import { createApiClient } from "../../../agent/api/client.ts";
import { previousRelease } from "../../../agent/schemas/previous_release.ts";
import { run, succeeded } from "../../../lib/process.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { withNameResolution } from "../../../sandbox/sandbox_options.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { program } from "../../lab/checkout.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable } from "../../programs.ts";
import {
  repositorySection,
  restoreOn,
  untilArchived,
  untilBackups,
} from "../recovery/repository_steps.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { crashPrimary, stepsOf, switchOver, upgrade, xenonOn } from "./upgrade_steps.ts";

const missing = await whyReleaseMissing(previousRelease);

Deno.test(skippable("three servers are upgraded without an outage", missing), async (test) => {
  const step = stepsOf(test);
  const old = await releasedProgram(previousRelease);
  await using cluster = await startCluster({
    program: old,
    // Configs from radondb/xenon log in over TCP. All other tests use the socket, as init does.
    edit: (config, { setup }) => {
      const repository = `${setup.directory}/repository`;
      Deno.mkdirSync(repository, { recursive: true });
      return config.replace(/^socket = .*\n/m, "") + repositorySection(repository);
    },
    editServer: withNameResolution,
  });
  const workload = cluster.startWorkload({ writers: 4, everyMs: 50 });
  const { primary, replica: first, other } = await cluster.roles();
  await untilBackups(primary, 1);
  const token = (await primary.xenonOk("token", "create", "tool", "--role", "operator")).trim();
  const before = await memberLists(cluster);

  await step("a replica is upgraded, and both versions report the cluster", async () => {
    await upgrade(cluster, first);
    for (const node of [first, primary]) {
      const printed = outputOf(await xenonOn(node, "cluster", "status", "--wait"));
      assert.match(printed, new RegExp(`^Mixed xenon versions:.* on ${first.id}(;|$)`, "m"));
      await apiCoversAllMembers(node, token);
    }
  });

  await step("other calls between the versions are refused, in both directions", async () => {
    for (const node of [first, primary]) {
      assertRefused(await xenonOn(node, "cluster", "set", "long_query_time=7"));
    }
    assertRefused(await xenonOn(first, "cluster", "verify"));
    assertRefused(await xenonOn(first, "mysql", "rebuildme", "--yes"));
    for (const [command, node] of [[program, primary], [old, first]] as const) {
      const env = { XENON_AGENT: `http://${node.id}`, XENON_TOKEN: token };
      assertRefused(await run([...command, "config", "reload"], { deadlineMs: 60_000, env }));
    }
    for (const node of cluster.nodes) {
      assert.equal(Number((await node.sql("SELECT @@long_query_time AS s"))[0]?.s), 10);
    }
  });

  await step("under either version, archiving continues and backups wait", async () => {
    for (const leader of [primary, first]) {
      await switchOver(cluster, leader);
      await untilArchived(leader);
      // The scheduler starts its backups in the same way.
      await assert.rejects(leader.call("backup.start", { kind: "backup" }), /wait|upgrade/);
      assert.equal((await untilArchived(leader)).lastBackupError, null);
      for (const node of cluster.nodes) assert.deepEqual((await node.status())?.troubles, []);
    }
  });

  await step("an upgraded primary crashes, and then one of the previous release", async () => {
    await crashPrimary(cluster);
    await workload.waitForWrites(10);
    await upgrade(cluster, other);
    await switchOver(cluster, primary);
    await crashPrimary(cluster);
    await workload.waitForWrites(10);
  });

  await step("the primary is upgraded last", async () => {
    await switchOver(cluster, primary);
    await upgrade(cluster, primary);
    await workload.waitForWrites(10);
    assert.deepEqual(await memberLists(cluster), before);
    await cluster.assertNothingLost();
  });

  await step("the refused commands work, and the archive has every write", async () => {
    await untilArchived(primary);
    // `restoreOn` would otherwise run the command of the previous release.
    Object.assign(first.setup, { program });
    const { checksums } = await restoreOn(first, "--latest");
    assert.deepEqual(checksums, await tableChecksums(primary));
    for (const words of ["cluster set long_query_time=7", "cluster verify", "backup now"]) {
      outputOf(await xenonOn(first, ...words.split(" ")));
    }
  });
});

function assertRefused(result: Awaited<ReturnType<typeof run>>): void {
  const printed = result.stdoutTail + result.stderrTail;
  assert.ok(!succeeded(result), printed);
  assert.match(printed, /finish the upgrade/i);
}

async function apiCoversAllMembers(node: ClusterNode, token: string): Promise<void> {
  using api = createApiClient({ agent: `http://${node.id}`, token });
  // The API leaves out a member that takes more than a second to answer.
  const complete = await waitFor(async () => {
    const view = await api.cluster();
    return view.members.every(({ answered }) => answered) && view;
  });
  assert.equal(complete.verdict.name, "writes_open");
}

/** Each node's view of the cluster: its UUID, the member list version and the voters. */
async function memberLists(cluster: Cluster) {
  return await Promise.all(cluster.nodes.map(async (node) => {
    const status = await node.waitForStatus(() => true);
    return [status.cluster, status.epoch, status.voters];
  }));
}
