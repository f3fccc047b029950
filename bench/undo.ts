/**
 * The time and peak memory of `xenon undo`, beside the time of the mistaken UPDATE.
 *
 *   make bench-undo BENCH='--gigabytes 1,10 --rows 100000,1000000 --runs 3 --members 1'
 *
 * For each of --gigabytes, it undoes 1,000 rows that are spread over a table of that size, --runs
 * times. Beside the first of these tables, it undoes an UPDATE without WHERE for each of --rows.
 *
 *   make bench-undo BENCH='--case ratio --transactions 5000 --runs 3'
 *   TMPDIR=/dev/shm make bench-undo BENCH='--case memory --transactions 1000000'
 *
 * These undo transactions that each update another row. The first compares that with the undo of one
 * transaction that updates the same rows. On a disk, a million commits would take hours.
 *
 *   TMPDIR=/dev/shm make bench-undo BENCH='--case summary --megabytes 3600'
 *
 * This logs as much as an hour at 1 MB/s, in transactions of about 1 kB with a mistaken loop among them,
 * and measures the summary of `xenon backup find`. TMPDIR needs room for that log.
 *
 *   make bench-undo BENCH='--case find --megabytes 30,300'
 *   make bench-undo BENCH='--case update --rows 100000 --members 3'
 *
 * These alternate a command with its yardstick, on a narrow table and on one with many column types.
 * The first compares `backup find` with `mysqlbinlog -v | grep`, on logs of small and of large
 * transactions. The second compares the undo of one row with `xenon status`, and that of an UPDATE of
 * a quarter of each of --tables with the UPDATE.
 *
 * The data is the cached `wideGigabytes` of bench-jobs, and each member needs space for a copy. There
 * is no repository, which would start a backup, so the undo reads the primary's binary log.
 */
import { dirname } from "node:path";
import { parseArgs } from "node:util";
import { type ClusterNode, incompleteOutputOf } from "../sandbox/cluster_node.ts";
import { describeResult, run, succeeded } from "../lib/process.ts";
import { median } from "../sandbox/ledger.ts";
import { assertSafe, catchUp } from "../sandbox/safety.ts";
import { stopwatch } from "../lib/real_clock.ts";
import { count, formatLine, parse, subtract } from "../mysql/gtid.ts";
import { findMysqld } from "../tests/lab/checkout.ts";
import { sequence } from "../tests/lab/profile/full_binlog.ts";
import { startCluster } from "../tests/lab/start_cluster.ts";
import { conditions, positiveInteger, print, table } from "./measure.ts";
import { descendantsOf } from "./process_use.ts";

interface Mistake {
  readonly update: string;
  readonly transactions: number;
  /** Returns one value, which depends on every updated row. */
  readonly checksum: string;
}

interface Sample {
  readonly columns: string;
  /** The values of row `n`. */
  readonly values: string;
  /** The assignments of the application, and of a mistake. */
  readonly usual: string;
  readonly wrong: string;
}

const samples: Readonly<Record<string, Sample>> = {
  narrow: {
    columns: `id INT PRIMARY KEY, name VARCHAR(50), email VARCHAR(100), balance DECIMAL(12,2),
      changed TIMESTAMP(6) DEFAULT NOW(6) ON UPDATE NOW(6)`,
    values: "n, CONCAT('Customer ', n), CONCAT(UUID(), '@example.com'), n / 100, NOW(6)",
    usual: "balance = balance + 1",
    wrong: "email = 'nobody@example.com'",
  },
  mixed: {
    columns: `id BIGINT UNSIGNED PRIMARY KEY, token BINARY(16), owner INT, weight DOUBLE,
      state ENUM('new', 'paid', 'sent'), flags BIT(10), due DATETIME(3), code CHAR(8) CHARSET latin1,
      details JSON, note TEXT, KEY (owner)`,
    values: `n, UNHEX(REPLACE(UUID(), '-', '')), CRC32(n) % 5000, SQRT(n), 1 + n % 3, n % 1024,
      NOW(3) - INTERVAL n MINUTE, HEX(CRC32(n)), JSON_OBJECT('n', n, 'tags', JSON_ARRAY('a', n % 7)),
      IF(n % 5, REPEAT('Größe ', n % 40), NULL)`,
    usual: "weight = weight + 1, state = 1 + (state + id) % 3",
    wrong: "owner = owner + 1, due = NULL, note = 'none'",
  },
};

const limits = { deadlineMs: 3_600_000 };
const sampleMs = 250;
const spreadRows = 1_000;
const { values } = parseArgs({
  args: Deno.args,
  options: {
    case: { type: "string", default: "sizes" },
    transactions: { type: "string" },
    megabytes: { type: "string", default: "3600" },
    gigabytes: { type: "string", default: "1,10" },
    rows: { type: "string", default: "100000,1000000" },
    tables: { type: "string", default: "narrow,mixed" },
    runs: { type: "string", default: "3" },
    members: { type: "string", default: "1" },
  },
});
const sizes = values.gigabytes.split(",").map(Number);
if (!sizes.every((size) => size >= 0.01)) throw new RangeError("--gigabytes must be at least 0.01");
const rowCounts = values.rows.split(",").map((text) => positiveInteger("--rows", text));
const logSizes = values.megabytes.split(",").map((text) => positiveInteger("--megabytes", text));
const runs = positiveInteger("--runs", values.runs);
const members = positiveInteger("--members", values.members);

const transactions = positiveInteger(
  "--transactions",
  values.transactions ?? (values.case === "memory" ? "1000000" : "5000"),
);
const serverLines = ["innodb_buffer_pool_size=256M", "loose_innodb_redo_log_capacity=100M"];
const columns = ["Rows", "Mistake, s", "Undo, s", "Ratio", "Command, MB", "Temporary server, MB"];

if (values.case === "sizes") await measureSizes();
else if (values.case === "summary") await measureSummary();
else if (values.case === "find") await measureFind();
else if (values.case === "update") await measureUpdate();
else if (values.case === "ratio" || values.case === "memory") {
  await measureScript(values.case === "ratio");
} else throw new RangeError("--case must be sizes, ratio, memory, summary, find or update");
print(await conditions(await findMysqld(), Deno.args.join(" ")));

async function measureSizes(): Promise<void> {
  print(table(["Data, GB", ...columns], []));
  for (const [index, gigabytes] of sizes.entries()) {
    await using cluster = await startCluster({
      size: members,
      profile: { wideGigabytes: gigabytes },
      serverLines,
    });
    const primary = await cluster.waitForPrimary();
    const results = [];
    for (let run = 0; run < runs; run++) {
      results.push(await measure(primary, cluster.nodes, await spreadMistake(primary, run)));
    }
    report(gigabytes, spreadRows, results);
    for (const rows of index === 0 ? rowCounts : []) {
      const mistake = await wholeTableMistake(primary, rows);
      report(gigabytes, rows, [await measure(primary, cluster.nodes, mistake)]);
    }
  }
}

async function measureScript(compares: boolean): Promise<void> {
  print(table(["Transactions", ...columns], []));
  await using cluster = await startCluster({ size: members, serverLines });
  const primary = await cluster.waitForPrimary();
  await primary.sql(
    "CREATE DATABASE production",
    `CREATE PROCEDURE production.script() BEGIN
      DECLARE n INT DEFAULT 0;
      WHILE n < ${transactions} DO
        UPDATE narrow SET ${samples.narrow!.wrong} WHERE id = n;
        SET n = n + 1;
      END WHILE;
    END`,
  );
  const single = await wholeTableMistake(primary, transactions);
  const script = { ...single, update: "CALL production.script()", transactions };
  const ofScript = [];
  const ofSingle = [];
  for (let run = 0; run < (compares ? runs : 1); run++) {
    ofScript.push(await measure(primary, cluster.nodes, script));
    if (compares) ofSingle.push(await measure(primary, cluster.nodes, single));
  }
  const scriptMs = report(transactions, transactions, ofScript);
  if (!compares) return;
  const ratio = (scriptMs / report(1, transactions, ofSingle)).toFixed(2);
  print(`The undo of ${transactions} transactions takes ${ratio} times as long as that of one.`);
}

async function measureSummary(): Promise<void> {
  const bytes = logSizes[0]! * 1e6;
  await using cluster = await startCluster({ size: 1, serverLines });
  const primary = await cluster.waitForPrimary();
  await primary.sql(
    "SET GLOBAL sync_binlog = 0, GLOBAL innodb_flush_log_at_trx_commit = 0",
    "CREATE DATABASE production",
    "CREATE TABLE production.orders (id INT PRIMARY KEY, price INT, state INT, visits INT, note TEXT)",
    `INSERT INTO production.orders SELECT n, 1, 0, 0, REPEAT('x', 330) FROM ${sequence(3)}`,
    `CREATE PROCEDURE production.work(is_wrong BOOL) BEGIN
      DECLARE n INT DEFAULT 0;
      WHILE n < 1000 DO
        IF is_wrong THEN UPDATE orders SET price = 0 WHERE id = n;
        ELSE UPDATE orders SET state = state + n % 2, visits = visits + 1 WHERE id = n;
        END IF;
        SET n = n + 1;
      END WHILE;
    END`,
  );
  const workUntil = async (logged: number) => {
    while (await loggedBytes(primary) < logged) await query(primary, "CALL production.work(FALSE)");
  };
  await workUntil(bytes / 2);
  await query(primary, "CALL production.work(TRUE)");
  await workUntil(bytes);
  const words = ["backup", "find", "--table", "production.orders", "--since", "1d", "-o", "json"];
  const { ms, commandMb, printed } = await runMeasured(primary, words);
  const [first] = JSON.parse(printed).summary.shapes;
  if (first.shape !== "production.orders:update:price" || first.rows !== 1_000) {
    throw new Error(`The summary does not begin with the mistake: ${JSON.stringify(first)}`);
  }
  const logged = [await loggedBytes(primary) / 1e6, Number(count(parse(await primary.executed())))];
  const cells = [...logged, ms / 1_000, commandMb].map((value) => value.toFixed(0));
  print(table(["Binary log, MB", "Transactions", "Summary, s", "Command, MB"], [cells]));
}

async function measureFind(): Promise<void> {
  await using cluster = await startCluster({ size: members, serverLines });
  const primary = await cluster.waitForPrimary();
  await primary.sql("SET GLOBAL sync_binlog = 0, GLOBAL innodb_flush_log_at_trx_commit = 0");
  const tableRows = 20_000;
  for (const name of Object.keys(samples)) await createSample(primary, name, tableRows);
  const updates = Object.entries(samples).map(([name, { usual }]) =>
    `UPDATE ${name} SET ${usual} WHERE id BETWEEN n AND n + size - 1;`
  );
  await primary.sql(`CREATE PROCEDURE production.work(size INT, total INT) BEGIN
    DECLARE n INT DEFAULT 0;
    WHILE n < total DO ${updates.join(" ")} SET n = n + size; END WHILE;
  END`);
  const pipeline = `"$0" --no-defaults -v "$@" | grep -c '^### UPDATE .production...mixed.'`;
  const mysqlbinlog = `${dirname(await findMysqld())}/mysqlbinlog`;
  const times = ["mysqlbinlog, s", "Find, s", "Ratio", "Command, MB"];
  print(table(["Binary log, MB", "Rows in a transaction", ...times], []));
  for (const size of [1, 5_000]) {
    // The summary reads an hour before its period too, so the earlier logs must go.
    await catchUpAll(primary, cluster.nodes);
    for (const node of cluster.nodes) await purgeLogs(node);
    for (const megabytes of logSizes) {
      while (await loggedBytes(primary) < megabytes * 1e6) {
        await query(primary, `CALL production.work(${size}, ${Math.max(size, 1_000)})`);
      }
      await catchUpAll(primary, cluster.nodes);
      const directory = dirname(String(await query(primary, "SELECT @@log_bin_basename")));
      const files = (await primary.sql("SHOW BINARY LOGS")).map((row) => String(row.Log_name));
      const results = [];
      for (let turn = 0; turn < runs; turn++) {
        const manual = await run(["sh", "-c", pipeline, mysqlbinlog, ...files], {
          ...limits,
          directory,
        });
        if (!succeeded(manual)) throw new Error(describeResult(manual));
        const words = ["backup", "find", "--table", "production.mixed", "-o", "json"];
        const found = await runMeasured(primary, words);
        if (!JSON.parse(found.printed).summary?.shapes.length) throw new Error("No summary");
        results.push({ ...found, besideMs: manual.durationMs });
      }
      printRatio([Math.round(await loggedBytes(primary) / 1e6), size], results);
    }
  }
}

async function purgeLogs(node: ClusterNode): Promise<void> {
  await node.sql("FLUSH LOCAL BINARY LOGS");
  const newest = (await node.sql("SHOW BINARY LOGS")).at(-1)!.Log_name;
  await node.sql(`PURGE BINARY LOGS TO '${newest}'`);
}

async function measureUpdate(): Promise<void> {
  await using cluster = await startCluster({ size: members, serverLines });
  const primary = await cluster.waitForPrimary();
  const undo = async (name: string, rows: number) => {
    const result = await measure(primary, cluster.nodes, await sampleMistake(primary, name, rows));
    return { ...result, ms: result.undoMs, besideMs: result.mistakeMs };
  };
  const prepare = async (name: string, rows: number) => {
    await createSample(primary, name, rows);
    await catchUpAll(primary, cluster.nodes);
    for (const node of cluster.nodes) await purgeLogs(node);
  };
  print(table(["Undo", "Beside", "That, s", "Undo, s", "Ratio", "Command, MB"], []));
  await prepare("mixed", 1_000);
  const ofOne = [];
  for (let turn = 0; turn <= runs; turn++) {
    const besideMs = (await runMeasured(primary, ["status"])).ms;
    ofOne.push({ ...await undo("mixed", 1), besideMs });
  }
  printRatio(["1 row, the first on its host", "status"], ofOne.slice(0, 1));
  printRatio(["1 row", "status"], ofOne.slice(1));
  for (const name of values.tables.split(",")) {
    for (const rows of rowCounts) {
      await prepare(name, 4 * rows);
      const results = [];
      for (let turn = 0; turn < runs; turn++) {
        results.push(await undo(name, rows));
        await catchUpAll(primary, cluster.nodes);
        for (const node of cluster.nodes) await purgeLogs(node);
      }
      printRatio([`${rows} ${name} rows`, "UPDATE"], results);
    }
  }
}

function printRatio(
  labels: readonly (string | number)[],
  results: readonly Readonly<Record<"ms" | "besideMs" | "commandMb", number>>[],
): void {
  const cells = [
    median(results.map(({ besideMs }) => besideMs / 1_000)),
    median(results.map(({ ms }) => ms / 1_000)),
    median(results.map(({ ms, besideMs }) => ms / besideMs)),
  ].map((value) => value.toFixed(2));
  const commandMb = Math.max(...results.map(({ commandMb }) => commandMb)).toFixed(0);
  print(`| ${[...labels, ...cells, commandMb].join(" | ")} |`);
}

async function loggedBytes(node: ClusterNode): Promise<number> {
  return (await node.sql("SHOW BINARY LOGS")).reduce((sum, row) => sum + Number(row.File_size), 0);
}

async function catchUpAll(primary: ClusterNode, nodes: readonly ClusterNode[]): Promise<void> {
  await catchUp(primary.sandbox, nodes.map(({ sandbox }) => sandbox), limits.deadlineMs / 1_000);
}

/** Returns the first value of the result. */
async function query(node: ClusterNode, sql: string): Promise<unknown> {
  await using connection = await node.root();
  const [row = {}] = await connection.query(sql, limits);
  return Object.values(row)[0];
}

/** Each run takes other rows. */
async function spreadMistake(primary: ClusterNode, run: number): Promise<Mistake> {
  const total = Number(await query(primary, "SELECT MAX(id) + 1 FROM production.wide"));
  const step = Math.floor(total / spreadRows);
  const ids = Array.from({ length: spreadRows }, (_, at) => (at * step + run) % total);
  return {
    transactions: 1,
    update: `UPDATE production.wide SET body = REVERSE(body) WHERE id IN (${ids})`,
    checksum: `SELECT SUM(CRC32(CONCAT(id, body))) FROM production.wide WHERE id IN (${ids})`,
  };
}

async function createSample(primary: ClusterNode, name: string, rows: number): Promise<void> {
  const { columns, values } = samples[name]!;
  await primary.sql(
    "CREATE DATABASE IF NOT EXISTS production",
    `DROP TABLE IF EXISTS production.${name}`,
    `CREATE TABLE production.${name} (${columns})`,
  );
  for (let first = 0; first < rows; first += 10 ** 5) {
    await query(
      primary,
      `INSERT INTO production.${name} SELECT ${values}
      FROM (SELECT ${first} + n AS n FROM ${sequence(5)}) AS numbers WHERE n < ${rows} ORDER BY n`,
    );
  }
}

/** It updates the first `rows`. */
async function sampleMistake(primary: ClusterNode, name: string, rows: number): Promise<Mistake> {
  const table = `production.${name}`;
  const names = (await primary.sql(`SHOW COLUMNS FROM ${table}`)).map(({ Field }) => Field);
  const values = names.map((name) => `CRC32(${name})`);
  return {
    transactions: 1,
    update: `UPDATE ${table} SET ${samples[name]!.wrong} WHERE id < ${rows}`,
    checksum: `SELECT SUM(CRC32(CONCAT_WS(',', ${values}))) FROM ${table} WHERE id < ${rows}`,
  };
}

async function wholeTableMistake(primary: ClusterNode, rows: number): Promise<Mistake> {
  await createSample(primary, "narrow", rows);
  return await sampleMistake(primary, "narrow", rows);
}

async function measure(primary: ClusterNode, nodes: readonly ClusterNode[], mistake: Mistake) {
  const checksum = await query(primary, mistake.checksum);
  const before = parse(await primary.executed());
  const elapsed = stopwatch();
  await query(primary, mistake.update);
  const mistakeMs = elapsed();
  const committed = subtract(parse(await primary.executed()), before);
  if (count(committed) !== BigInt(mistake.transactions)) {
    throw new Error("Another transaction committed with the mistake");
  }
  await catchUpAll(primary, nodes);
  const { ms, commandMb, serverMb } = await runMeasured(primary, [
    "undo",
    formatLine(committed),
    "--yes",
  ]);
  assertSafe(await query(primary, mistake.checksum) === checksum, "the restored rows differ");
  return { mistakeMs, undoMs: ms, commandMb, serverMb };
}

async function runMeasured(primary: ClusterNode, words: readonly string[]) {
  const earlier = new Set(descendantsOf(Deno.pid).map(({ pid }) => pid));
  const peak = { commandMb: 0, serverMb: 0 };
  const timer = setInterval(() => {
    for (const { pid, name, peakMb } of descendantsOf(Deno.pid)) {
      const kind = name.startsWith("deno") ? "commandMb" : "serverMb";
      if (!earlier.has(pid)) peak[kind] = Math.max(peak[kind], peakMb);
    }
  }, sampleMs);
  const elapsed = stopwatch();
  try {
    const result = await primary.xenon(words, limits);
    // An undo may warn of the preceding run's mistake. Its rows are compared afterwards.
    const printed = succeeded(result) ? result.stdoutTail : incompleteOutputOf(result);
    return { printed, ms: elapsed(), ...peak };
  } finally {
    clearInterval(timer);
  }
}

/** Prints the median times and the highest memory, and returns the time of the undo. */
function report(
  label: number,
  rows: number,
  results: readonly Awaited<ReturnType<typeof measure>>[],
): number {
  const mistakeMs = median(results.map(({ mistakeMs }) => mistakeMs));
  const undoMs = median(results.map(({ undoMs }) => undoMs));
  const cells = [
    label,
    rows,
    (mistakeMs / 1_000).toFixed(2),
    (undoMs / 1_000).toFixed(1),
    (undoMs / mistakeMs).toFixed(1),
    Math.max(...results.map(({ commandMb }) => commandMb)).toFixed(0),
    Math.max(...results.map(({ serverMb }) => serverMb)).toFixed(0),
  ];
  print(`| ${cells.join(" | ")} |`);
  return undoMs;
}
