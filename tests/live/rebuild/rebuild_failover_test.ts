/** The primary is lost while a replica is being rebuilt, and the copy finishes. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../lab/cluster_node.ts";
import { assertSameData } from "../../../lab/safety.ts";
import {
  assertRecovered,
  pauseCopy,
  startUnderLoad,
  submitRebuild,
  waitForJob,
  waitForStep,
} from "./rebuild_jobs.ts";

Deno.test("the primary is lost during the rebuild of a replica", async (test) => {
  await using cluster = await startUnderLoad();

  await test.step("the other replica has every acknowledged write, and is promoted", async () => {
    const { primary, replica: rebuilt, other: donor } = await cluster.roles();
    const job = await loseDuringCopy(primary, { rebuilt, donor });
    const next = await cluster.waitForPrimary({ except: primary });
    await assertDone(rebuilt, job);
    await next.sql("INSERT INTO xenon_demo.probes VALUES (1)");
    await cluster.stopWorkloads();
    await assertSameData(next === donor ? [donor, rebuilt] : [rebuilt, donor]);
    await primary.startAgent();
    await assertRecovered(cluster);
  });
});

async function loseDuringCopy(
  primary: ClusterNode,
  { rebuilt, donor }: Readonly<Record<"rebuilt" | "donor", ClusterNode>>,
): Promise<number> {
  const job = await submitRebuild(rebuilt, { from: donor.id });
  const goOn = await pauseCopy(rebuilt, job);
  await waitForStep(rebuilt, "S9");
  await primary.kill();
  goOn();
  return job;
}

async function assertDone(node: ClusterNode, number: number): Promise<void> {
  const { job } = await waitForJob(node, number);
  assert.equal(job.state, "done", job.sentence);
}
