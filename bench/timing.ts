/**
 * Shows what the standard timing costs when the primary really fails. It compares this checkout with
 * an earlier commit on the fast timing. The two clusters take turns, each with one writer on a
 * virtual IP. Needs root.
 *
 *     deno run -A bench/timing.ts [--commit 0ab5bc68] [--exits 7] [--lost-hosts 3]
 */
import { parseArgs } from "node:util";
import { findMysqld } from "../lab/checkout.ts";
import type { NamespaceCluster } from "../lab/hosts/namespace_cluster.ts";
import { longestGap, median } from "../lab/ledger.ts";
import { startCluster } from "../lab/start_cluster.ts";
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
  await using standard = await startCluster({ hosts: "namespace", program });
  await using fast = await startCluster({
    hosts: "namespace",
    program: [earlier.path],
    timing: "fast",
  });
  const compare = async (fault: Fault, runs: number) => {
    const [now, before]: [number[], number[]] = [[], []];
    for (let run = 1; run <= runs; run++) {
      now.push(await downtimeMs(standard, fault));
      before.push(await downtimeMs(fast, fault));
      print(`${fault}, run ${run}: ${now.at(-1)} ms, and ${before.at(-1)} ms at ${earlier.name}`);
    }
    const ratio = (median(now) / median(before)).toFixed(2);
    return [fault, runs, medianAndMax(now), medianAndMax(before), ratio];
  };
  const rows = [
    await compare("mysqld exit", Number(values.exits)),
    await compare("Lost host", Number(values["lost-hosts"])),
  ];
  print(await conditions(await findMysqld(), "1 writer"));
  print(table(["Downtime, ms", "Runs", "Standard timing", `${earlier.name}, fast`, "Ratio"], rows));
  for (const cluster of [standard, fast]) await cluster.assertNothingLost();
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
