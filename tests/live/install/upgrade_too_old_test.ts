/** An operator who has skipped a release. This is the only test that builds one before the last. */
import assert from "node:assert/strict";
import { previousRelease } from "../../../agent/schemas/previous_release.ts";
import { succeeded } from "../../../lib/process.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { workloadSchema } from "../../../sandbox/workload.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable } from "../../programs.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { naming } from "../support/reports.ts";
import { install, stepsOf, upgrade, xenonOn } from "./upgrade_steps.ts";

const missing = await whyReleaseMissing("0.8.0");

Deno.test(skippable("an agent that meets 0.8.0 harms nothing", missing), async (test) => {
  const step = stepsOf(test);
  // The fixture cannot read the status of these agents, so their own command does the waiting.
  await using cluster = await startCluster({
    program: await releasedProgram("0.8.0"),
    bootstrap: false,
  });
  const { nodes } = cluster;
  const [first, ...rest] = nodes as [ClusterNode, ClusterNode, ClusterNode];
  for (const node of nodes) await node.startAgent();
  for (const node of nodes) {
    await waitFor(async () =>
      (await node.xenon(["mysql", "status"])).stdoutTail.includes('"mysql_working":true')
    );
  }
  await first.xenonOk("cluster", "add", rest.map(({ id }) => id).join(), "--wait");
  const primary = await cluster.waitForPrimary();
  const [replica, other] = nodes.filter((node) => node !== primary) as [ClusterNode, ClusterNode];
  await primary.sql(...workloadSchema(cluster.account));
  const workload = cluster.startWorkload({ everyMs: 50 });
  const advice = naming("install", previousRelease);

  await step("a replica, and then the primary, name the release to install", async () => {
    for (const node of [replica, primary]) {
      await install(node);
      await node.waitForLog(advice);
      for (const words of ["cluster status", "why", "cluster status --wait --timeout 2"]) {
        const result = await xenonOn(node, ...words.split(" "));
        const printed = result.stdoutTail + result.stderrTail;
        assert.match(printed, advice);
        assert.doesNotMatch(printed, /cluster failover|cluster remove|rebuildme/);
        if (words.includes("--wait")) assert.ok(!succeeded(result), printed);
      }
      await workload.waitForWrites(10);
    }
    assert.equal((await cluster.waitForPrimary()).id, primary.id);
    assert.equal((await primary.status())?.term, 1);
  });

  await step("a crash still causes a failover", async () => {
    await primary.signalServer("SIGKILL");
    await cluster.waitForPrimary({ except: primary });
    await workload.waitForWrites(10);
  });

  await step("following that advice completes the upgrade", async () => {
    await install(other, await releasedProgram(previousRelease));
    outputOf(await xenonOn(primary, "cluster", "status", "--wait"));
    await upgrade(cluster, other);
    await cluster.assertNothingLost();
  });
});
