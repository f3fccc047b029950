/** What the status, the metrics and the history report about two zones and a witness. */
import assert from "node:assert/strict";
import { assessWithAdvice } from "../../agent/diagnosis/cluster/assessment.ts";
import { clusterIsHealthy } from "../../agent/diagnosis/cluster/conditions.ts";
import { reductionEvent } from "../../agent/features/monitoring/history/reductions.ts";
import { nodeMetrics } from "../../agent/features/monitoring/metrics/node_metrics.ts";
import { expose } from "../../agent/transport/http/exposition.ts";
import { leaderObstacle } from "../../procedures/failover/plan.ts";
import type { SimAgent } from "./agent.ts";
import { ForcedFailover, type SimCluster } from "./forced_quorum.ts";
import { followAdvice, gather, predictionRun, writesAfterSettling } from "./prediction.ts";
import { run } from "./world.ts";
import { healthyZones } from "./zone_profiles.ts";
import { zoneOf } from "./zones.ts";

const seeds = Number(Deno.env.get("PREDICTION_SEEDS") ?? 2);

function inZones(size: number, check: (cluster: SimCluster, leader: SimAgent) => void): void {
  const options = healthyZones(size, (cluster) => {
    assert.ok(writesAfterSettling(cluster));
    check(cluster, cluster.agents.find(({ state }) => state?.role === "leader")!);
  });
  assert.equal(run(1, options).violation?.message, undefined);
}

/** Returns whether writes continue. */
function loseOtherZone(cluster: SimCluster, leader: SimAgent): boolean {
  const lost = zoneOf(cluster.agents.length - 1, 1 - leader.index % 2);
  for (const index of lost) cluster.hosts.lose(index);
  return writesAfterSettling(cluster);
}

function metricsOf(cluster: SimCluster, { state }: SimAgent): string {
  return expose(nodeMetrics({ status: gather(cluster).view, state: state!, open: true }));
}

for (const size of [1, 2]) {
  const layout = `${size}+${size}+witness`;

  Deno.test(`${layout}: status predicts each loss, and its advice restores writes`, () => {
    const predictions = new Set<string>();
    for (let seed = 1; seed <= seeds; seed++) {
      for (const impairment of ["none", "hostLost"] as const) {
        for (let lost = 0; lost <= 2 * size; lost++) {
          const options = {
            ...healthyZones(size, () => {}),
            ...predictionRun(lost, impairment, predictions),
          };
          assert.equal(
            run(seed, options).violation?.message,
            undefined,
            `${seed} ${impairment} ${lost}`,
          );
        }
      }
    }
    const expected = ["another_leads", ...size === 1 ? ["writes_down"] : [], "writes_go_on"];
    assert.deepEqual([...predictions].sort(), expected);
  });

  Deno.test(`${layout}: reduced redundancy is reported from its beginning to its end`, () =>
    inZones(size, (cluster, leader) => {
      const healthy = leader.state!;
      assert.match(gather(cluster).view.tolerance.message, RegExp(`tolerates ${size} failure`));
      assert.ok(loseOtherZone(cluster, leader));
      const lowered = leader.state!;
      const { verdict, advice } = assessWithAdvice(gather(cluster));
      assert.equal(verdict.name, "writes_open");
      assert.match(verdict.message, /REDUNDANCY IS REDUCED.* Writes since .*Z may exist only on/);
      assert.deepEqual([...new Set(advice.map(({ name }) => name))], [
        "agent_unreachable",
        "host_replacement",
        "redundancy_reduced",
      ]);
      assert.match(metricsOf(cluster, leader), /^xenon_redundancy_reduced_timestamp_seconds \d/m);
      assert.equal(reductionEvent(healthy, lowered)?.kind, "redundancy_reduced");
      assert.equal(reductionEvent(lowered, lowered), null);

      cluster.hosts.returnLost();
      cluster.clock.run(cluster.clock.now + 15_000);
      assert.equal(clusterIsHealthy(gather(cluster)), null);
      assert.doesNotMatch(metricsOf(cluster, leader), /^xenon_redundancy_reduced/m);
      assert.equal(reductionEvent(lowered, leader.state!)?.kind, "redundancy_restored");
    }));

  Deno.test(`${layout}: a destroyed zone is evicted on the primary`, () =>
    inZones(size, (cluster, leader) => {
      loseOtherZone(cluster, leader);
      const { config: { id }, state: lowered } = leader;
      const seen = gather(cluster);
      assert.equal(leaderObstacle(seen, id), null);
      new ForcedFailover(cluster, []).report(leader.index, () => {});
      assert.ok(writesAfterSettling(cluster));
      assert.equal(gather(cluster).view.reduced, null);
      assert.equal(reductionEvent(lowered!, leader.state!), null);
      const metric = `\nxenon_forced_asynchronous ${Number(size === 1)}`;
      assert.ok(metricsOf(cluster, leader).includes(metric));
    }));

  Deno.test(`${layout}: after the loss of both zones in turn, status says where the writes are`, () =>
    inZones(size, (cluster, leader) => {
      loseOtherZone(cluster, leader);
      cluster.hosts.returnLost();
      for (const index of zoneOf(2 * size, leader.index % 2)) cluster.hosts.lose(index);
      assert.ok(!writesAfterSettling(cluster));
      const { verdict, advice } = assessWithAdvice(gather(cluster));
      const where = `writes since .*Z may exist only on ${leader.config.id}`;
      assert.match(verdict.message, RegExp(`none of them can be promoted, because ${where}`));
      assert.equal(advice.find(({ name }) => name === "writes_elsewhere")?.node, leader.config.id);
      assert.deepEqual(advice.filter(({ fix }) => fix).map(({ name }) => name), [
        "forced_failover",
      ]);
      followAdvice(cluster);
    }));
}

Deno.test("1+1+witness: blocked writes advise a replacement or a lower minimum, and no force", () =>
  inZones(1, (cluster, leader) => {
    Object.assign(leader.config, { minAcknowledgements: 1 });
    assert.ok(!loseOtherZone(cluster, leader));
    assert.deepEqual(assessWithAdvice(gather(cluster)).advice.flatMap(({ fix }) => fix ?? []), [
      `xenon join --replace ${cluster.agents[1 - leader.index]!.config.id}`,
      "xenon config set raft.min-acknowledgements 0",
    ]);
    Object.assign(leader.config, { minAcknowledgements: 0 });
    assert.ok(writesAfterSettling(cluster));
  }));
