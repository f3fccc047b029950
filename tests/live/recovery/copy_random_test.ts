/**
 * Copies generated tables between two servers, in several time zones. The comparison uses no code of
 * xenon: MySQL's ibd2sdi reads the data dictionary, and plain queries read the rows and indexes.
 *
 * XENON_TABLES sets the number of tables for each time zone, and XENON_SEED their content.
 */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { connectAsRoot } from "../../../sandbox/sandbox.ts";
import { Random } from "../../sim/random.ts";
import { testWithSeries } from "../support/series.ts";
import { copy, labZone, type Servers } from "./copy_steps.ts";
import { type RandomTable, randomTable, seedStatements } from "./random_tables.ts";
import { RecoveryLab } from "./recovery_lab.ts";

const seed = Number(Deno.env.get("XENON_SEED") ?? 1);
const tableCount = Number(Deno.env.get("XENON_TABLES") ?? 12);
const settings = [
  "time_zone = '+09:00'",
  "time_zone = 'Lab', GLOBAL div_precision_increment = 9, GLOBAL lc_time_names = 'de_DE'",
  "time_zone = '-03:30', GLOBAL default_week_format = 3, GLOBAL sql_mode = 'PAD_CHAR_TO_FULL_LENGTH'",
];

await testWithSeries(
  `generated tables are copied exactly (seed ${seed})`,
  { series: ["8.0"] },
  async (t, [older]) => {
    assert.ok(
      tableCount >= 1 && Number.isInteger(seed),
      "XENON_TABLES and XENON_SEED must be numbers",
    );
    const ibd2sdi = `${dirname(older!)}/ibd2sdi`;
    const random = new Random(seed);
    for (const mysqld of [await findMysqld(), older!]) {
      await using lab = new RecoveryLab(mysqld);
      const [source, primary] = await Promise.all([lab.server(), lab.server()]);
      for (const server of [source, primary]) await server.sql(...labZone);
      for (const [index, setting] of settings.entries()) {
        const round = { random: random.fork(), schema: `s${index}`, ibd2sdi };
        for (const server of [source, primary]) await server.sql(`SET GLOBAL ${setting}`);
        await t.step(
          `MySQL ${source.sandbox.version.major}.${source.sandbox.version.minor}, ${setting}`,
          () => copyAndCompare({ source, primary }, round),
        );
      }
    }
  },
);

interface Round {
  readonly random: Random;
  readonly schema: string;
  readonly ibd2sdi: string;
}

async function copyAndCompare(servers: Servers, round: Round): Promise<void> {
  const { source, primary } = servers;
  const { random, schema } = round;
  const tables = Array.from(
    { length: tableCount },
    (_, at) => randomTable(random, `t${at}`, at === 0 ? undefined : `t${random.below(at)}`),
  );
  await source.sql(
    `CREATE DATABASE ${schema} CHARACTER SET utf8mb4`,
    `USE ${schema}`,
    ...seedStatements,
    ...tables.flatMap(({ statements }) => statements),
  );
  // Like a restored server.
  await source.sql("SET GLOBAL super_read_only = ON");
  const printed = await copy(servers, [schema]).finally(() =>
    source.sql("SET GLOBAL read_only = OFF")
  );
  assert.match(printed, /^(Copied .*\n)+$/);
  for (const table of tables) {
    for (const read of [dictionaryOf, contentOf]) {
      const [found, expected] = await Promise.all([
        read(primary, table, round),
        read(source, table, round),
      ]);
      try {
        assert.deepEqual(found, expected);
      } catch (cause) {
        throw new Error(table.statements.join(";\n"), { cause });
      }
    }
  }
}

/** These record where and when a table was created, and the wording of its statement. */
const incidental =
  /^(created|last_altered|se_private_(id|data)|is_explicit_collation|is_generated|mysql_version_id)$/;

async function dictionaryOf(
  server: ArchivedServer,
  { name }: RandomTable,
  { schema, ibd2sdi }: Round,
) {
  await using connection = await connectAsRoot(server.sandbox);
  await connection.query(`FLUSH TABLES ${schema}.${name} FOR EXPORT`, { deadlineMs: 60_000 });
  const args = ["--type=1", `${server.sandbox.dataDirectory}/${schema}/${name}.ibd`];
  const { stdout } = await new Deno.Command(ibd2sdi, { args }).output();
  const [, { object }] = JSON.parse(
    new TextDecoder().decode(stdout),
    (key, value) => {
      if (incidental.test(key)) return undefined;
      return key === "default_value_utf8" ? value.trimEnd() : value;
    },
  );
  assert.equal(object.dd_object.name, name);
  return object.dd_object;
}

/** With the server's own settings. */
async function contentOf(server: ArchivedServer, table: RandomTable, { schema }: Round) {
  const { name, shown, indexed } = table;
  await using connection = await connectAsRoot(server.sandbox);
  const query = (sql: string) => connection.query(sql, { deadlineMs: 60_000 });
  await query(`USE ${schema}`);
  for (const { index, expression } of indexed) {
    const values = await query(
      `SELECT ${expression} AS value, COUNT(*) AS count FROM ${name} USE INDEX () GROUP BY 1`,
    );
    for (const { value = null, count } of values) {
      const literal = /^-?[\d.]+$/.test(String(value)) && expression.startsWith("(") ? value : "?";
      const found = await connection.query(
        `SELECT COUNT(*) AS count FROM ${name} FORCE INDEX (${index}) WHERE ${literal} <=> ${expression}`,
        { deadlineMs: 60_000, values: literal === "?" ? [value] : [] },
      );
      assert.deepEqual(found, [{ count }], `${table.statements[0]}: ${index} = ${value}`);
    }
  }
  assert.equal((await query(`CHECK TABLE ${name}`))[0]?.["Msg_text"], "OK");
  return await query(
    `SELECT ${shown.map((sql, at) => `${sql} AS v${at}`)} FROM ${name} ORDER BY id`,
  );
}
