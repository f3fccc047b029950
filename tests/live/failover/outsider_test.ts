/** A semi-sync replica outside the cluster cannot stand in for a voter, and does not stop writes. */
import assert from "node:assert/strict";
import { dialectOf } from "../../../mysql/sql/dialect.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { stepsOf } from "../install/upgrade_steps.ts";
import { ExistingTopology } from "../support/existing_topology.ts";
import { startCommit, untilWaitCount, waitCountOf } from "../support/wait_count.ts";

/** A second of waiting, and the heartbeats that show what the voter has, on a busy host. */
const stallMsMax = 10_000;

Deno.test("an unmanaged semi-sync replica raises the wait count", async (test) => {
  const step = stepsOf(test);
  await using existing = await ExistingTopology.open({ semiSync: {} });
  const { primary } = existing;
  const voter = existing.db(1);
  const outsider = existing.db(3);
  const { stopReplica, startReplica } = dialectOf(primary.sandbox.version);
  const insert = (id: number) => startCommit(primary, `INSERT shop.items VALUES (${id}, '')`);
  await outsider.sql(stopReplica);
  await waitFor(async () => {
    await (await insert(2_000 + Math.floor(performance.now()))).done;
    const sessions = await primary.sql("SHOW PROCESSLIST");
    return sessions.filter(({ Command }) => String(Command).startsWith("Binlog Dump")).length === 1;
  });
  await existing.startAgents([primary, voter]);
  await primary.xenonOk("cluster", "add", voter.id, "--wait");

  await step("it confirms no commit that the voter lacks, also after it has left", async () => {
    await outsider.sql(startReplica);
    await untilWaitCount(primary, 2);
    await (await insert(-1)).done;
    await voter.sql(stopReplica);
    const commit = await insert(-2);
    await commit.assertWaits();
    await outsider.sql(stopReplica);
    await commit.assertWaits();
    assert.equal(await waitCountOf(primary), 2);
    await voter.sql(startReplica);
    await commit.done;
    await untilWaitCount(primary, 1);
  });

  await step("it is disconnected if it hangs, and counted again when it returns", async () => {
    await outsider.sql(startReplica);
    await primary.waitForStatus(({ troubles }) =>
      troubles.some(({ name }) => name === "outsider_acknowledges")
    );
    await outsider.signalServer("SIGSTOP");
    const begunAt = performance.now();
    await (await insert(-3)).done;
    const tookMs = Math.round(performance.now() - begunAt);
    assert.ok(tookMs < stallMsMax, `The commit took ${tookMs} ms`);
    await outsider.signalServer("SIGCONT");
    await untilWaitCount(primary, 2);
    await (await insert(-4)).done;
  });
});
