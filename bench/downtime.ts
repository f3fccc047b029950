/**
 * Measures how write downtime after a killed mysqld grows with load. One cluster, whose servers have
 * MySQL's default applier settings, runs each case in turn:
 *
 * - `idle`: one writer. The other cases are shown as ratios to it.
 * - `loaded`: saturating writers.
 * - `budget`: the same with `[raft] downtime-budget`.
 * - `unsized`: as `loaded`, with the applier set back to MySQL's default of four workers.
 *
 *     deno run -A bench/downtime.ts [--runs 3] [--writers 8] [--seconds 8] [--budget 400]
 *       [--case NAME]... [--timeline]
 */
import { parseArgs } from "node:util";
import { type Cluster, loopbackCluster } from "../lab/cluster.ts";
import { cacheDirectory, findMysqld } from "../lab/checkout.ts";
import { failOver, waitForRejoin } from "../lab/failover.ts";
import { Ledger, median } from "../lab/ledger.ts";
import { withDefaultApplier } from "../lab/sandbox_options.ts";
import { readLogs } from "../lab/timeline.ts";
import { tableName } from "../lab/workload.ts";
import { describeResult, succeeded } from "../lib/process.ts";
import { pause } from "../lib/real_clock.ts";
import { conditions, print } from "./measure.ts";

const cases = ["idle", "loaded", "budget", "unsized"];
const idle = { writers: 1, seconds: 2 };
const deadlineMs = 60_000;
/** No run starts after this time, so that the benchmark ends within six minutes. */
const lastStartMs = 300_000;

interface Plan {
  readonly writers: number;
  readonly seconds: number;
  readonly budgetMs: number;
  readonly timeline: boolean;
}

interface Result {
  readonly downtimeMs: number;
  /** The part of it in which the new primary applied its backlog. */
  readonly applyMs: number;
  /** Writes per second in the second half of the load, when the throttle has settled. */
  readonly rate: number;
}

if (import.meta.main) await main(Deno.args);

async function main(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      runs: { type: "string", default: "3" },
      writers: { type: "string", default: "8" },
      seconds: { type: "string", default: "8" },
      budget: { type: "string", default: "400" },
      case: { type: "string", multiple: true, default: cases },
      timeline: { type: "boolean", default: false },
    },
  });
  const unknown = values.case.find((name) => !cases.includes(name));
  if (unknown !== undefined) throw new Error(`Unknown case "${unknown}": use ${cases.join(", ")}`);
  const [writers, seconds] = [Number(values.writers), Number(values.seconds)];
  const plan = { writers, seconds, budgetMs: Number(values.budget), timeline: values.timeline };
  await using cluster = loopbackCluster({
    mysqld: await findMysqld(),
    cacheDirectory,
    program: [new URL("../dist/xenon", import.meta.url).pathname],
    editServer: withDefaultApplier,
    report: print,
  });
  await cluster.start();
  await cluster.warmLogins();
  const ledger = new Ledger();
  const results = new Map(values.case.map((name) => [name, [] as Result[]]));
  for (let run = 1; run <= Number(values.runs); run++) {
    for (const [name, list] of results) {
      if (performance.now() > lastStartMs) break;
      await configure(cluster, name, plan);
      const result = await measure(cluster, ledger, name === "idle" ? { ...plan, ...idle } : plan);
      list.push(result);
      print(`run ${run}, ${name}: ${JSON.stringify(result)}`);
    }
  }
  await requireAllWrites(cluster, ledger);
  print(await conditions(await findMysqld(), `${writers} writers for ${seconds} s`));
  print(report(results, plan));
}

async function configure(cluster: Cluster, name: string, { budgetMs }: Plan): Promise<void> {
  const budget = `[raft]\ndowntime-budget = ${name === "budget" ? budgetMs : 0}\n`;
  await Promise.all(cluster.nodes.map(async (node) => {
    const text = Deno.readTextFileSync(node.configPath);
    const changed = text.replace(/\[raft]\n(downtime-budget.*\n)?/, budget);
    if (changed === text) return;
    Deno.writeTextFileSync(node.configPath, changed);
    const result = await node.xenon(["config", "reload"]);
    if (!succeeded(result)) throw new Error(describeResult(result));
  }));
  if (name === "unsized") await setWorkers(cluster, { from: 16, to: 4 });
  else await setWorkers(cluster, { from: 4, to: 16 }, "AND SET_USER IS NOT NULL");
  await cluster.waitHealthy();
}

/** Only the `unsized` case sets the variable by hand; the next case undoes that. */
async function setWorkers(
  cluster: Cluster,
  { from, to }: { readonly from: number; readonly to: number },
  condition = "",
): Promise<void> {
  const leader = await cluster.primary();
  for (const node of cluster.nodes) {
    await using root = await node.root();
    const query = (sql: string) => root.query(sql, { deadlineMs });
    const rows = await query(
      "SELECT 1 FROM performance_schema.variables_info WHERE VARIABLE_NAME = " +
        `'replica_parallel_workers' AND @@replica_parallel_workers = ${from} ${condition}`,
    );
    if (rows.length === 0) continue;
    await query(`SET GLOBAL replica_parallel_workers = ${to}`);
    if (node === leader) continue;
    await query("STOP REPLICA SQL_THREAD");
    await query("START REPLICA SQL_THREAD");
  }
}

async function measure(cluster: Cluster, ledger: Ledger, plan: Plan): Promise<Result> {
  const { writers, seconds } = plan;
  // With 0, a writer that knows no primary would never yield to the locator.
  const everyMs = writers === 1 ? 5 : 1;
  await using workload = cluster.startWorkload({ ledger, writers, everyMs });
  await pause(500 * seconds);
  const [before, fromAt] = [ledger.acknowledged.length, performance.now()];
  await pause(500 * seconds);
  const rate = (ledger.acknowledged.length - before) / (performance.now() - fromAt) * 1_000;
  const faultAt = Date.now();
  const { former, leader, outageMs } = await failOver({
    cluster,
    ledger,
    report: () => {},
    what: "kill -9 of mysqld",
    fault: (node) => node.signalServer("SIGKILL"),
  });
  await workload.stop();
  if (leader === null) throw new Error("No new primary was elected");
  const lines = readLogs([leader], faultAt);
  const timeOf = (step: RegExp) => lines.find(({ sentence }) => step.test(sentence))?.at ?? NaN;
  const applyMs = timeOf(/^stop the applier/) - timeOf(/received transactions? .*applied/) || 0;
  for (const { at, node, sentence } of plan.timeline ? readLogs(cluster.nodes, faultAt) : []) {
    if (at - faultAt <= outageMs) print(`${at - faultAt} ms, ${node}: ${sentence}`);
  }
  if (await waitForRejoin(cluster, former, () => {}) !== "following") {
    await former.resetDataDirectory();
  }
  return { downtimeMs: Math.round(outageMs), applyMs, rate: Math.round(rate) };
}

async function requireAllWrites(cluster: Cluster, { acknowledged }: Ledger): Promise<void> {
  const leader = await cluster.waitForPrimary();
  await using root = await leader.root();
  const rows = await root.query(`SELECT number FROM ${tableName}`, { deadlineMs });
  const present = new Set(rows.map(({ number }) => Number(number)));
  const lost = acknowledged.filter(({ integer }) => !present.has(integer));
  if (lost.length > 0) throw new Error(`${lost.length} acknowledged writes were lost`);
}

function report(results: ReadonlyMap<string, readonly Result[]>, plan: Plan): string {
  const all = (name: string, key: keyof Result) => (results.get(name) ?? []).map((one) => one[key]);
  const mid = (name: string, key: keyof Result) => Math.round(median(all(name, key)));
  const ratio = (name: string, base: string, key: keyof Result) =>
    (mid(name, key) / mid(base, key)).toFixed(2);
  const rows = [...results].map(([name, { length }]) => [
    name,
    length,
    `${mid(name, "downtimeMs")} (${Math.max(...all(name, "downtimeMs"))})`,
    ratio(name, "idle", "downtimeMs"),
    mid(name, "applyMs"),
    mid(name, "rate"),
    ratio(name, "loaded", "rate"),
  ]);
  return [
    `Budget: ${plan.budgetMs} ms. Targets: loaded 2.5 and budget 1.5 times idle.`,
    "| Case | Runs | Downtime, ms (max) | To idle | Applying, ms | Writes/s | To loaded |",
    "| --- | --- | --- | --- | --- | --- | --- |",
    ...rows.map((row) => `| ${row.join(" | ")} |`),
  ].join("\n");
}
