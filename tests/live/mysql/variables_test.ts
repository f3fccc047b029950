/** The table of server variables against real servers. */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import { connectAsRoot, findFreePorts, runStatements } from "../../../sandbox/sandbox.ts";
import { run } from "../../../lib/process.ts";
import { has } from "../../../mysql/capabilities.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { readOnlyStartOptions } from "../../../mysql/server/start_options.ts";
import { literal } from "../../../mysql/variables/corrections.ts";
import { assess, canonicalName, isClassified, namesWhere } from "../../../mysql/variables/table.ts";
import { LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";

async function checkTable(mysqld: string): Promise<void> {
  const version = await versionOf(mysqld);
  const lines = [
    ...readOnlyStartOptions(version).map((option) => option.slice(2)),
    ...has(version, "the plugin clone") ? ["plugin_load_add=mysql_clone.so"] : [],
    ...["loose_mysqlx=ON", "loose_mysqlx_bind_address=127.0.0.1", "loose_mysqlx_socket="],
    `loose_mysqlx_port=${findFreePorts(1)[0]}`,
    "skip_name_resolve=ON",
  ];
  await using server = await LabServer.start(1, lines, mysqld);
  const sql = (statement: string) => runStatements(connectAsRoot(server.sandbox), statement);
  const rows = [
    ...await sql("SHOW SESSION VARIABLES"),
    ...await sql("SHOW GLOBAL VARIABLES"),
  ];
  const variables = new Map(rows.map((row) => [String(row.Variable_name), String(row.Value)]));
  assert.ok(variables.size > 500);
  const help = await run([mysqld, "--no-defaults", "--verbose", "--help"], {
    deadlineMs: 60_000,
  });
  const options: string[] = help.stdoutTail.match(/(?<=^ {2}(?:-., )?--)[\w-]+/gm) ?? [];
  assert.ok(options.includes("binlog-ignore-db"));
  const unlisted = [...variables.keys(), ...options]
    .filter((name) => !isClassified(name));
  assert.deepEqual(unlisted, [], "add these to the table in mysql/variables/");
  const known = new Set([...variables.keys()].map(canonicalName));
  assert.deepEqual(namesWhere(({ option }) => option).filter((name) => known.has(name)), []);
  const assessed = assess(variables);
  assert.deepEqual(assessed.flatMap(({ problem }) => problem ?? []), [], "a default is unsafe");
  for (const { name, entry: { live, value = "" } } of assessed) {
    if (live) await sql(`SET GLOBAL ${name} = ${literal(value)}`);
  }
}

const name = "the table has every variable and option, and its online remedies work";

Deno.test(name, async () => await checkTable(await findMysqld()));

for (const series of ["8.0", "8.4", "5.7"] as const) {
  await testWithSeries(
    `${name} on ${series}`,
    { series: [series] },
    (_, [mysqld = ""]) => checkTable(mysqld),
  );
}
