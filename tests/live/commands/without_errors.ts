import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";

/** Runs `work` under writes, none of which may fail or be lost. */
export async function withoutErrors(cluster: Cluster, work: (cluster: Cluster) => Promise<void>) {
  const workload = cluster.startWorkload({ timeoutMs: 30_000, everyMs: 100 });
  await workload.waitForWrites();
  await work(cluster);
  await workload.waitForWrites();
  await cluster.assertNothingLost();
  assert.deepEqual(workload.errors, []);
}
