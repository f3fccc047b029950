/** A site of the previous release beside a site of this version. */
import assert from "node:assert/strict";
import { previousRelease } from "../../../agent/schemas/previous_release.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import {
  assertSitesAgree,
  followArguments,
  standbyAccountSql,
  startEmptySite,
  waitForLeader,
  writeEverywhere,
} from "../../lab/sites.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { requireTls } from "../../lab/tls.ts";
import { skippable } from "../../programs.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { expectCommand, runSteps, waitForWriteOn } from "./steps.ts";

interface Sites {
  readonly upstream: Cluster;
  readonly standby: Cluster;
}

for (const old of ["upstream", "standby"] as const) {
  const name = `sites work together while the ${old} runs ${previousRelease}`;
  Deno.test({
    ...skippable(name, await whyReleaseMissing(previousRelease)),
    async fn(test) {
      const program = await releasedProgram(previousRelease);
      const optionsOf = (site: typeof old) => ({
        size: 1,
        prepare: requireTls(),
        ...site === old && { program },
      });
      await using upstream = await startCluster(optionsOf("upstream"));
      await using standby = await startEmptySite(optionsOf("standby"));
      await (await upstream.waitForPrimary()).sql(...standbyAccountSql);
      await runSteps(test, { upstream, standby }, {
        "the standby follows, and reports its lag": follow,
        "a planned promotion is refused, and changes nothing": refusePromotion,
        "a forced promotion stops the writes of the old site": promoteByForce,
      });
    },
  });
}

async function follow({ upstream, standby }: Sites): Promise<void> {
  const nodes = [...upstream.nodes, ...standby.nodes];
  writeEverywhere(upstream, nodes);
  await waitForWriteOn(upstream, upstream);
  await expectCommand(standby, await followArguments(standby, upstream), {
    output: /read-only standby of/,
  });
  await (await waitForLeader(standby)).waitForStatus(({ upstream }) =>
    upstream?.channel?.state === "replicating" && upstream.channel.lagSeconds !== null
  );
  await assertSitesAgree(upstream, upstream, nodes);
}

async function refusePromotion({ upstream, standby }: Sites): Promise<void> {
  const nodes = [...upstream.nodes, ...standby.nodes];
  writeEverywhere(upstream, nodes);
  await expectCommand(standby, ["cluster", "promote"], { code: 1, output: /finish the upgrade/ });
  await waitForWriteOn(upstream, upstream);
  await assertSitesAgree(upstream, upstream, nodes);
}

async function promoteByForce({ upstream, standby }: Sites): Promise<void> {
  const former = await waitForLeader(upstream);
  await former.stopAgent("SIGKILL");
  await expectCommand(standby, ["cluster", "promote", "--force"], { output: /Promoted by force/ });
  const promoted = await standby.waitForPrimary();
  await promoted.sql("CREATE DATABASE promoted");
  await former.startAgent();
  await promoted.waitForLog(/The old site, .* is read-only/);
  await assert.rejects(former.sql("CREATE DATABASE lost"), /read-only/);
}
