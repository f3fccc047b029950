/** The primary is lost while a replica is being rebuilt, and the copy finishes. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { runCommand } from "../remedies/steps.ts";
import { naming } from "../support/reports.ts";
import {
  assertRecovered,
  pauseCopy,
  submitRebuild,
  waitForJob,
  waitForStep,
} from "./rebuild_jobs.ts";

/** The other replica has every acknowledged write, and is promoted. Stops the writers. */
export async function losePrimary(cluster: Cluster): Promise<void> {
  const { primary, replica: rebuilt, other: donor } = await cluster.roles();
  const job = await loseDuringCopy(primary, { rebuilt, donor });
  const next = await cluster.waitForPrimary({ except: primary });
  await assertDone(rebuilt, job);
  await next.sql("INSERT INTO xenon_demo.probes VALUES (1)");
  await cluster.stopWorkloads();
  await assertSameData(next === donor ? [donor, rebuilt] : [rebuilt, donor]);
  await primary.startAgent();
  await assertRecovered(cluster);
}

/** A replica has no bound for its lost relay log. The former primary stays down. */
export async function losePrimaryAndRelayLog(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  await primary.sql("INSERT INTO xenon_demo.probes VALUES (2)");
  await assertSameData(cluster.nodes);
  await replica.kill();
  await primary.kill();
  Deno.writeTextFileSync(replica.sandbox.myCnfPath, "relay_log_recovery=ON\n", { append: true });
  await replica.startAgent();
  await replica.waitForStatus(({ election }) => election?.uncertain && election.votes);
  const { verdict, advice, next } = JSON.parse(
    (await other.xenon(["why", "-o", "json"])).stdoutTail,
  );
  assert.equal(next.winner, null);
  assert.match(
    verdict.sentence,
    naming("provably", replica.id, primary.id),
  );
  const fixes = (advice as { fix?: string }[]).flatMap(({ fix }) =>
    fix?.includes("failover") ? fix : []
  );
  assert.equal(fixes.length, 1, fixes.join());
  await runCommand(other, fixes[0]);
  const promoted = await cluster.waitForPrimary({ except: primary });
  await promoted.sql("INSERT INTO xenon_demo.probes VALUES (3)");
  await assertSameData(promoted === other ? [other, replica] : [replica, other]);
  assert.ok((await promoted.sql("SELECT * FROM xenon_demo.probes")).length >= 3);
}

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
