/**
 * Measures what agents cost in a healthy cluster with TLS, a virtual IP and a repository: their CPU
 * use, wake-ups and memory while it is idle, including their child processes, and the throughput of
 * sysbench's oltp_write_only with running and with frozen agents. Needs root and sysbench.
 *
 * Options: [--commit 4c9b4e83] [--program dist/xenon] [--voters 3] [--settle 20] [--seconds 30]
 *          [--write-seconds 15]
 *
 * `--commit` then measures an earlier commit in the same way. `--voters` takes a list, such as 3,9.
 * `--write-seconds 0` measures only the idle cluster.
 */
import { parseArgs } from "node:util";
import * as v from "valibot";
import { backupStatusSchema } from "../agent/schemas/backup.ts";
import type { Cluster } from "../sandbox/cluster.ts";
import type { ClusterNode } from "../sandbox/cluster_node.ts";
import { median } from "../sandbox/ledger.ts";
import { pause } from "../lib/real_clock.ts";
import { findMysqld, fromExecutable } from "../tests/lab/checkout.ts";
import { programOfCommit } from "../tests/lab/commits.ts";
import { startCluster } from "../tests/lab/start_cluster.ts";
import { requireTls } from "../tests/lab/tls.ts";
import { unencrypted } from "../tests/lab/unencrypted.ts";
import { conditions, positiveInteger, print, table } from "./measure.ts";
import { type Meter, readTreeMeter, type Use, useOf } from "./process_use.ts";
import { memoryLines, prepare, replicated, writeRate, xenonSystem } from "./write_load.ts";

const root = new URL("../", import.meta.url).pathname;
const sampleMs = 1_000;
const threads = 16;
const warmUpSeconds = 3;

interface Durations {
  /** Time for one-off work after the first backup, such as login checks, to finish. */
  readonly settleSeconds: number;
  readonly idleSeconds: number;
  readonly writeSeconds: number;
}

/** The cells of one column, by the label of their row. */
type Figures = Readonly<Record<string, string>>;

if (import.meta.main) await main(Deno.args);

async function main(words: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...words],
    options: {
      program: { type: "string", default: `${root}dist/xenon` },
      commit: { type: "string" },
      voters: { type: "string", default: "3" },
      settle: { type: "string", default: "20" },
      seconds: { type: "string", default: "30" },
      "write-seconds": { type: "string", default: "15" },
    },
  });
  const durations = {
    settleSeconds: Number(values.settle),
    idleSeconds: positiveInteger("--seconds", values.seconds),
    writeSeconds: Number(values["write-seconds"]),
  };
  const current = fromExecutable(Deno.realPathSync(values.program), `${root}.cache`);
  const programs = new Map([["This build", current]]);
  if (values.commit !== undefined) {
    programs.set(values.commit, await programOfCommit(values.commit));
  }
  for (const voters of values.voters.split(",")) {
    const columns: Figures[] = [];
    for (const [name, program] of programs) {
      print(`${name}: starting ${voters} voters`);
      columns.push(await measure(program, positiveInteger("--voters", voters), durations));
    }
    const labels = Object.keys(columns[0] ?? {});
    const rows = labels.map((label) => [label, ...columns.map((column) => column[label] ?? "")]);
    print(table([`${voters} voters`, ...programs.keys()], rows));
  }
  const parameters = `${durations.idleSeconds} s idle, ${durations.writeSeconds} s of writes`;
  print(await conditions(await findMysqld(), parameters));
}

async function measure(
  program: readonly string[],
  size: number,
  durations: Durations,
): Promise<Figures> {
  await using cluster = await startCluster({
    hosts: "namespace",
    program,
    size,
    serverLines: memoryLines,
    prepare: requireTls("prefer"),
    edit: withRepository,
  });
  const leader = await cluster.waitForPrimary();
  await cluster.waitFor(() => hasBackup(leader), "the first backup has not ended");
  await pause(1_000 * durations.settleSeconds);
  const idle = await measureIdle(cluster, leader, durations.idleSeconds);
  if (durations.writeSeconds === 0) return idle;
  return { ...idle, ...await measureWrites(cluster, durations.writeSeconds) };
}

function withRepository(config: string, { setup }: ClusterNode): string {
  const directory = `${setup.directory}/repository`;
  Deno.mkdirSync(directory, { recursive: true });
  unencrypted(directory);
  return `${config}[repository]\nurl = "${directory}"\nschedule = ""\ndrill-schedule = ""\n`;
}

async function hasBackup(leader: ClusterNode): Promise<boolean> {
  const { repository } = v.parse(backupStatusSchema, await leader.call("backup.status"));
  return repository?.overview?.backups.length === 1 && repository.running === null;
}

async function measureIdle(
  cluster: Cluster,
  leader: ClusterNode,
  seconds: number,
): Promise<Figures> {
  const nodes = [leader, ...cluster.nodes.filter((node) => node !== leader)];
  const meters = new Map(nodes.map((node) => [node, [meterOf(node)]]));
  for (let second = 0; second < seconds; second++) {
    await pause(sampleMs);
    for (const [node, seen] of meters) seen.push(meterOf(node));
  }
  if (await cluster.waitForPrimary() !== leader) {
    throw new Error("The leader has changed: repeat the benchmark on an idle machine");
  }
  const uses = [...meters.values()].map(useOf);
  return {
    ...describeRole("Idle leader", uses.slice(0, 1)),
    ...describeRole("Idle follower", uses.slice(1)),
    "All idle agents, % of a core": totalPercent(uses),
  };
}

/** Leaves the agents frozen. sysbench uses the primary's own address, because the virtual IP expires. */
async function measureWrites(cluster: Cluster, seconds: number): Promise<Figures> {
  const system = await xenonSystem(cluster);
  await prepare(system);
  await writeRate(system, { threads, seconds: warmUpSeconds });
  await replicated(system);
  const before = new Map(cluster.nodes.map((node) => [node, meterOf(node)]));
  const running = await writeRate(system, { threads, seconds });
  const uses = [...before].map(([node, meter]) => useOf([meter, meterOf(node)]));
  await replicated(system);
  for (const node of cluster.nodes) node.signalAgent("SIGSTOP");
  const frozen = await writeRate(system, { threads, seconds });
  return {
    "All agents under writes, % of a core": totalPercent(uses),
    "Transactions/s": running.toFixed(0),
    "Transactions/s with frozen agents": frozen.toFixed(0),
  };
}

function meterOf({ agentPid, name }: ClusterNode): Meter {
  if (agentPid === null) throw new Error(`The agent of ${name} is not running`);
  return readTreeMeter(agentPid);
}

/** Reports the median of several agents. */
function describeRole(role: string, uses: readonly Use[]): Figures {
  const middle = (part: keyof Use) => median(uses.map((use) => use[part]));
  return {
    [`${role}, % of a core`]: middle("processorPercent").toFixed(1),
    [`${role}, wake-ups/s`]: middle("wakeUpsPerSecond").toFixed(0),
    [`${role}, MB`]: middle("residentMb").toFixed(0),
  };
}

function totalPercent(uses: readonly Use[]): string {
  return uses.reduce((sum, use) => sum + use.processorPercent, 0).toFixed(1);
}
