import assert from "node:assert/strict";
import { createFakeCluster, type FakeNode, guideNodes } from "../../../../tests/fakes/cluster.ts";
import { degradedClusters } from "../../../../tests/fakes/degraded.ts";
import { gatherCluster } from "../../../diagnosis/cluster/gather.ts";
import { clusterDocument } from "./document.ts";
import type { ClusterDocument } from "../../../api/schemas.ts";
import { titleOf } from "../../../diagnosis/registry/problems.ts";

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

Deno.test("the dashboard gets a remedy that members share once, and no deferred command", async () => {
  const problemsIn = async (nodes: Readonly<Record<string, FakeNode>>) => {
    const cluster = createFakeCluster(nodes);
    const { result } = await cluster.finish(gatherCluster(cluster, 1_500));
    return clusterDocument(result, {} as ClusterDocument).problems;
  };
  const [lost, outage] = await problemsIn(degradedClusters["no quorum"]);
  assert.deepEqual(lost?.steps.map(({ nodes }) => nodes), [guideNodes.slice(1)]);
  assert.deepEqual(outage?.steps.map(({ message, fix }) => message.includes(fix ?? "")), [false]);
  const problems = await problemsIn(
    degradedClusters["a lost host, a failed applier, and a warning on every member"],
  );
  const applier = problems.find(({ title }) => title === titleOf("applier_stopped"));
  assert.deepEqual(applier?.steps.map(({ fix }) => fix), [null, null]);
});
