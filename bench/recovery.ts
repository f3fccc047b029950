/**
 * Measures point-in-time recovery against doing the same by hand, as ratios within one run.
 *
 *     deno run -A bench/recovery.ts [--parts replay,transfer,rate] [--transactions 200000]
 *       [--gigabytes 1,10] [--seconds 20] [--runs 3]
 */
import { parseArgs } from "node:util";
import { loopbackCluster } from "../lab/cluster.ts";
import { waitFor } from "../lab/wait.ts";
import { compareReplay } from "./recovery_replay.ts";
import { compareTransfer } from "./recovery_transfer.ts";
import { withRepository } from "../cmd/demo/recovery_act.ts";
import { cacheDirectory, findMysqld, program } from "../lab/checkout.ts";
import { Ledger, median } from "../lab/ledger.ts";
import { pause } from "../lib/real_clock.ts";
import { conditions, print } from "./measure.ts";

const { values: options } = parseArgs({
  args: Deno.args,
  options: {
    parts: { type: "string", default: "replay,transfer,rate" },
    transactions: { type: "string", default: "200000" },
    gigabytes: { type: "string", default: "1,10" },
    seconds: { type: "string", default: "20" },
    runs: { type: "string", default: "3" },
  },
});
const parts = options.parts.split(",");
const runs = Number(options.runs);
const patienceMs = 180_000;

if (parts.includes("replay")) {
  const server = {
    mysqld: await findMysqld(),
    cacheDirectory,
  };
  const pairs = await compareReplay(server, Number(options.transactions), runs);
  report(
    `replay of ${options.transactions} transactions, against mysqlbinlog | mysql (target 2.5)`,
    pairs,
  );
}
for (const gigabytes of parts.includes("transfer") ? options.gigabytes.split(",") : []) {
  const { upload, download, peakMegabytes } = await compareTransfer(Number(gigabytes), runs);
  report(`upload of ${gigabytes} GB, against tar | zstd | age (target 0.8)`, upload);
  report(`download of ${gigabytes} GB, against age | zstd | tar (target 0.8)`, download);
  print(
    `peak memory at ${gigabytes} GB: upload ${peakMegabytes.upload} MB, download ${peakMegabytes.download} MB`,
  );
}
if (parts.includes("rate")) await compareRate();
print(await conditions(await findMysqld(), `${runs} runs`));

/** Each pair holds the seconds of xenon and of the alternative. */
function report(what: string, pairs: readonly (readonly [number, number])[]): void {
  const ratio = median(pairs.map(([own, other]) => other / own));
  const all = pairs.map((pair) => pair.map((seconds) => `${seconds.toFixed(1)} s`).join(" / "));
  print(`${what}: ${ratio.toFixed(2)}x (${all.join(", ")})`);
}

/** Alternates between archiving and not archiving on one cluster. */
async function compareRate(): Promise<void> {
  await using cluster = loopbackCluster({
    mysqld: await findMysqld(),
    cacheDirectory,
    program,
  });
  await cluster.start();
  await cluster.warmLogins();
  const primary = await cluster.waitForPrimary({ deadlineMs: patienceMs });
  const plain = cluster.nodes.map(({ configPath }) => Deno.readTextFileSync(configPath));
  const ledger = new Ledger();
  const rateWith = async (archiving: boolean): Promise<number> => {
    for (const [index, node] of cluster.nodes.entries()) {
      const text = archiving
        ? withRepository(plain[index]!, `${cluster.directory}/repository`, 5_000)
        : plain[index]!;
      Deno.writeTextFileSync(node.configPath, text);
      node.signalAgent("SIGHUP");
    }
    // The first backup, and the transactions of the run without archiving, are not part of the measurement.
    await waitFor(
      async () => {
        const { repository } = await primary.status() ?? {};
        return (archiving ? repository?.lastBackupAt && repository.lagSeconds === 0 : !repository);
      },
      "the archive has not settled",
      patienceMs,
    );
    await cluster.waitApplied(patienceMs);
    await pause(6_000);
    const before = ledger.acknowledged.length;
    await using _workload = cluster.startWorkload({
      endpoint: primary.mysql,
      ledger,
      writers: 8,
      everyMs: 0,
    });
    await pause(1_000 * Number(options.seconds));
    return (ledger.acknowledged.length - before) / Number(options.seconds);
  };
  const pairs: (readonly [number, number])[] = [];
  for (let run = 0; run < runs; run++) {
    const [first, second] = [await rateWith(run % 2 === 0), await rateWith(run % 2 === 1)];
    pairs.push(run % 2 === 0 ? [first, second] : [second, first]);
  }
  const ratio = median(pairs.map(([archiving, without]) => archiving / without));
  const all = pairs.map((pair) => pair.map(Math.round).join(" / ")).join(", ");
  print(
    `write rate with archiving, against without (target 0.95): ${
      ratio.toFixed(2)
    }x (${all} per second)`,
  );
}
