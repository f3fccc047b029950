/**
 * Compares a rebuild of several gigabytes with a manual CLONE of the same donor, in one run.
 * Writers measure the effect of each on the cluster.
 *
 *   deno run -A bench/rebuild.ts --gigabytes 2 --runs 2
 *
 * Both are timed from the first action until the new replica has everything that the primary had at
 * the start; manual_rebuild.ts has the manual steps. For the rebuild this includes stopping the old
 * server. Removing the old data directory counts only towards the total time.
 */
import { parseArgs } from "node:util";
import { withNameResolution } from "../lab/sandbox_options.ts";
import { loopbackCluster } from "../lab/cluster.ts";
import type { ClusterNode } from "../lab/cluster_node.ts";
import { cacheDirectory, findMysqld, program } from "../lab/checkout.ts";
import { Ledger } from "../lab/ledger.ts";
import { describeResult, type ProcessResult, succeeded } from "../lib/process.ts";
import {
  caughtUpAfter,
  copiedIn,
  CopyBench,
  fill,
  formatTimeline,
  type Timed,
  timeline,
} from "./copy_bench.ts";
import { executedOver } from "./manual_replica.ts";
import { rebuildManually } from "./manual_rebuild.ts";
import { conditions, print } from "./measure.ts";

const patienceMs = 300_000;
const statementMs = 600_000;

const { values } = parseArgs({
  args: Deno.args,
  options: {
    gigabytes: { type: "string", default: "2" },
    runs: { type: "string", default: "2" },
    method: { type: "string", default: "clone" },
  },
});

const cluster = loopbackCluster({
  mysqld: await findMysqld(),
  cacheDirectory,
  program,
  // The manual clone logs in as root.
  editServer: withNameResolution,
  report: print,
});
const ledger = new Ledger();
try {
  await cluster.start();
  await measureAll(Number(values.gigabytes), Number(values.runs));
} finally {
  await cluster.close();
}

async function measureAll(gigabytes: number, runs: number): Promise<void> {
  const leader = await need(
    await cluster.waitForPrimary({ deadlineMs: patienceMs }),
    "the cluster has no primary",
  );
  const [joiner, donor] = cluster.nodes.filter((node) => node !== leader);
  if (joiner === undefined || donor === undefined) throw new Error("Two replicas are required");
  print(`Filling ${gigabytes} GB`);
  await fillFrom(leader, gigabytes);
  await cluster.waitHealthy();
  await using _workload = cluster.startWorkload({ ledger, writers: 4 });
  const bench = new CopyBench({
    ledger,
    donorExecuted: () => executedOver(donor.root()),
    tell: print,
  });
  await bench.calm();
  for (let run = 0; run < runs; run++) {
    await stopped(joiner, async () => {
      await bench.measure(
        "by hand",
        () => rebuildManually({ directory: cluster.directory, donor, leader }),
      );
    });
    await bench.measure("rebuildme", () => rebuild(joiner, donor));
    await cluster.waitHealthy();
  }
  print(await conditions(await findMysqld(), `${gigabytes} GB, ${runs} runs`));
  bench.report().forEach(print);
}

async function fillFrom(leader: ClusterNode, gigabytes: number): Promise<void> {
  await using connection = await leader.root();
  await fill(connection, gigabytes);
}

/**
 * The manual recipient replaces the rebuilt node for this run, so that they do not share the disk.
 */
async function stopped(joiner: ClusterNode, work: () => Promise<void>): Promise<void> {
  await command(joiner, ["mysql", "shutdown"]);
  await work();
  await command(joiner, ["mysql", "start"]);
  await cluster.waitHealthy();
}

/** Times the whole command, up to "completed OK!", and its copy step. */
async function rebuild(joiner: ClusterNode, donor: ClusterNode): Promise<Timed> {
  const words = ["mysql", "rebuildme", `--from=${donor.id}`, `--method=${values.method}`];
  const result = await command(joiner, [...words, "--force"]);
  const lines = timeline(joiner.logPath);
  formatTimeline(lines).forEach(print);
  return { seconds: caughtUpAfter(lines), copySeconds: copiedIn(result.stdoutTail) };
}

async function command(node: ClusterNode, words: readonly string[]): Promise<ProcessResult> {
  const result = await node.xenon(words, { deadlineMs: statementMs });
  if (!succeeded(result)) throw new Error(describeResult(result));
  return result;
}

function need<T>(value: T | null, why: string): Promise<T> {
  return value === null ? Promise.reject(new Error(why)) : Promise.resolve(value);
}
