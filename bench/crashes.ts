/**
 * Kills the primary's mysqld at a fixed interval under saturating writers, so that the server that
 * has just rejoined may still lag at the next crash. Each downtime is compared with the prediction
 * in the primary's status, and the longest with the crashes in which no replica lagged.
 *
 * Options: [--crashes 20] [--seconds 15] [--writers 8] [--budget 0]
 *          [--timeline] [--mysqld-option replica_parallel_workers=64]...
 */
import { parseArgs } from "node:util";
import { type Cluster, loopbackCluster } from "../sandbox/cluster.ts";
import { waitFor } from "../sandbox/wait.ts";
import { cacheDirectory, findMysqld } from "../tests/lab/checkout.ts";
import { failOver } from "../sandbox/failover.ts";
import { median } from "../sandbox/ledger.ts";
import { pause } from "../lib/real_clock.ts";
import { conditions, medianAndMax, print, table } from "./measure.ts";

const warmUpMs = 3_000;
/** A crash counts as one without lag if no more downtime than this was predicted. */
const unlaggedMs = 500;

interface Crash {
  readonly predictedMs: number;
  readonly downtimeMs: number;
}

if (import.meta.main) await main(Deno.args);

async function main(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      crashes: { type: "string", default: "20" },
      seconds: { type: "string", default: "15" },
      writers: { type: "string", default: "8" },
      budget: { type: "string", default: "0" },
      timeline: { type: "boolean", default: false },
      "mysqld-option": { type: "string", multiple: true, default: [] },
    },
  });
  const mysqld = await findMysqld();
  await using cluster = loopbackCluster({
    mysqld,
    cacheDirectory,
    serverLines: values["mysqld-option"],
    program: [new URL("../dist/xenon", import.meta.url).pathname],
    edit: (config) => config.replace("[raft]\n", `$&downtime-budget = ${values.budget}\n`),
    report: print,
  });
  await cluster.start();
  await cluster.warmLogins();
  const { ledger } = cluster;
  const writers = Number(values.writers);
  await using workload = cluster.startWorkload({ writers });
  const startedAt = performance.now();
  const crashes: Crash[] = [];
  let nextAt = startedAt + warmUpMs;
  while (crashes.length < Number(values.crashes)) {
    await pause(Math.max(0, nextAt - performance.now()));
    const predictedMs = await prediction(cluster);
    nextAt = performance.now() + 1_000 * Number(values.seconds);
    const { outageMs } = await failOver({
      cluster,
      ledger,
      report: values.timeline ? print : () => {},
      what: "kill -9 of mysqld",
      fault: (node) => node.signalServer("SIGKILL"),
    });
    crashes.push({ predictedMs, downtimeMs: Math.round(outageMs) });
    print(`crash ${crashes.length}: ${JSON.stringify(crashes.at(-1))}`);
  }
  await workload.stop();
  const rate = Math.round(1_000 * ledger.acknowledged.length / (performance.now() - startedAt));
  print(await conditions(mysqld, `${writers} writers, ${rate} writes/s, budget ${values.budget}`));
  print(report(crashes));
  await cluster.waitHealthy();
  await cluster.assertNothingLost();
}

/** Waits until the last server has rejoined, because no failover is possible before. */
async function prediction(cluster: Cluster): Promise<number> {
  await cluster.waitHealthy();
  return await waitFor(async () => {
    const status = await (await cluster.primary())?.status();
    return status?.away?.crashMs ?? null;
  }, "The primary predicts no downtime");
}

function report(crashes: readonly Crash[]): string {
  const downtimes = (list: readonly Crash[]) => list.map(({ downtimeMs }) => downtimeMs);
  const unlagged = crashes.filter(({ predictedMs }) => predictedMs <= unlaggedMs);
  const row = (name: string, list: readonly Crash[]) => [
    name,
    list.length,
    medianAndMax(downtimes(list)),
    (Math.max(...downtimes(list)) / median(downtimes(unlagged))).toFixed(1),
    medianAndMax(list.map(({ downtimeMs, predictedMs }) => downtimeMs - predictedMs)),
  ];
  return table(
    ["Crashes", "Count", "Downtime, ms", "Longest to median without lag", "Above prediction, ms"],
    [...unlagged.length > 0 ? [row("Without lag", unlagged)] : [], row("All", crashes)],
  );
}
