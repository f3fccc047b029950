/**
 * Reads in the first 5 s on a new primary, as a share of the old primary's, for xenon with and
 * without warming and for Group Replication. Also the cost of background warming. Needs root.
 *
 * Eight clients read 100 MB of one table, with 128 MB buffer pools and disks limited to 333 reads a
 * second. The replicas' pools start full of other rows. Before a crash, background warming has
 * finished. The table has an integer primary key and no secondary index, which is the best case.
 *
 * Options: [--only REGEXP] [--runs 1]
 *
 * `--only` selects rows such as "cloned on crash", "written off switchover", "dumped", "group" and
 * "steady".
 */
import { parseArgs } from "node:util";
import { findMysqld } from "../tests/lab/checkout.ts";
import type { Cluster } from "../sandbox/cluster.ts";
import { cacheRows } from "../tests/lab/profile/cached_rows.ts";
import { largeTable } from "../tests/lab/profile/data_sets.ts";
import { limitReads } from "../tests/lab/profile/slow_disk.ts";
import { catchUp, isWritable } from "../sandbox/safety.ts";
import { connectAsRoot, runStatements, type Sandbox } from "../sandbox/sandbox.ts";
import { waitFor } from "../sandbox/wait.ts";
import { probesName } from "../sandbox/workload.ts";
import { pause } from "../lib/real_clock.ts";
import { conditions, positiveInteger, print, table } from "./measure.ts";
import { deadlineMs, startGroup, startXenon, type System } from "./production/systems.ts";

const rows = 250_000;
const hotBytes = 100 * 2 ** 20;
const firstHotRow = 50_000;
const readsPerSecond = 333;
const clients = 8;
const windowMs = 5_000;
const events = ["switchover", "crash"] as const;

const { values } = parseArgs({
  args: Deno.args,
  options: { only: { type: "string", default: "" }, runs: { type: "string", default: "1" } },
});
const runs = positiveInteger("--runs", values.runs);
const selected = (name: string) => new RegExp(values.only).test(name);
const random = (count: number) => Math.floor(Math.random() * count);
const sql = (server: Sandbox, ...all: string[]) => runStatements(connectAsRoot(server), ...all);
const percent = (share: number) => `${Math.round(100 * share)}%`;

print(table(["Row", "First 5 s", "Old primary, reads/s", "Until the new primary, s"], []));
await measureXenon();
if (layoutsFor(["group"]).length > 0) {
  await using stack = new AsyncDisposableStack();
  await measureLayouts(await startGroup({ gigabytes: rows / 1e6 }, stack), ["group"]);
}
print(await conditions(await findMysqld(), `${readsPerSecond} disk reads/s`));

async function measureXenon(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const system = await startXenon({ gigabytes: rows / 1e6 }, stack);
  // A restarting server would take CPU time from the new primary.
  for (const node of system.cluster!.nodes) await node.xenonOk("mysql", "stopmonitor");
  if (selected("steady")) await measureSteady(system);
  await measureLayouts(system, ["off", "on"]);
}

/** Each layout builds on the previous one. */
function layoutsFor(modes: readonly string[]) {
  const layouts = Object.entries({ cloned: () => {}, written: splitPages, dumped: reloadReplicas });
  const last = layouts.findLastIndex(([name]) =>
    modes.some((mode) => events.some((event) => selected(`${name} ${mode} ${event}`)))
  );
  return layouts.slice(0, last + 1);
}

async function measureLayouts(system: System, modes: readonly string[]): Promise<void> {
  for (const [name, prepare] of layoutsFor(modes)) {
    await prepare(system);
    for (const mode of modes) await measureEvents(system, name, mode);
  }
}

async function measureEvents(system: System, layout: string, mode: string): Promise<void> {
  for (const event of events.filter((event) => selected(`${layout} ${mode} ${event}`))) {
    const results: string[][] = [];
    while (results.length < runs) {
      results.push(await measureEvent(system, event, mode === "on"));
      const first = system.cluster?.nodes.find(({ sandbox }) => sandbox === system.primary);
      if (event === "crash") await first?.xenonOk("mysql", "start");
      await system.heal();
      await first?.xenonOk("switchover", "--yes", "--no-warm", "--to", first.id);
      await system.heal();
    }
    const cells = [0, 1, 2].map((at) => results.map((result) => result[at]).join(", "));
    print(`| ${layout} ${mode} ${event} | ${cells.join(" | ")} |`);
  }
}

async function measureEvent(system: System, event: typeof events[number], warm: boolean) {
  const { cluster, all } = system;
  const { primary, hotRows } = await fillPools(system);
  // Background warming has had its time before a crash, so the disks are not limited yet.
  if (warm && event === "crash") await keepWarm(cluster!);
  await using limits = new AsyncDisposableStack();
  for (const server of all) limits.use(await limitReads(server, readsPerSecond));
  const before = await readRate(primary, hotRows);
  const startedAt = performance.now();
  const replacePrimary = () => {
    if (event === "crash") {
      return primary.server.identify().then((process) => Deno.kill(process!.pid, "SIGKILL"));
    }
    if (cluster === null || warm) return system.switchOver();
    return cluster.nodes[0]!.xenonOk("switchover", "--yes", "--no-warm");
  };
  const acting = replacePrimary();
  const next = await writable(all.filter((server) => server !== primary));
  const seconds = (performance.now() - startedAt) / 1_000;
  const after = await readRate(next, hotRows);
  await acting;
  if (warm && event === "crash") await configure(cluster!, "0");
  return [percent(after / before), before.toFixed(0), seconds.toFixed(1)];
}

/** Alternates, because the machine's speed varies. Each period with warming has one round. */
async function measureSteady(system: System): Promise<void> {
  const { primary, hotRows } = await fillPools(system);
  await keepWarm(system.cluster!);
  const rates = { "0": [] as number[], "8s": [] as number[] };
  for (let run = 0; run < 2 * runs; run++) {
    for (const interval of ["0", "8s", "8s", "0"] as const) {
      await configure(system.cluster!, interval);
      rates[interval].push(Math.round(await readRate(primary, hotRows, 2 * windowMs)));
    }
  }
  const [off, on] = Object.values(rates).map((list) => list.reduce((a, b) => a + b));
  print(`| steady | ${percent(on! / off!)} | off ${rates["0"]}; on ${rates["8s"]} | |`);
}

/** Fills every pool with rows that the clients do not read, then the primary's with the others. */
async function fillPools({ all }: System) {
  const primary = await writable(all);
  const { size } = Deno.statSync(`${primary.dataDirectory}/${largeTable.replace(".", "/")}.ibd`);
  const hotRows = Math.floor(rows * hotBytes / size);
  const hot = `BETWEEN ${firstHotRow} AND ${firstHotRow + hotRows}`;
  await Promise.all(all.map((server) => cacheRows(server, `id NOT ${hot}`)));
  await cacheRows(primary, `id ${hot}`);
  await readRate(primary, hotRows, 1_000);
  return { primary, hotRows };
}

async function configure({ nodes }: Cluster, interval: string): Promise<void> {
  const args = ["config", "set", "mysql.warm-interval", interval, "--yes"];
  await Promise.all(nodes.map((node) => node.xenonOk(...args)));
}

/** Waits for a background round on each replica, and continues with the default interval. */
async function keepWarm(cluster: Cluster): Promise<void> {
  await configure(cluster, "1s");
  for (const node of (await cluster.roles()).replicas) {
    await node.waitForStatus(({ mysqld: { bufferPool: pool } }) =>
      pool && pool.missingBytes < pool.listedBytes / 10
    );
    await node.call("warm.start");
  }
  await configure(cluster, "5m");
}

function writable(servers: readonly Sandbox[]): Promise<Sandbox> {
  const find = async () => servers[(await Promise.all(servers.map(isWritable))).indexOf(true)];
  return waitFor(() => find().then((one) => one ?? null, () => null), "there is no primary");
}

/** Random reads by primary key, beside about ten writes a second. */
async function readRate(server: Sandbox, hotRows: number, ms = windowMs): Promise<number> {
  const endsAt = performance.now() + ms;
  let reads = 0;
  await Promise.all(Array.from({ length: clients + 1 }, async (_, client) => {
    await using connection = await connectAsRoot(server);
    while (performance.now() < endsAt) {
      const statement = client === 0
        ? `INSERT INTO ${probesName} VALUES ()`
        : `SELECT LENGTH(body) FROM ${largeTable} WHERE id = ${firstHotRow + random(hotRows)}`;
      await connection.query(statement, { deadlineMs });
      if (client === 0) await pause(100);
      else reads++;
    }
  }));
  return 1_000 * reads / ms;
}

/** Concurrent updates, of which 5% roll back, split about half of the pages. */
async function splitPages({ all }: System): Promise<void> {
  const primary = await writable(all);
  await sql(primary, `ALTER TABLE ${largeTable} MODIFY body VARBINARY(3000)`);
  await Promise.all(Array.from({ length: clients }, (_, client) => {
    const ids = () => Array.from({ length: 10 }, () => random(rows / clients) * clients + client);
    const transactions = Array.from({ length: 150 }, (_, at) => [
      "BEGIN",
      `UPDATE ${largeTable} SET body = REPEAT('x', 3000) WHERE id IN (${ids()})`,
      at % 20 === 0 ? "ROLLBACK" : "COMMIT",
    ]);
    return sql(primary, ...transactions.flat());
  }));
  await catchUp(primary, all, 600);
}

/** Inserts the rows into a new table in key order, as the import of a dump does. */
async function reloadReplicas({ cluster, all }: System): Promise<void> {
  const primary = await writable(all);
  for (const server of all.filter((server) => server !== primary)) {
    const node = cluster?.nodes.find(({ sandbox }) => sandbox === server);
    await node?.stopAgent("SIGKILL");
    await sql(
      server,
      "SET sql_log_bin = 0, GLOBAL super_read_only = OFF",
      `ALTER TABLE ${largeTable} FORCE, ALGORITHM = COPY`,
      "SET GLOBAL super_read_only = ON",
    );
    await node?.startAgent();
    await cluster?.waitHealthy();
  }
}
