/** Upgrades an asynchronous pair of the previous release host by host, under writes. */
import assert from "node:assert/strict";
import { previousRelease } from "../../../agent/schemas/previous_release.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable } from "../../programs.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { startCommit, waitCountOf } from "../support/wait_count.ts";
import { switchOver, upgrade, withoutOutage } from "./upgrade_steps.ts";

const missing = await whyReleaseMissing(previousRelease);

Deno.test(
  skippable("a pair begins to use semi-sync with its second upgrade", missing),
  async () => {
    await using cluster = await startCluster({
      size: 2,
      program: await releasedProgram(previousRelease),
    });
    const first = await cluster.waitForPrimary();
    const second = cluster.nodes.find((node) => node !== first)!;
    const workload = cluster.startWorkload({ everyMs: 20 });
    assert.equal(await waitCountOf(first), 0);

    await withoutOutage(cluster, () => upgrade(cluster, second));
    for (const primary of [second, first]) {
      await switchOver(cluster, primary);
      await workload.waitForWrites(10);
      assert.equal(await waitCountOf(primary), 0);
    }

    await withoutOutage(cluster, () => upgrade(cluster, first));
    assert.equal(await waitCountOf(first), 1);
    await workload.waitForWrites(10);
    await workload.stop();

    // Writes now stop while the replica is down.
    await second.kill();
    const commit = await startCommit(first, "INSERT INTO xenon_demo.probes VALUES ()");
    await commit.assertWaits();
    await second.startAgent();
    await commit.done;
    await cluster.waitHealthy();
    await cluster.assertNothingLost();
  },
);
