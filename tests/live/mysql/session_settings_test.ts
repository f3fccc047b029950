/** xenon's sessions, and its search of logged statements, on a server with unusual global values. */
import assert from "node:assert/strict";
import { touchesTable } from "../../../backup/archive/statement_text.ts";
import { statementsOf } from "../../../backup/archive/statements.ts";
import { openForWrites, runStatements, type Sandbox } from "../../../sandbox/sandbox.ts";
import { openLogFile } from "../../../mysql/binary_log/files.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { sessionSettings } from "../../../mysql/client/session_settings.ts";
import { connectAsXenon, LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";

const limit = { deadlineMs: 60_000 };

const unusual = {
  sql_mode: "'ANSI,NO_BACKSLASH_ESCAPES'",
  time_zone: "'+05:30'",
  sql_auto_is_null: "ON",
  autocommit: "OFF",
  completion_type: "'RELEASE'",
  transaction_read_only: "ON",
  transaction_isolation: "'SERIALIZABLE'",
  innodb_table_locks: "OFF",
  unique_checks: "OFF",
  foreign_key_checks: "OFF",
  max_execution_time: 100,
  sql_select_limit: 1,
  max_join_size: 1,
  sql_big_selects: "OFF",
  sql_safe_updates: "ON",
  group_concat_max_len: 4,
  max_sort_length: 4,
  sort_buffer_size: 32768,
  wait_timeout: 30,
  lock_wait_timeout: 1,
  innodb_lock_wait_timeout: 1,
  net_read_timeout: 10,
  net_write_timeout: 10,
  sql_buffer_result: "ON",
  optimizer_switch: "'derived_merge=off'",
  lc_messages: "'de_DE'",
  sql_quote_show_create: "OFF",
  show_create_table_verbosity: "ON",
  terminology_use_previous: "'BEFORE_8_0_26'",
  show_gipk_in_create_table_and_information_schema: "OFF",
  // These change the packets that the driver reads.
  session_track_system_variables: "'*'",
  session_track_state_change: "ON",
  session_track_gtids: "'OWN_GTID'",
  session_track_transaction_info: "'CHARACTERISTICS'",
  init_connect: "'SET NAMES latin1'",
};

Deno.test("global values do not reach xenon's sessions", (test) => run(test, []));
for (const series of ["5.7", "8.0", "8.4"] as const) {
  await testWithSeries(`nor do they on MySQL ${series}`, { series: [series] }, run);
}

async function run(test: Deno.TestContext, [mysqld]: readonly string[]): Promise<void> {
  await using server = await LabServer.start(
    1,
    ["loose-skip-character-set-client-handshake", "character_set_server=latin1"],
    mysqld,
  );
  const { sandbox } = server;
  await openForWrites(sandbox);
  await test.step("a table is found under any sql_mode and character set", () => find(sandbox));
  await test.step("an account without privileges gets every setting", () => override(sandbox));
}

async function override(sandbox: Sandbox): Promise<void> {
  await using root = await connectAsXenon(sandbox);
  await root.query("CREATE USER plain IDENTIFIED BY 'plain'", limit);
  const expected = await sessionValues(root);
  const known = (await root.query("SHOW GLOBAL VARIABLES", limit)).map((row) => row.Variable_name);
  for (const [name, value] of Object.entries(unusual)) {
    if (known.includes(name)) await root.query(`SET GLOBAL ${name} = ${value}`, limit);
  }
  const login = { user: "plain", password: "plain", socketPath: sandbox.socket, connectMs: 60_000 };
  await using own = await Connection.connect(login);
  assert.deepEqual(await sessionValues(own), expected);
  assert.deepEqual(await own.query("SELECT SLEEP(0.3) = 0 AS whole, HEX('é') AS hex", limit), [
    { whole: (await root.query("SELECT 1 = 1 AS one", limit))[0]?.one, hex: "C3A9" },
  ]);
  await using application = await Connection.connect({ ...login, asApplication: true });
  for (const [name, value] of Object.entries(expected)) {
    const [row] = await application.query(`SELECT CONCAT(@@SESSION.${name}) AS value`, limit);
    assert.notEqual(row?.value, value, `${name} needs an unusual value in this test`);
  }
}

async function sessionValues(connection: Connection): Promise<Record<string, unknown>> {
  const values: Record<string, unknown> = {};
  for (const { Variable_name: name } of await connection.query("SHOW SESSION VARIABLES", limit)) {
    if (!sessionSettings.some((setting) => setting.name === name)) continue;
    const [row] = await connection.query(`SELECT CONCAT(@@SESSION.${name}) AS value`, limit);
    values[String(name)] = row?.value;
  }
  return values;
}

async function find(sandbox: Sandbox): Promise<void> {
  const truncate = 'TRUNCATE "shop"."caf\xe9"';
  const latin1 = Uint8Array.from(truncate, (character) => character.charCodeAt(0)).toHex();
  const logs = await runStatements(
    connectAsXenon(sandbox),
    "CREATE DATABASE shop",
    "CREATE TABLE shop.café (id INT PRIMARY KEY)",
    "FLUSH BINARY LOGS",
    "SET SESSION sql_mode = 'ANSI'",
    "SET NAMES latin1",
    `SET @truncate = _latin1 X'${latin1}'`,
    "PREPARE emptying FROM @truncate",
    "EXECUTE emptying",
    "SET NAMES utf8mb4",
    'DROP TABLE "shop"."café"',
    'DROP DATABASE "shop"',
    "SHOW BINARY LOGS",
  );
  using file = openLogFile(`${sandbox.dataDirectory}/${logs.at(-1)?.Log_name}`);
  const found: boolean[] = [];
  for (const transaction of file.transactions()) {
    const statements = await statementsOf(file, transaction);
    found.push(statements.some((statement) => touchesTable(statement, "shop.café")));
  }
  assert.deepEqual(found, [true, true, true]);
}
