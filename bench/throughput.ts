/**
 * Compares xenon with Group Replication without any fault: the throughput of sysbench's
 * oltp_write_only, and how long one large transaction stalls other commits. Both clusters run
 * throughout and take turns, so that a change in the machine's load affects both.
 *
 * Options: [--runs 3] [--seconds 10] [--threads 16] [--megabytes 100]
 *          [--mysqld-option sync_relay_log=1]...
 *
 * `--megabytes 0` measures only the throughput.
 */
import { parseArgs } from "node:util";
import { FixedLocator } from "../lab/locator.ts";
import { type Cluster, loopbackCluster } from "../lab/cluster.ts";
import { cacheDirectory, findMysqld } from "../tests/lab/checkout.ts";
import { Ledger, longestGap, median } from "../lab/ledger.ts";
import { connectAsRoot } from "../lab/sandbox.ts";
import { requireTls } from "../tests/lab/tls.ts";
import { type Account, Workload } from "../lab/workload.ts";
import { describeResult, run, succeeded } from "../lib/process.ts";
import type { Connection } from "../mysql/client/client.ts";
import { GroupLab } from "./group_replication.ts";
import { conditions, medianAndMax, nextWrite, print, table } from "./measure.ts";

const deadlineMs = 180_000;
/** The sandbox's small defaults would make this a benchmark of page flushing. */
const memoryLines = ["innodb_buffer_pool_size=512M", "innodb_redo_log_capacity=512M"];

interface Server {
  /** `host:port` */
  readonly mysql: string;
  root(deadlineMs: number): Promise<Connection>;
}

interface System {
  readonly name: string;
  readonly primary: Server;
  readonly servers: readonly Server[];
  readonly account: Account;
}

if (import.meta.main) await main(Deno.args);

async function main(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      runs: { type: "string", default: "3" },
      seconds: { type: "string", default: "10" },
      threads: { type: "string", default: "16" },
      megabytes: { type: "string", default: "100" },
      "mysqld-option": { type: "string", multiple: true, default: [] },
    },
  });
  const mysqld = await findMysqld();
  const servers = { mysqld, cacheDirectory, serverLines: memoryLines };
  await using group = await GroupLab.open(servers);
  await using cluster = loopbackCluster({
    ...servers,
    serverLines: [...memoryLines, ...values["mysqld-option"]],
    program: [new URL("../dist/xenon", import.meta.url).pathname],
    prepare: requireTls(),
    report: print,
  });
  await cluster.start();
  const systems = [await xenonSystem(cluster), await groupSystem(group)];
  for (const system of systems) await prepare(system);
  const runs = Number(values.runs);
  const ledger = new Ledger();
  const rates = await compare(systems, runs, async (system) => {
    const load = [`--threads=${values.threads}`, `--time=${values.seconds}`, "run"];
    return Number(/transactions:.*\(([\d.]+) per sec/.exec(await sysbench(system, load))?.[1]);
  });
  const rows = [[`sysbench, ${values.threads} threads, transactions/s`, ...rates]];
  const megabytes = Number(values.megabytes);
  if (megabytes > 0) {
    const stalls = await compare(systems, runs, (system) => stallMs(system, ledger, megabytes));
    rows.push([`Stall for a transaction of ${megabytes} MB, ms`, ...stalls]);
  }
  print(await conditions(mysqld, `${runs} runs`));
  print(table(["Median (maximum)", ...systems.map(({ name }) => name), "Ratio"], rows));
}

async function xenonSystem(cluster: Cluster): Promise<System> {
  const primary = await cluster.waitForPrimary({ deadlineMs });
  return { name: "xenon", primary, servers: cluster.nodes, account: cluster.account };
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

async function prepare(system: System): Promise<void> {
  await using root = await system.primary.root(deadlineMs);
  const statements = [
    "CREATE DATABASE sbtest",
    "CREATE TABLE sbtest.large (id INT AUTO_INCREMENT PRIMARY KEY, body VARBINARY(1000))",
    `GRANT ALL ON sbtest.* TO ${system.account.user}`,
  ];
  for (const sql of statements) await root.query(sql, { deadlineMs });
  await sysbench(system, ["prepare"]);
  await replicated(system);
}

async function sysbench({ primary, account }: System, args: readonly string[]): Promise<string> {
  const [host, port] = primary.mysql.split(":");
  const login = [`--mysql-host=${host}`, `--mysql-port=${port}`, `--mysql-user=${account.user}`];
  const result = await run(["sysbench", "oltp_write_only", "--tables=4", ...login, ...args], {
    deadlineMs,
    env: { MYSQL_PWD: account.password },
  });
  if (!succeeded(result)) throw new Error(`${describeResult(result)}\n${result.stdoutTail}`);
  return result.stdoutTail;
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

async function replicated({ primary, servers }: System): Promise<void> {
  await using source = await primary.root(deadlineMs);
  const [row] = await source.query("SELECT @@GLOBAL.gtid_executed AS executed", { deadlineMs });
  for (const server of servers) {
    await using root = await server.root(deadlineMs);
    const values = [String(row?.["executed"])];
    await root.query("SELECT WAIT_FOR_EXECUTED_GTID_SET(?)", { deadlineMs, values });
  }
}
