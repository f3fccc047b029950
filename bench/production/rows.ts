/** The situations of `make bench-production`. Each runs on a new cluster while clients write. */
import { must, signalOne } from "../../tests/lab/hosts/cleanup.ts";
import { mysqlPort } from "../../tests/lab/hosts/namespace_node.ts";
import { indexedTable } from "../../tests/lab/profile/data_sets.ts";
import { sequence } from "../../tests/lab/profile/full_binlog.ts";
import { openConnections } from "../../tests/lab/profile/idle_connections.ts";
import { runawayQuery } from "../../tests/lab/profile/overload.ts";
import { production, type Profile } from "../../tests/lab/profile/profile.ts";
import { delayStarts } from "../../tests/lab/profile/slow_start.ts";
import { connectAsRoot, type Sandbox } from "../../sandbox/sandbox.ts";
import { waitFor } from "../../sandbox/wait.ts";
import { succeeded } from "../../lib/process.ts";
import { pause } from "../../lib/real_clock.ts";
import { readMeter, useOf } from "../process_use.ts";
import { deadlineMs, historyOf, type System } from "./systems.ts";

export interface Scene extends System {
  /** Ends the preparation: downtime before this call is not counted. */
  begin(): void;
  note(text: string): void;
}

export interface Row {
  readonly name: string;
  readonly profile: Profile;
  readonly xenonOnly?: true;
  /** Also measures CPU use before the clients start. */
  readonly idle?: true;
  run(scene: Scene): Promise<unknown>;
}

const { connections, binlogMegabytes, indexedRows, startSeconds } = production;
const idleMs = 8_000;
const runaway = { count: 1_000, ms: 15_000 } as const;
const alterMs = 38_000;
/** Slow enough for the appliers to keep up with the transfer. */
const updateKilobytesPerSecond = 1_500;

export const rows: readonly Row[] = [
  { name: "half-sent-update", profile: { indexedRows }, xenonOnly: true, run: halfSentUpdate },
  { name: "runaway-selects", profile: {}, run: runawaySelects },
  { name: "stall-during-alter", profile: {}, run: stallDuringAlter },
  ...[8, 1_000, connections].map((connections): Row => ({
    name: `switchover-${connections}`,
    profile: { connections },
    idle: true,
    run: (scene) => scene.switchOver(),
  })),
  {
    name: `fence-${connections}`,
    profile: { connections },
    xenonOnly: true,
    run: ({ primary }) => query(primary, "SET GLOBAL read_only = ON"),
  },
  { name: "crash-empty", profile: {}, run: crash },
  { name: `crash-${connections}`, profile: { connections }, run: crash },
  { name: "crash-full-binlog", profile: { binlogMegabytes }, run: crash },
  { name: "slow-start", profile: { startSeconds }, xenonOnly: true, run: slowStart },
  { name: "stall", profile: {}, xenonOnly: true, run: ({ primary }) => freeze(primary, 6_000) },
  { name: "lost-host", profile: {}, xenonOnly: true, run: lostHost },
];

/** The CPU use on the primary's host, in percent of a core. */
export async function idleUse({ primary, cluster }: System): Promise<string> {
  const pids = { agent: (await cluster?.waitForPrimary())?.agentPid, mysqld: await pidOf(primary) };
  const uses = Object.entries(pids).map(async ([name, pid]) => {
    if (!pid) return [];
    const before = readMeter(pid);
    await pause(idleMs);
    return `${name} ${useOf([before, readMeter(pid)]).processorPercent.toFixed(1)}%`;
  });
  return `idle CPU: ${(await Promise.all(uses)).flat().join(", ")}`;
}

/** The primary's host is lost when the replicas have received 90% of a large transaction. */
async function halfSentUpdate({ cluster, network, begin, note }: Scene): Promise<void> {
  const { primary, replicas, replica } = await cluster!.roles();
  await network.fault(replicas.map(({ host }) => ({
    from: primary.host.name,
    to: host.name,
    fromTcpPort: mysqlPort,
    overKilobytesPerSecond: updateKilobytesPerSecond,
  })));
  const update = `UPDATE ${indexedTable} SET a = a + 1e9, b = b + 1e9, c = c + 1e9`;
  let ended: unknown = null;
  query(primary.sandbox, update).then(() => ended = "it committed", (error) => ended = error);
  await using monitor = await replica.root();
  let largestUnsent = 0;
  async function isMostlySent(): Promise<boolean> {
    if (ended !== null) throw new Error(`The UPDATE ended before the fault: ${ended}`);
    const [status] = await monitor.query("SHOW REPLICA STATUS", { deadlineMs });
    const { size } = Deno.statSync(`${primary.sandbox.dataDirectory}/${status?.Source_Log_File}`);
    const unsent = size - Number(status?.Read_Source_Log_Pos);
    largestUnsent = Math.max(largestUnsent, unsent);
    return largestUnsent > 1e6 && unsent <= 0.1 * largestUnsent;
  }
  await waitFor(isMostlySent, "the UPDATE is not sent", deadlineMs);
  const modified = "SELECT MAX(trx_rows_modified) AS n FROM information_schema.INNODB_TRX";
  note(`${(await replica.sql(modified))[0]?.n} rows to roll back`);
  begin();
  await primary.losePower();
  await network.heal();
  await cluster!.waitForPrimary({ except: primary, deadlineMs });
  await primary.returnPower();
}

async function runawaySelects({ primary, login, begin }: Scene): Promise<void> {
  // On real hosts, the load takes no CPU from the replicas and the clients.
  await must(["taskset", "--all-tasks", "--pid", "1", String(await pidOf(primary))]);
  const sessions = await openConnections(login, runaway.count);
  const sql = runawayQuery(runaway.ms);
  begin();
  await Promise.allSettled(sessions.map((session) => session.query(sql, { deadlineMs })));
  for (const session of sessions) session.destroy();
}

/** The primary stalls for 4 s just after the replicas have begun a long ALTER. */
async function stallDuringAlter({ primary, begin, note }: Scene): Promise<void> {
  const hash = (column: string) => `SHA2(REPEAT(${column} % 10, 8000000), 512)`;
  const rowMs = await timed(primary, `SELECT ${hash("n")} FROM ${sequence(1)}`) / 10;
  const table = "xenon_demo.altered";
  await query(primary, `CREATE TABLE ${table} (id INT PRIMARY KEY)`);
  await query(
    primary,
    `INSERT INTO ${table} SELECT n FROM ${sequence(4)} WHERE n < ${alterMs / rowMs}`,
  );
  const ms = await timed(primary, `ALTER TABLE ${table} ADD h CHAR(128) AS (${hash("id")}) STORED`);
  note(`the ALTER took ${Math.round(ms / 1_000)} s`);
  await pause(1_000);
  begin();
  await freeze(primary, 4_000);
}

/** mysqld crashes while one replica is 0.3 s behind. */
async function crash({ primary, all, network, cluster, begin }: Scene): Promise<void> {
  const pid = await pidOf(primary);
  const from = network.hosts[all.indexOf(primary)]!.name;
  const to = network.hosts.find(({ name }) => name !== from)!.name;
  await network.fault([{ from, to, ...cluster && { fromTcpPort: mysqlPort } }]);
  await pause(300);
  begin();
  Deno.kill(pid, "SIGKILL");
  await pause(1_000);
  await network.heal();
}

/** The agent of a starting replica is restarted, and later `mysql stop` runs. */
async function slowStart({ cluster, note }: Scene): Promise<void> {
  const { replica, replica: { sandbox } } = await cluster!.roles();
  await replica.signalServer("SIGKILL");
  await pause(10_000);
  const pid = await pidOf(sandbox);
  await replica.stopAgent("SIGTERM");
  await replica.startAgent();
  await pause(55_000);
  note(`${await pidOf(sandbox) === pid ? "same" : "NEW"} mysqld after the agent's restart`);
  const stop = await replica.xenon(["mysql", "stop"]);
  if (!succeeded(stop)) note(`mysql stop FAILED: ${stop.stderrTail.trim()}`);
  const clean = Deno.readTextFileSync(sandbox.errorLog).includes("Shutdown complete");
  note(`${clean ? "clean" : "NO clean"} shutdown by mysql stop`);
  delayStarts(sandbox, 0);
  await replica.xenonOk("mysql", "start");
}

async function lostHost({ cluster, heal, note }: Scene): Promise<void> {
  const { primary } = await cluster!.roles();
  const since = new Date().toISOString();
  await primary.losePower();
  await cluster!.waitForPrimary({ except: primary });
  await pause(1_000);
  const until = new Date().toISOString();
  await primary.returnPower();
  await heal();
  const listed = (await historyOf(cluster!)).disturbances.filter(({ at }) =>
    at > since && at < until
  );
  note(`${listed.length} disturbances in the history`);
}

export async function freeze(server: Sandbox, ms: number): Promise<void> {
  const pid = await pidOf(server);
  Deno.kill(pid, "SIGSTOP");
  await pause(ms);
  signalOne(pid, "SIGCONT");
}

export async function pidOf({ server }: Sandbox): Promise<number> {
  return (await waitFor(() => server.identify())).pid;
}

export async function query(server: Sandbox, sql: string) {
  await using connection = await connectAsRoot(server);
  return await connection.query(sql, { deadlineMs });
}

async function timed(server: Sandbox, sql: string): Promise<number> {
  const startedAt = performance.now();
  await query(server, sql);
  return performance.now() - startedAt;
}
