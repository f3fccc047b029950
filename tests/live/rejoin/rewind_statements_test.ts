/**
 * Each kind of statement on each series that rewinds: either the rewind leaves the server as it was
 * before, so that the statement can be repeated, or it is refused.
 */
import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { openOfflineBinlog } from "../../../agent/features/data/rewind/offline_binlog.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import {
  connectAsRoot,
  openForWrites,
  type Sandbox,
  startSandbox,
} from "../../../sandbox/sandbox.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { cutOf } from "../../../mysql/binary_log/tail.ts";
import { ownedOf } from "../../../mysql/facts/poll.ts";
import { count, emptySet, parse } from "../../../mysql/gtid.ts";
import { directoriesOf } from "../../../mysql/server/server_variables.ts";
import { LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { replicationAccounts, waitingCommits } from "../support/waiting_commits.ts";
import { type Case, concurrent, exclusive, refused } from "./rewind_statements.ts";

const limits = { deadlineMs: 120_000 };
const semiSync = [
  "plugin_load_add=semisync_source.so",
  "loose_rpl_semi_sync_source_timeout=1000000000",
];

Deno.test("each kind of statement is rewound or refused", (test) => allStatements(test));

for (const series of ["8.0", "8.4"] as const) {
  await testWithSeries(
    `each kind of statement is rewound or refused on ${series}`,
    { series: [series] },
    (test, [mysqld]) => allStatements(test, mysqld),
  );
}

await testWithSeries(
  "a former primary on 8.4 applies the CREATE DATABASE that it has rewound",
  { series: ["8.4"] },
  async (_, [mysqld = ""]) => {
    await using cluster = await startCluster({ mysqld });
    const former = await cluster.waitHealthy();
    await using _sessions = await waitingCommits(former, ["CREATE DATABASE shop"]);
    await former.signalServer("SIGKILL");
    const next = await cluster.waitForPrimary({ except: former });
    await next.sql(`ALTER USER ${await replicationAccounts(next)} ACCOUNT UNLOCK`);
    await next.sql("CREATE DATABASE shop", "CREATE TABLE shop.t (a INT PRIMARY KEY) SELECT 1 AS a");
    await cluster.waitHealthy();
    await assertSameData(cluster.nodes);
  },
);

async function allStatements(test: Deno.TestContext, mysqld?: string): Promise<void> {
  await using server = await LabServer.start(1, semiSync, mysqld);
  const { sandbox } = server;
  await openForWrites(sandbox);
  // The largest round is last, because each start and comparison would take longer after it.
  for (const [round, cases] of [...exclusive.map((one) => [one]), concurrent].entries()) {
    const name = cases.length === 1 ? cases.flat().at(-1) : "schemas, tables and other objects";
    if (!await test.step(`rewound: ${name}`, () => rewinds(sandbox, named(cases, round)))) return;
  }
  await test.step("refused", async () => {
    const cases = named(refused, "r");
    await prepare(sandbox, cases);
    const { end } = await crashWhileWaiting(sandbox, cases);
    const accepted = cases.filter((_, index) => !end.last[index]?.blocker);
    assert.deepEqual(accepted.map(({ statement }) => statement), []);
  });
}

type Named = ReturnType<typeof named>;

function named(cases: readonly Case[], round: number | string) {
  return cases.map((statements, index) => {
    const schema = `case_${round}_${index}`;
    const setup = ["CREATE DATABASE $", "USE $", ...statements]
      .map((sql) => sql.replaceAll("$", schema));
    return { schema, statement: setup.pop() ?? "", setup };
  });
}

async function prepare(sandbox: Sandbox, cases: Named): Promise<void> {
  await using root = await connectAsRoot(sandbox);
  for (const sql of cases.flatMap(({ setup }) => setup)) await root.query(sql, limits);
}

async function rewinds(sandbox: Sandbox, cases: Named): Promise<void> {
  await prepare(sandbox, cases);
  const before = await contentsOf(sandbox);
  const { log, end, waiting } = await crashWhileWaiting(sandbox, cases);
  const cut = cutOf(end, waiting);
  assert.ok(cut.kind === "cut", JSON.stringify(cut.kind === "refused" && cut.reason));
  await log.cut(cut);
  await startSandbox(sandbox, limits);
  await openForWrites(sandbox);
  assert.deepEqual(await contentsOf(sandbox), before);
  await using root = await connectAsRoot(sandbox);
  for (const { schema, statement } of cases) {
    await root.query(`USE ${schema}`, limits);
    await root.query(statement, limits);
  }
}

/** The statements are at the end of the binary log, in order. No replica is connected. */
async function crashWhileWaiting(sandbox: Sandbox, cases: Named) {
  await using root = await connectAsRoot(sandbox);
  await root.query("SET GLOBAL rpl_semi_sync_source_enabled = ON", limits);
  const sessions: Promise<unknown>[] = [];
  let waiting = emptySet;
  for (const { schema, statement } of cases) {
    const session = await connectAsRoot(sandbox);
    await session.query(`USE ${schema}`, limits);
    let ended: unknown = null;
    const result = session.query(statement, limits).then(() => "no error", (error) => error);
    sessions.push(result.then((end) => (ended = end, session.closed)));
    await waitFor(async () => {
      const [row] = await root.query("SELECT @@GLOBAL.gtid_owned AS owned", limits);
      waiting = parse(ownedOf(String(row?.owned)));
      return ended !== null || Number(count(waiting)) === sessions.length;
    });
    assert.equal(ended, null, `${statement} did not wait: ${ended}`);
  }
  // A commit gets its GTID before it is written. This statement waits for that write.
  await root.query("SHOW BINARY LOGS", limits);
  const process = await sandbox.server.identify();
  assert.ok(process);
  sandbox.server.kill(process);
  assert.ok(await sandbox.server.waitGone(process, limits.deadlineMs));
  await Promise.all(sessions);
  const options = new Map([["datadir", sandbox.dataDirectory], ["log_bin", "binlog"]]);
  const directories = directoriesOf(options);
  assert.ok(directories);
  const keepIn = sandbox.directory;
  const refusal = () => Promise.resolve(null);
  const log = await openOfflineBinlog({ directories, keepIn, date: String, refusal });
  return { log, end: await log.end(cases.length), waiting };
}

/** The definitions, rows, accounts, files and GTIDs, one on each line. */
async function contentsOf(sandbox: Sandbox): Promise<readonly string[]> {
  await using root = await connectAsRoot(sandbox);
  const files = await readdir(sandbox.dataDirectory, { recursive: true });
  const lines = files.filter((path) => /^(case_|aux)/.test(path));
  const read = async (sql: string) => {
    const rows = await root.query(sql, limits);
    lines.push(...rows.map((row) => JSON.stringify(row)));
    return rows;
  };
  const own = (columns: string, table: string, name: string) =>
    read(`SELECT ${columns} FROM information_schema.${table} WHERE ${name} LIKE 'case%'`);
  const tables = await own("CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) AS t", "TABLES", "TABLE_SCHEMA");
  for (const { t } of tables) {
    for (const verb of ["SHOW CREATE", "CHECKSUM", "CHECK"]) await read(`${verb} TABLE ${t}`);
  }
  for (const table of ["SCHEMATA", "SCHEMATA_EXTENSIONS"]) await own("*", table, "SCHEMA_NAME");
  for (const kind of ["ROUTINE", "TRIGGER", "EVENT"]) await own("*", `${kind}S`, `${kind}_SCHEMA`);
  await own("NAME, STATE, AUTOEXTEND_SIZE", "INNODB_TABLESPACES", "NAME");
  for (const table of ["user", "db", "role_edges"]) await read(`SELECT * FROM mysql.${table}`);
  // The rewind replaces the server_uuid, but the earlier GTIDs stay.
  await read("SELECT @@GLOBAL.gtid_executed");
  return lines.sort();
}
