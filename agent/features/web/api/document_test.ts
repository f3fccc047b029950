import assert from "node:assert/strict";
import { createFakeCluster } from "../../../../tests/fakes/cluster.ts";
import { degradedClusters } from "../../../../tests/fakes/degraded.ts";
import { gatherCluster } from "../../../diagnosis/cluster/gather.ts";
import { clusterDocument } from "./document.ts";

async function predictsOutage(title: keyof typeof degradedClusters) {
  const cluster = createFakeCluster(degradedClusters[title]);
  const { result } = await cluster.finish(gatherCluster(cluster, 1_500));
  const own = { at: "", node: cluster.local, tls: false, vip: null, jobs: [] };
  return clusterDocument(result, own).outageIfPrimaryFails;
}

Deno.test("the cluster document says if the loss of the primary would be an outage", async () => {
  assert.equal(await predictsOutage("healthy"), undefined);
  assert.equal(await predictsOutage("a lost host"), true);
  assert.equal(await predictsOutage("maintenance on both replicas during a pause"), true);
});
