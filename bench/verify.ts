/**
 * Compares `xenon cluster verify` with pt-table-checksum on one cluster: the planted differences
 * that each finds, and their times on equal data, idle and under sysbench, at two sizes.
 *
 * Options: [--rows 50000] [--runs 3] [--rate 100]
 *
 * Needs Debian's packages percona-toolkit and sysbench. Debian 12's toolkit predates MySQL 8.4, so
 * set XENON_MYSQLD to a server of 8.0.
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import type { VerifyReport } from "../agent/schemas/verify.ts";
import { findMysqld } from "../tests/lab/checkout.ts";
import type { Cluster, Roles } from "../sandbox/cluster.ts";
import { median } from "../sandbox/ledger.ts";
import { changeStatements, createStatements, planted } from "../tests/lab/planted_differences.ts";
import { startCluster } from "../tests/lab/start_cluster.ts";
import { describeResult, type ProcessResult, run, succeeded } from "../lib/process.ts";
import { conditions, print, table } from "./measure.ts";
import { readMeter } from "./process_use.ts";

interface Setup extends Roles {
  readonly cluster: Cluster;
}

const deadlineMs = 3_600_000;
const tables = 4;

if (import.meta.main) await main(Deno.args);

async function main(args: readonly string[]): Promise<void> {
  const option = (value: string) => ({ type: "string", default: value } as const);
  const options = { rows: option("50000"), runs: option("3"), rate: option("100") };
  const { values } = parseArgs({ args: [...args], options });
  const serverLines = ["innodb_buffer_pool_size=1G", "innodb_redo_log_capacity=256M"];
  await using cluster = await startCluster({ serverLines });
  const setup = { cluster, ...await cluster.roles() };
  await setup.primary.sql(
    `GRANT ALL ON *.* TO ${cluster.account.user}`,
    "CREATE DATABASE percona",
    "CREATE TABLE percona.dsns (id SERIAL, parent_id INT, dsn TEXT)",
    ...setup.replicas.map(({ address: { host, mysqlPort } }) =>
      `INSERT INTO percona.dsns (dsn) VALUES ('h=${host},P=${mysqlPort}')`
    ),
  );
  await compareFindings(setup);
  print(table(["Rows", "Transactions/s", "xenon, s", "pt, s", "Ratio", "Agent, MB"], []));
  const printRow = (cells: readonly string[]) => print(`| ${cells.join(" | ")} |`);
  for (const rows of [Number(values.rows), 10 * Number(values.rows)]) {
    await setup.primary.sql("DROP DATABASE IF EXISTS sbtest", "CREATE DATABASE sbtest");
    checked(await sysbench(setup, [`--table-size=${rows}`, "--create-secondary=off", "prepare"]));
    await cluster.waitApplied(deadlineMs);
    printRow([`${tables * rows}`, "0", ...await compareTimes(setup, Number(values.runs))]);
    const stop = new AbortController();
    const load = [
      `--table-size=${rows}`,
      `--rate=${values.rate}`,
      "--threads=4",
      "--time=0",
      "run",
    ];
    const writing = sysbench(setup, load, stop.signal).then((result) =>
      assert.ok(stop.signal.aborted, result.stdoutTail)
    );
    const timing = compareTimes(setup, Number(values.runs)).finally(() => stop.abort());
    printRow([`${tables * rows}`, values.rate, ...(await Promise.all([timing, writing]))[0]]);
  }
  print(await conditions(await findMysqld(), `${values.runs} runs`));
}

async function compareFindings(setup: Setup): Promise<void> {
  const { cluster, primary, replica } = setup;
  await primary.sql(...createStatements("planted"));
  assert.ok(await replica.catchUp(await primary.executed()));
  // Its agent would restore super_read_only.
  await replica.stopAgent("SIGKILL");
  await replica.sql(
    "SET GLOBAL super_read_only = OFF, SESSION sql_log_bin = 0",
    ...changeStatements("planted"),
  );
  await replica.startAgent();
  await cluster.waitHealthy();
  const { differences }: VerifyReport = JSON.parse((await xenon(setup, "planted")).stdoutTail);
  const names = Object.keys(planted).sort();
  assert.deepEqual(
    differences.map(({ node, table, kind }) => [node, table, kind]),
    names.map((name) => [replica.id, `planted.${name}`, "rows"]),
  );
  const { stdoutTail, stderrTail } = await percona(setup, "planted");
  const found = [...stdoutTail.matchAll(/^\S+ +\d+ +[1-9].* planted\.(\w+)$/gm)].map(([, name]) =>
    name
  );
  assert.ok(found.length > 0 && !found.includes("numbers"), stdoutTail + stderrTail);
  const missed = names.filter((name) => !found.includes(name)).join(", ") || "none";
  print(
    `xenon found all ${names.length} differences. pt-table-checksum missed: ${missed}\n${stderrTail}`,
  );
}

/** The tools take turns. Either one fails if it reports a difference. */
async function compareTimes(setup: Setup, runs: number): Promise<readonly string[]> {
  const ours: number[] = [];
  const theirs: number[] = [];
  let peakMb = 0;
  const sample = () => peakMb = Math.max(peakMb, readMeter(setup.primary.agentPid ?? 0).residentMb);
  for (let turn = 0; turn < runs; turn++) {
    const sampler = setInterval(sample, 200);
    ours.push(
      checked(await xenon(setup, "sbtest").finally(() => clearInterval(sampler))).durationMs,
    );
    theirs.push(checked(await percona(setup, "sbtest")).durationMs);
  }
  const [own = NaN, other = NaN] = [ours, theirs].map((times) => (median(times) ?? NaN) / 1_000);
  return [own.toFixed(1), other.toFixed(1), (own / other).toFixed(2), peakMb.toFixed(0)];
}

function xenon({ primary }: Setup, schema: string): Promise<ProcessResult> {
  return primary.xenon(["cluster", "verify", "--tables", schema, "-o", "json"], { deadlineMs });
}

function percona({ cluster: { account }, primary: { address } }: Setup, schema: string) {
  return run([
    "pt-table-checksum",
    "--no-version-check",
    "--no-check-binlog-format",
    "--recursion-method=dsn=D=percona,t=dsns",
    `--databases=${schema}`,
    `h=${address.host},P=${address.mysqlPort},u=${account.user}`,
  ], { deadlineMs, env: { MYSQL_PWD: account.password } });
}

function sysbench(setup: Setup, args: readonly string[], signal?: AbortSignal) {
  const { cluster: { account }, primary: { address: { host, mysqlPort } } } = setup;
  const login = [
    `--mysql-host=${host}`,
    `--mysql-port=${mysqlPort}`,
    `--mysql-user=${account.user}`,
  ];
  const options = { deadlineMs, env: { MYSQL_PWD: account.password }, ...signal && { signal } };
  return run(["sysbench", "oltp_write_only", `--tables=${tables}`, ...login, ...args], options);
}

function checked(result: ProcessResult): ProcessResult {
  assert.ok(succeeded(result), `${describeResult(result)}\n${result.stdoutTail}`);
  return result;
}
