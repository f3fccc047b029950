/** A forced failover fetches the last writes while its two members run different releases. */
import assert from "node:assert/strict";
import { previousRelease } from "../../../agent/schemas/previous_release.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable } from "../../programs.ts";
import { loseRow, startShop, update } from "../failover/takeover_steps.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { naming, waitForEvent } from "../support/reports.ts";
import { upgrade, xenonOn } from "./upgrade_steps.ts";

const missing = await whyReleaseMissing(previousRelease);

for (const upgraded of ["target", "source"] as const) {
  Deno.test(skippable(`a fetch works if only its ${upgraded} is upgraded`, missing), async () => {
    await using cluster = await startCluster({ program: await releasedProgram(previousRelease) });
    const { a: primary, b: target, c: source } = await startShop(cluster);
    await upgrade(cluster, { target, source }[upgraded]);
    outputOf(await xenonOn(primary, "cluster", "pause"));
    await loseRow(source);
    await target.kill();
    await primary.sql(update);
    const expected = await tableChecksums(primary);
    await primary.kill();
    await target.startAgent();
    await target.waitForStatus(({ leader, mysql }) => leader === "" && mysql.state === "ALIVE");

    // The command calls the target, which calls the source: both calls are between the releases.
    const id = (await target.status())?.cluster ?? "";
    outputOf(await xenonOn(source, "cluster", "failover", "--to", target.id, "--cluster", id));
    assert.equal(await cluster.waitForPrimary(), target);
    assert.deepEqual(await tableChecksums(target), expected);
    await waitForEvent(target, "transactions_fetched", naming(source.id));
  });
}
