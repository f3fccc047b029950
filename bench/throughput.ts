/**
 * Compares xenon with Group Replication without any fault: the throughput of sysbench's
 * oltp_write_only, and how long one large transaction stalls other commits. Both clusters run
 * throughout and take turns, so that a change in the machine's load affects both. Each server has
 * 512 MB of buffer pool and of redo log.
 *
 * Options: [--runs 3] [--seconds 10] [--threads 16] [--megabytes 100]
 *          [--mysqld-option sync_relay_log=1]... [--commit COMMIT] [--frozen]
 *
 * `--megabytes 0` measures only the throughput. `--commit` runs that commit in place of the group, and
 * `--frozen` a cluster whose agents are stopped by SIGSTOP, which shows what the agents cost.
 */
import { parseArgs } from "node:util";
import { FixedLocator } from "../sandbox/locator.ts";
import { loopbackCluster } from "../sandbox/cluster.ts";
import { cacheDirectory, findMysqld, program } from "../tests/lab/checkout.ts";
import { programOfCommit } from "../tests/lab/commits.ts";
import { Ledger, longestGap, median } from "../sandbox/ledger.ts";
import { connectAsRoot } from "../sandbox/sandbox.ts";
import { requireTls } from "../tests/lab/tls.ts";
import { Workload } from "../sandbox/workload.ts";
import { GroupLab } from "./group_replication.ts";
import { conditions, medianAndMax, nextWrite, print, table } from "./measure.ts";
import {
  deadlineMs,
  memoryLines,
  prepare,
  replicated,
  type Server,
  type System,
  writeRate,
  xenonSystem,
} from "./write_load.ts";

const frozenName = "Frozen agents";

if (import.meta.main) await main(Deno.args);

async function main(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      runs: { type: "string", default: "3" },
      seconds: { type: "string", default: "10" },
      threads: { type: "string", default: "16" },
      megabytes: { type: "string", default: "100" },
      commit: { type: "string" },
      frozen: { type: "boolean", default: false },
      "mysqld-option": { type: "string", multiple: true, default: [] },
    },
  });
  const mysqld = await findMysqld();
  const servers = { mysqld, cacheDirectory, serverLines: memoryLines };
  await using stack = new AsyncDisposableStack();
  const startXenon = async (program: readonly string[], name = "xenon") => {
    const serverLines = [...memoryLines, ...values["mysqld-option"]];
    const options = { ...servers, serverLines, program, prepare: requireTls(), report: print };
    const cluster = stack.use(loopbackCluster(options));
    await cluster.start();
    const system = { ...await xenonSystem(cluster), name };
    if (name === frozenName) { for (const node of cluster.nodes) node.signalAgent("SIGSTOP"); }
    return system;
  };
  const startBaseline = async () => {
    if (values.frozen) return await startXenon(program, frozenName);
    if (values.commit) return await startXenon(await programOfCommit(values.commit), values.commit);
    return await groupSystem(stack.use(await GroupLab.open(servers)));
  };
  const baseline = await startBaseline();
  const systems = [await startXenon(program), baseline];
  for (const system of systems) await prepare(system);
  const runs = Number(values.runs);
  const ledger = new Ledger();
  const load = { threads: Number(values.threads), seconds: Number(values.seconds) };
  const rates = await compare(systems, runs, (system) => writeRate(system, load));
  const rows = [[`sysbench, ${values.threads} threads, transactions/s`, ...rates]];
  const megabytes = Number(values.megabytes);
  if (megabytes > 0) {
    const stalls = await compare(systems, runs, (system) => stallMs(system, ledger, megabytes));
    rows.push([`Stall for a transaction of ${megabytes} MB, ms`, ...stalls]);
  }
  print(await conditions(mysqld, `${runs} runs`));
  print(table(["Median (maximum)", ...systems.map(({ name }) => name), "Ratio"], rows));
}

async function groupSystem(group: GroupLab): Promise<System> {
  const serverOf = (member: GroupLab["members"][number]): Server => ({
    mysql: `127.0.0.1:${member.port}`,
    root: (ms) => connectAsRoot(member, ms),
  });
  const primary = serverOf(await group.primary());
  const servers = group.members.map(serverOf);
  return { name: "Group Replication", primary, servers, account: group.account };
}

/** Returns the table cells: the result of each system, and the ratio of the medians. */
async function compare(
  systems: readonly System[],
  runs: number,
  measure: (system: System) => Promise<number>,
): Promise<readonly string[]> {
  const results = new Map(systems.map((system) => [system, [] as number[]]));
  for (let turn = 1; turn <= runs; turn++) {
    for (const [system, list] of results) {
      const result = await measure(system);
      const endedAt = performance.now();
      await replicated(system);
      list.push(result);
      const lagMs = Math.round(performance.now() - endedAt);
      print(
        `run ${turn}, ${system.name}: ${Math.round(result)}; replicas caught up in ${lagMs} ms`,
      );
    }
  }
  const [ours = [], theirs = []] = results.values();
  return [medianAndMax(ours), medianAndMax(theirs), (median(ours) / median(theirs)).toFixed(2)];
}

/** The longest interval between two small commits, until every replica has applied the large one. */
async function stallMs(system: System, ledger: Ledger, megabytes: number): Promise<number> {
  const { primary, account } = system;
  await using root = await primary.root(deadlineMs);
  await using workload = new Workload({
    locator: new FixedLocator(primary.mysql),
    account,
    ledger,
    writers: 1,
    everyMs: 50,
    patient: true,
  });
  workload.start();
  const fromAt = await nextWrite(ledger);
  await root.query(
    "INSERT INTO sbtest.large (body) SELECT RANDOM_BYTES(1000) FROM sbtest.sbtest1 a " +
      `JOIN sbtest.sbtest2 b WHERE a.id <= 1000 AND b.id <= ${megabytes}`,
    { deadlineMs },
  );
  await replicated(system);
  return longestGap(ledger.acknowledged, { fromAt, untilAt: await nextWrite(ledger) }).ms;
}
