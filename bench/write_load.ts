/** Runs sysbench's oltp_write_only on the primary of a replicated system. */
import type { Cluster } from "../sandbox/cluster.ts";
import type { Account } from "../sandbox/workload.ts";
import { describeResult, run, succeeded } from "../lib/process.ts";
import type { Connection } from "../mysql/client/client.ts";

export const deadlineMs = 180_000;
/** The sandbox's small defaults would make this a benchmark of page flushing. */
export const memoryLines = ["innodb_buffer_pool_size=512M", "innodb_redo_log_capacity=512M"];

export interface Server {
  /** `host:port` */
  readonly mysql: string;
  root(deadlineMs: number): Promise<Connection>;
}

export interface System {
  readonly name: string;
  readonly primary: Server;
  readonly servers: readonly Server[];
  readonly account: Account;
}

export async function xenonSystem(cluster: Cluster): Promise<System> {
  const primary = await cluster.waitForPrimary({ deadlineMs });
  return { name: "xenon", primary, servers: cluster.nodes, account: cluster.account };
}

export async function prepare(system: System): Promise<void> {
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

export async function replicated({ primary, servers }: System): Promise<void> {
  await using source = await primary.root(deadlineMs);
  const [row] = await source.query("SELECT @@GLOBAL.gtid_executed AS executed", { deadlineMs });
  for (const server of servers) {
    await using root = await server.root(deadlineMs);
    const values = [String(row?.["executed"])];
    await root.query("SELECT WAIT_FOR_EXECUTED_GTID_SET(?)", { deadlineMs, values });
  }
}

/** Transactions per second. */
export async function writeRate(
  system: System,
  { threads, seconds }: { readonly threads: number; readonly seconds: number },
): Promise<number> {
  const output = await sysbench(system, [`--threads=${threads}`, `--time=${seconds}`, "run"]);
  return Number(/transactions:.*\(([\d.]+) per sec/.exec(output)?.[1]);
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
