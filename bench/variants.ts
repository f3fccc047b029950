/**
 * Compares clusters that differ in one property: the number of server UUIDs in the GTID history, or
 * TLS between the agents. Reports the idle CPU use of the agents and the write downtime after a mysqld
 * crash, each also as a ratio to the first variant.
 *
 *     deno run -A bench/variants.ts [--variants 3,500,5000,tls] [--failovers 10] [--seconds 60]
 */
import { parseArgs } from "node:util";
import { type Cluster, loopbackCluster } from "../lab/cluster.ts";
import type { ClusterNode } from "../lab/cluster_node.ts";
import { cacheDirectory, findMysqld } from "../lab/checkout.ts";
import { failOver, waitForRejoin } from "../lab/failover.ts";
import { Ledger, median } from "../lab/ledger.ts";
import { Locator } from "../lab/locator.ts";
import { requireTls } from "../lab/tls.ts";
import { Workload } from "../lab/workload.ts";
import { pause } from "../lib/real_clock.ts";
import { readMeter, useOf } from "./process_use.ts";
import { conditions, print } from "./measure.ts";

const { values: options } = parseArgs({
  args: Deno.args,
  options: {
    program: { type: "string", default: new URL("../dist/xenon", import.meta.url).pathname },
    variants: { type: "string", default: "3,500,5000,tls" },
    failovers: { type: "string", default: "10" },
    seconds: { type: "string", default: "60" },
    settle: { type: "string", default: "20" },
  },
});
const healthyMs = 120_000;
const report = () => {};

print("variant  leader CPU %  follower CPU %  downtime ms (median)  all downtimes");
let first: readonly number[] | undefined;
for (const variant of options.variants.split(",")) {
  await using cluster = await createLab(variant);
  await cluster.start();
  await pause(1_000 * Number(options.settle));
  const cpu = await idleCpu(cluster);
  const downtimes = await failoverDowntimes(cluster);
  const figures = [...cpu, median(downtimes)];
  const base = first ??= figures;
  const cells = figures.map((value, at) =>
    `${value.toFixed(at < 2 ? 2 : 0)} (${(value / (base[at] ?? NaN)).toFixed(2)}x)`.padEnd(15)
  );
  print(`${variant.padEnd(9)}${cells.join("")}       ${downtimes.map(Math.round).join(" ")}`);
}
print(await conditions(await findMysqld(), `${options.failovers} failovers`));

async function createLab(variant: string): Promise<Cluster> {
  return loopbackCluster({
    mysqld: await findMysqld(),
    cacheDirectory,
    program: [Deno.realPathSync(options.program)],
    report,
    prepare: variant === "tls" ? requireTls() : (node) => addHistory(node, Number(variant)),
  });
}

/** The history is both executed and purged, as on a server that has run for years. */
async function addHistory(node: ClusterNode, uuids: number): Promise<void> {
  const set = Array.from(
    { length: uuids },
    (_, n) => `${(n * 800_011).toString(16).padStart(8, "0")}-0000-4000-8000-000000000000:1-1234`,
  );
  await using connection = await node.root();
  await connection.query(`SET GLOBAL gtid_purged = '${set.join()}'`, { deadlineMs: healthyMs });
}

/** Percent of a core, for the leader and for the average follower. */
async function idleCpu(cluster: Cluster): Promise<readonly number[]> {
  const leader = await cluster.waitForPrimary();
  const meter = ({ agentPid }: ClusterNode) => readMeter(agentPid ?? 0);
  const before = cluster.nodes.map((node) => ({ node, start: meter(node) }));
  await pause(1_000 * Number(options.seconds));
  const uses = before.map(({ node, start }) => ({ node, ...useOf([start, meter(node)]) }));
  if (await cluster.primary() !== leader) throw new Error("The leader changed in an idle cluster");
  return [true, false].map((leads) => {
    const some = uses.filter(({ node }) => (node === leader) === leads);
    return some.reduce((sum, use) => sum + use.processorPercent, 0) / some.length;
  });
}

async function failoverDowntimes(cluster: Cluster): Promise<readonly number[]> {
  const ledger = new Ledger();
  await using locator = new Locator(cluster.nodes.map(({ id }) => id));
  locator.start();
  const { account } = cluster;
  await using workload = new Workload({ locator, ledger, account, writers: 2, everyMs: 10 });
  await cluster.warmLogins();
  workload.start();
  const downtimes: number[] = [];
  while (downtimes.length < Number(options.failovers)) {
    await pause(3_000);
    const fault = (leader: ClusterNode) => leader.signalServer("SIGKILL");
    const { former, leader, outageMs } = await failOver({
      cluster,
      ledger,
      report,
      fault,
      what: "kill",
    });
    if (leader === null) throw new Error("No new primary was elected");
    downtimes.push(outageMs);
    await waitForRejoin(cluster, former, report);
    await cluster.waitHealthy();
  }
  return downtimes;
}
