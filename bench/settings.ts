/**
 * Compares replica settings under load: write throughput, and the replication lag when the writers
 * stop, which a failover would have to wait for. Three semi-sync servers share one disk; no agent
 * runs.
 *
 *     deno run -A bench/settings.ts [--writers 8] [--seconds 20] [--runs 3] [--case NAME]...
 */
import { parseArgs } from "node:util";
import { findMysqld, templateDirectory } from "../cmd/demo/find_mysqld.ts";
import { median } from "../lab/ledger.ts";
import { createEnvironment } from "../cmd/real/environment.ts";
import type { Connection } from "../mysql/client/client.ts";
import { count, type GtidSet, parse, subtract, union } from "../mysql/gtid.ts";
import {
  connectAsRoot,
  createSandbox,
  findFreePorts,
  openForWrites,
  removeSandbox,
  type Sandbox,
  startSandbox,
} from "../lab/sandbox.ts";
import { pause } from "../lib/real_clock.ts";
import { print } from "./measure.ts";

const statementMs = 60_000;
const connectMs = 5_000;
const startMs = 60_000;
const pollEveryMs = 20;
/** Pause between a writer's rows. */
const everyMs = 5;

interface Case {
  readonly syncRelayLog: number;
  readonly workers: number;
  readonly syncBinlog: number;
  readonly flush: number;
}

const cases: Readonly<Record<string, Case>> = {
  "strict-4": { syncRelayLog: 1, workers: 4, syncBinlog: 1, flush: 1 },
  "strict-16": { syncRelayLog: 1, workers: 16, syncBinlog: 1, flush: 1 },
  "received-16": { syncRelayLog: 1, workers: 16, syncBinlog: 0, flush: 1 },
  "applied-4": { syncRelayLog: 10_000, workers: 4, syncBinlog: 1, flush: 1 },
  "applied-16": { syncRelayLog: 10_000, workers: 16, syncBinlog: 1, flush: 1 },
  "binlog-16": { syncRelayLog: 10_000, workers: 16, syncBinlog: 0, flush: 1 },
  "loose-4": { syncRelayLog: 10_000, workers: 4, syncBinlog: 0, flush: 2 },
  "loose-16": { syncRelayLog: 10_000, workers: 16, syncBinlog: 0, flush: 2 },
};

interface Found {
  readonly rate: number;
  /** Transactions that the slower replica had not received, and not applied. */
  readonly unreceived: number;
  readonly unapplied: number;
  /**
   * Time from the last write until one replica had applied everything, and until all had received
   * it.
   */
  readonly firstAppliedMs: number;
  readonly allReceivedMs: number;
}

interface Lab {
  readonly source: Sandbox;
  readonly here: Connection;
  readonly followers: readonly Connection[];
}

if (import.meta.main) await main(Deno.args);

async function main(words: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...words],
    options: {
      writers: { type: "string", default: "8" },
      seconds: { type: "string", default: "20" },
      runs: { type: "string", default: "3" },
      case: { type: "string", multiple: true, default: Object.keys(cases) },
    },
  });
  const load = { writers: Number(values.writers), seconds: Number(values.seconds) };
  await using resources = new AsyncDisposableStack();
  const cluster = await openLab(resources);
  const found = new Map(values.case.map((name) => [name, [] as Found[]]));
  for (let run = 0; run < Number(values.runs); run++) {
    for (const [name, list] of found) {
      const chosen = cases[name];
      if (chosen === undefined) throw new Error(`Unknown case ${JSON.stringify(name)}`);
      const one = await measure(cluster, chosen, load);
      list.push(one);
      print(`${name}: ${JSON.stringify(one)}`);
    }
  }
  print(tableOf(found));
}

async function openLab(resources: AsyncDisposableStack): Promise<Lab> {
  const world = createEnvironment("bench");
  const mysqld = await findMysqld(undefined, world);
  const directory = Deno.makeTempDirSync({ prefix: "xenon-settings-" });
  resources.defer(() => Deno.removeSync(directory, { recursive: true }));
  const servers: Sandbox[] = [];
  for (const [index, port] of findFreePorts(3).entries()) {
    const server = await createSandbox({
      mysqld,
      directory: `${directory}/${index + 1}`,
      cacheDirectory: templateDirectory(world),
      serverId: index + 1,
      port,
    });
    resources.defer(() => removeSandbox(server));
    await startSandbox(server, { deadlineMs: startMs });
    servers.push(server);
  }
  const [source, ...others] = servers as [Sandbox, ...Sandbox[]];
  await openForWrites(source);
  const here = resources.use(await connectAsRoot(source, connectMs));
  await tell(here, [
    "SET GLOBAL rpl_semi_sync_source_timeout=1000000000",
    "CREATE USER bench@'%' IDENTIFIED BY ''",
    "GRANT REPLICATION SLAVE ON *.* TO bench@'%'",
    "CREATE DATABASE bench",
    "CREATE TABLE bench.numbers (number BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY, text CHAR(80))",
  ]);
  const followers: Connection[] = [];
  for (const server of others) {
    const there = resources.use(await connectAsRoot(server, connectMs));
    await tell(there, [
      "SET GLOBAL rpl_semi_sync_replica_enabled=ON",
      `CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT=${source.port}, ` +
      "SOURCE_USER='bench', SOURCE_AUTO_POSITION=1, GET_SOURCE_PUBLIC_KEY=1",
      "START REPLICA",
    ]);
    followers.push(there);
  }
  await tell(here, ["SET GLOBAL rpl_semi_sync_source_enabled=ON"]);
  return { source, here, followers };
}

async function measure(
  { source, here, followers }: Lab,
  { syncRelayLog, workers, syncBinlog, flush }: Case,
  { writers, seconds }: { readonly writers: number; readonly seconds: number },
): Promise<Found> {
  for (const follower of followers) {
    await tell(follower, [
      "STOP REPLICA",
      `SET GLOBAL sync_relay_log=${syncRelayLog}`,
      `SET GLOBAL replica_parallel_workers=${workers}`,
      `SET GLOBAL sync_binlog=${syncBinlog}`,
      `SET GLOBAL innodb_flush_log_at_trx_commit=${flush}`,
      "START REPLICA",
    ]);
  }
  const startedAt = performance.now();
  const endsAt = startedAt + 1_000 * seconds;
  const rows = await Promise.all(Array.from({ length: writers }, () => write(source, endsAt)));
  const stoppedAt = performance.now();
  const [row] = await here.query("SELECT @@GLOBAL.gtid_executed AS wanted", {
    deadlineMs: statementMs,
  });
  const wanted = parse(String(row?.["wanted"]));
  const behind = await Promise.all(followers.map((one) => behindOf(one, wanted)));
  const since = () => performance.now() - stoppedAt;
  const caughtUp = await Promise.all(followers.map(async (one) => {
    let receivedMs: number | null = null;
    for (;;) {
      const { unreceived, unapplied } = await behindOf(one, wanted);
      if (unreceived === 0) receivedMs ??= since();
      if (unapplied === 0) return { receivedMs: receivedMs ?? since(), appliedMs: since() };
      await pause(pollEveryMs);
    }
  }));
  return {
    rate: rows.reduce((sum, count) => sum + count, 0) / (stoppedAt - startedAt) * 1_000,
    unreceived: Math.max(...behind.map(({ unreceived }) => unreceived)),
    unapplied: Math.max(...behind.map(({ unapplied }) => unapplied)),
    firstAppliedMs: Math.min(...caughtUp.map(({ appliedMs }) => appliedMs)),
    allReceivedMs: Math.max(...caughtUp.map(({ receivedMs }) => receivedMs)),
  };
}

/** Counts the given transactions that a replica has not received, and not applied. */
async function behindOf(
  follower: Connection,
  wanted: GtidSet,
): Promise<Pick<Found, "unreceived" | "unapplied">> {
  const sql = `SELECT @@GLOBAL.gtid_executed AS executed, received_transaction_set AS received
    FROM performance_schema.replication_connection_status`;
  const [row] = await follower.query(sql, { deadlineMs: statementMs });
  const executed = parse(String(row?.["executed"]));
  const held = union(executed, parse(String(row?.["received"])));
  return {
    unreceived: Number(count(subtract(wanted, held))),
    unapplied: Number(count(subtract(wanted, executed))),
  };
}

/** Inserts rows with a short pause between them. Returns the number of acknowledged rows. */
async function write(source: Sandbox, endsAt: number): Promise<number> {
  await using connection = await connectAsRoot(source, connectMs);
  let rows = 0;
  while (performance.now() < endsAt) {
    const sql = "INSERT INTO bench.numbers (text) VALUES ('a row like many others')";
    await connection.query(sql, { deadlineMs: statementMs });
    rows++;
    await pause(everyMs);
  }
  return rows;
}

async function tell(connection: Connection, statements: readonly string[]): Promise<void> {
  for (const sql of statements) await connection.query(sql, { deadlineMs: statementMs });
}

function tableOf(found: ReadonlyMap<string, readonly Found[]>): string {
  const lines = [...found].map(([name, list]) => {
    const of = (key: keyof Found) => Math.round(median(list.map((one) => one[key])));
    const keys = ["rate", "unreceived", "unapplied", "allReceivedMs", "firstAppliedMs"] as const;
    return `| ${[name, ...keys.map(of)].join(" | ")} |`;
  });
  return [
    "| replica settings | writes/s | not received | not applied | all received, ms | first applied, ms |",
    "| --- | --- | --- | --- | --- | --- |",
    ...lines,
  ].join("\n");
}
