/**
 * Shows what the standard timing costs when the primary really fails. It compares this checkout with
 * an earlier commit on the fast timing. The clusters run one after the other, with one writer on
 * the virtual IP. Needs root.
 *
 *     deno run -A bench/timing.ts [--commit 0ab5bc68] [--exits 7] [--lost-hosts 3]
 */
import { parseArgs } from "node:util";
import { findMysqld } from "../lab/checkout.ts";
import type { NamespaceCluster } from "../lab/hosts/namespace_cluster.ts";
import { longestGap, median } from "../lab/ledger.ts";
import { startCluster, type StartOptions } from "../lab/start_cluster.ts";
import { buildCommit } from "./build_commit.ts";
import { conditions, medianAndMax, nextWrite, print, table } from "./measure.ts";

type Fault = "mysqld exit" | "Lost host";

const warmUpWrites = 100;

if (import.meta.main) await main(Deno.args);

async function main(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      commit: { type: "string", default: "0ab5bc68" },
      exits: { type: "string", default: "7" },
      "lost-hosts": { type: "string", default: "3" },
    },
  });
  using earlier = buildCommit(values.commit);
  const program = [new URL("../dist/xenon", import.meta.url).pathname];
  const faults = [
    ...Array<Fault>(Number(values.exits)).fill("mysqld exit"),
    ...Array<Fault>(Number(values["lost-hosts"])).fill("Lost host"),
  ];
  const standard = await measure(faults, { program, timing: "standard" });
  // A virtual IP needs a slightly longer timeout than the built-in one.
  const edit = (config: string) =>
    config.replace(/^election-timeout.*\n/m, "").replace("[raft]\n", "$&election-timeout = 1200\n");
  const fast = await measure(faults, { program: [earlier.path], timing: "fast", edit });
  const rows = [...standard].map(([fault, now]) => {
    const before = fast.get(fault) ?? [];
    const ratio = (median(now) / median(before)).toFixed(2);
    return [fault, now.length, medianAndMax(now), medianAndMax(before), ratio];
  });
  print(await conditions(await findMysqld(), "1 writer"));
  print(table(["Downtime, ms", "Runs", "Standard timing", `${earlier.name}, fast`, "Ratio"], rows));
}

async function measure(
  faults: readonly Fault[],
  options: StartOptions,
): Promise<ReadonlyMap<Fault, readonly number[]>> {
  await using cluster = await startCluster({ ...options, hosts: "namespace" });
  const results = new Map<Fault, readonly number[]>();
  for (const fault of faults) {
    const ms = await downtimeMs(cluster, fault);
    results.set(fault, [...results.get(fault) ?? [], ms]);
    print(`${options.timing}, ${fault}: ${ms} ms, load average ${Deno.loadavg()[0]?.toFixed(1)}`);
  }
  await cluster.assertNothingLost();
  return results;
}

/** Returns when the cluster is healthy again. */
async function downtimeMs(cluster: NamespaceCluster, fault: Fault): Promise<number> {
  const { ledger, vipEndpoint: endpoint } = cluster;
  const primary = await cluster.waitHealthy();
  await cluster.warmLogins();
  await cluster.startWorkload({ endpoint, writers: 1, everyMs: 10 }).waitForWrites(warmUpWrites);
  const fromAt = performance.now();
  await (fault === "Lost host" ? primary.losePower() : primary.signalServer("SIGKILL"));
  const untilAt = await nextWrite(ledger);
  await cluster.stopWorkloads();
  if (fault === "Lost host") await primary.returnPower();
  await cluster.waitHealthy();
  return Math.round(longestGap(ledger.acknowledged, { fromAt, untilAt }).ms);
}
