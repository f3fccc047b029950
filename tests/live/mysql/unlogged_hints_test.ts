/** What a real server's performance_schema shows of sessions that set sql_log_bin. */
import assert from "node:assert/strict";
import { openForWrites } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { disableBinaryLog } from "../../../mysql/plans/statements.ts";
import { setLogBin } from "../../../mysql/sql/binary_logging.ts";
import { tableLabel } from "../../../mysql/verify/table.ts";
import {
  readActivity,
  readHint,
  readHintThreads,
  readWrittenTables,
  recordsDigests,
} from "../../../mysql/verify/unlogged_hints.ts";
import { connectAsXenon, LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";

const limit = { deadlineMs: 60_000 };
const forget = "TRUNCATE performance_schema.events_statements_summary_by_digest";
const unfinished = "SELECT 1 FROM performance_schema.events_statements_current " +
  "WHERE SQL_TEXT = 'DO 0' AND END_EVENT_ID IS NULL";

Deno.test("hints of unlogged writes", () => run());
for (const series of ["5.7", "8.0", "8.4"] as const) {
  await testWithSeries(`hints on ${series}`, { series: [series] }, (_, [mysqld]) => run(mysqld));
}

async function run(mysqld?: string): Promise<void> {
  await using server = await LabServer.start(1, ["performance_schema_digests_size=200"], mysqld);
  await openForWrites(server.sandbox);
  await using agent = await connectAsXenon(server.sandbox);
  await using client = await connectAsXenon(server.sandbox);
  const query = (sql: string) => agent.query(sql, limit);
  const execute = async (...statements: readonly string[]) => {
    // The server records a statement after it has sent the result, and before it starts the next.
    for (const sql of [...statements, "DO 0"]) await client.query(sql, limit);
    await waitFor(async () => (await query(unfinished)).length === 0);
  };
  const names = ["emptied", "inserted", "routine", "updated"];
  await execute(
    "CREATE DATABASE d",
    ...[...names, "untouched"].map((name) => `CREATE TABLE d.${name} (id INT)`),
    "CREATE PROCEDURE d.p() INSERT INTO d.routine VALUES (1)",
    forget,
    "SET @saved = @@sql_log_bin",
  );
  assert.equal(await readHint(query, 1), null);
  for (const [sql, value] of [[disableBinaryLog.sql, "0"], [setLogBin(true), "1"]] as const) {
    await execute(sql);
    const [row] = await client.query("SELECT @@SESSION.sql_log_bin AS value", limit);
    assert.equal(String(row?.value), value);
    assert.equal(await readHint(query, 1), null, sql);
    assert.deepEqual(await readHintThreads(query), [], sql);
  }
  const spellings = [
    ["SET @@SESSION.SQL_LOG_BIN= 0", true],
    ["set sql_log_bin=off", false],
    ["/*!32316 SET @old = 1, LOCAL Sql_Log_Bin := 0 */", false],
  ] as const;
  for (const [sql, fromDump] of spellings) {
    await execute(forget, sql);
    assert.equal((await readHint(query, 1))?.fromDump, fromDump, sql);
  }
  assert.equal(await readHint(query, Math.ceil(Date.now() / 1_000) + 5), null);

  const threads = await readHintThreads(query);
  const activity = await readActivity(query, threads);
  assert.equal(activity.size, 1);
  assert.deepEqual(await readActivity(query, threads), activity);
  assert.deepEqual(await readWrittenTables(query, 1), []);
  await execute(
    "TRUNCATE d.emptied",
    "INSERT d.inserted VALUES (1)",
    "CALL d.p()",
    "USE d",
    "UPDATE updated SET id = 1",
  );
  assert.notDeepEqual(await readActivity(query, threads), activity);
  const written = (await readWrittenTables(query, 1)).map(tableLabel);
  assert.deepEqual(
    written.filter((name) => name !== "d.p").sort(),
    names.map((name) => `d.${name}`),
  );

  assert.ok(await recordsDigests(query));
  await execute(...Array.from({ length: 200 }, (_, at) => `SELECT 1 AS c${at}`));
  assert.ok(!await recordsDigests(query));
}
