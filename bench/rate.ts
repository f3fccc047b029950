/**
 * Measures the agents' effect on write throughput. It alternates between a normal cluster and the
 * same semi-sync servers with all agents frozen.
 *
 *     deno run -A bench/rate.ts [--writers 8] [--seconds 10] [--runs 5]
 */
import { parseArgs } from "node:util";
import { type Cluster, loopbackCluster } from "../lab/cluster.ts";
import type { ClusterNode } from "../lab/cluster_node.ts";
import { cacheDirectory, findMysqld } from "../lab/checkout.ts";
import { Ledger, median } from "../lab/ledger.ts";
import { describeResult, succeeded } from "../lib/process.ts";
import { pause } from "../lib/real_clock.ts";
import { conditions, print } from "./measure.ts";

/** Warm-up time for sessions and caches. */
const warmMs = 1_000;
/** Warm-up time for a new agent's compilation and login checks. */
const youngSeconds = 30;

interface Load {
  readonly writers: number;
  readonly seconds: number;
  /** Shared by all runs, because the table rejects duplicate integers. */
  readonly ledger: Ledger;
}

if (import.meta.main) await main(Deno.args);

async function main(words: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...words],
    options: {
      writers: { type: "string", default: "8" },
      seconds: { type: "string", default: "10" },
      runs: { type: "string", default: "5" },
    },
  });
  const load = {
    writers: Number(values.writers),
    seconds: Number(values.seconds),
    ledger: new Ledger(),
  };
  await using cluster = loopbackCluster({
    mysqld: await findMysqld(),
    cacheDirectory,
    program: [new URL("../dist/xenon", import.meta.url).pathname],
    report: print,
  });
  await cluster.start();
  const ratios: number[] = [];
  const leader = await paused(cluster);
  await rateOf(cluster, leader, { ...load, seconds: youngSeconds });
  let before = await rateOf(cluster, leader, load);
  for (let run = 1; run <= Number(values.runs); run++) {
    for (const node of cluster.nodes) node.signalAgent("SIGSTOP");
    const byHand = await rateOf(cluster, leader, load);
    for (const node of cluster.nodes) node.signalAgent("SIGCONT");
    await cluster.waitHealthy();
    const after = await rateOf(cluster, leader, load);
    // Measure before and after, to cancel out drift in disk speed.
    const withAgents = (before + after) / 2;
    before = after;
    ratios.push(withAgents / byHand);
    print(
      `run ${run}: ${withAgents.toFixed(0)} writes/s with agents, ${byHand.toFixed(0)} without: ` +
        (withAgents / byHand).toFixed(3),
    );
  }
  print(await conditions(await findMysqld(), `${load.writers} writers`));
  print(`median of the ratios: ${median(ratios).toFixed(3)}`);
}

/** Returns the primary, which from now on stays writable even if the agents are frozen. */
async function paused(cluster: Cluster): Promise<ClusterNode> {
  const leader = await cluster.waitHealthy();
  const result = await leader.xenon(["cluster", "pause"]);
  if (!succeeded(result)) throw new Error(describeResult(result));
  return leader;
}

async function rateOf(cluster: Cluster, leader: ClusterNode, load: Load): Promise<number> {
  const { ledger } = load;
  await using workload = cluster.startWorkload({ endpoint: leader.mysql, ...load, everyMs: 0 });
  await pause(warmMs);
  const [before, fromAt] = [ledger.acknowledged.length, performance.now()];
  await pause(1_000 * load.seconds);
  const rate = (ledger.acknowledged.length - before) / (performance.now() - fromAt) * 1_000;
  await workload.stop();
  return rate;
}
