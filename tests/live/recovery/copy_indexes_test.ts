/** Copies tables whose definitions depend on the session that created them. */
import assert from "node:assert/strict";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { copy, type Servers } from "./copy_steps.ts";
import { RecoveryLab } from "./recovery_lab.ts";

const sessions = [
  "SET NAMES utf8mb4",
  "SET NAMES utf8mb4 COLLATE utf8mb4_general_ci",
  "SET NAMES utf8mb4 COLLATE utf8mb4_unicode_ci",
  "SET NAMES utf8mb4 COLLATE utf8mb4_bin",
  "SET NAMES utf8mb3",
  "SET NAMES latin1 COLLATE latin1_german1_ci",
  "SET NAMES binary",
];
const expressions = [
  "SHA2(note, 256)",
  "HEX(id)",
  "DATE_FORMAT(day, '%Y-%m')",
  "CONCAT(id, 'é _utf8mb4''')",
  "CAST(j->>'$.a' AS CHAR(9))",
  "LOWER(note)",
  "CONCAT(old, '-', note)",
  "REPLACE(old, 'a', 'b')",
  "CONCAT(MONTHNAME(day), note)",
];
const columns = "id INT UNSIGNED PRIMARY KEY, note VARCHAR(20) DEFAULT '😀', day DATE, j JSON, " +
  "rate FLOAT DEFAULT 1.2345678, parent INT UNSIGNED, old CHAR(5) CHARSET latin1, " +
  "joined VARCHAR(30) AS (CONCAT(old, note)), KEY (joined)";
const keys = expressions.map((expression, at) => `KEY k${at} ((${expression}))`);
const insert =
  "INSERT INTO t (id, note, day) VALUES (1, 'a', '2020-01-01'), (2, 'b', '2021-02-02')";

Deno.test("a copy does not depend on the settings of xenon's session", async (t) => {
  await using lab = new RecoveryLab(await findMysqld());
  const [source, primary] = await Promise.all([lab.server(), lab.server()]);
  const servers = { source, primary };
  for (const [at, session] of sessions.entries()) {
    await t.step(
      session,
      () => assertCopied(servers, `s${at}`, [session, `ALTER TABLE t ADD ${keys.join(", ADD ")}`]),
    );
  }
  await t.step("each index comes from another session", () =>
    assertCopied(servers, "mixed", [
      ...keys.flatMap((
        key,
        at,
      ) => [sessions.at(-1 - at % sessions.length)!, `ALTER TABLE t ADD ${key}`]),
      "ALTER TABLE t ADD FOREIGN KEY (parent) REFERENCES t (id), ADD FULLTEXT (note)",
      "SET NAMES latin1",
      `ALTER TABLE t ADD UNIQUE ${"u".repeat(64)} (day, (LOWER(note)), (HEX(id + 1)) DESC)`,
      "ALTER TABLE t ADD KEY many ((CAST(j->'$.b' AS CHAR(5) ARRAY)))",
      "SET NAMES utf8mb4",
      "ALTER TABLE t RENAME INDEX k1 TO renommé",
    ]));
  await t.step("a subtraction stays signed", () =>
    assertCopied(servers, "signs", [
      "SET sql_mode = 'NO_UNSIGNED_SUBTRACTION'",
      "ALTER TABLE t ADD KEY ((id - 1))",
    ]));
  await t.step("a foreign key to a table in use keeps the plans", async () => {
    await source.sql(
      "SET NAMES utf8mb4",
      "CREATE TABLE s2.parent (id INT UNSIGNED PRIMARY KEY)",
      "ALTER TABLE s2.t ADD FOREIGN KEY (parent) REFERENCES s2.parent (id)",
    );
    await primary.sql("DROP TABLE s2.t");
    for (const name of ["s2.parent", "s2.t"]) await copy(servers, [name]);
    assert.deepEqual(await plansOf(primary, "s2"), await plansOf(source, "s2"));
  });
  await t.step("a collation that cannot be reproduced is refused", async () => {
    await create(source, "refused", [
      "SET NAMES utf8mb4 COLLATE utf8mb4_bin",
      "ALTER TABLE t ADD KEY two ((CAST(id AS CHAR(5))), (CAST(id AS CHAR(6) CHARSET utf8mb4)))",
    ]);
    await assert.rejects(copy(servers, ["refused"]), /refused\.t\.two .*collation.*mysqldump/);
    assert.deepEqual(await primary.sql("SHOW TABLES FROM refused"), []);
  });
  await t.step("a type that replicas would not reproduce is reported", async () => {
    await create(source, "scale", [
      "SET div_precision_increment = 9",
      "ALTER TABLE t ADD KEY half ((id / 2))",
    ]);
    assert.match(await copy(servers, ["scale"]), /Warning: .*scale\.t\.half .*,4\).*,9\)/);
  });
});

function create(source: ArchivedServer, schema: string, statements: readonly string[]) {
  return source.sql(
    "SET NAMES utf8mb4",
    `CREATE DATABASE ${schema} CHARACTER SET utf8mb4`,
    `USE ${schema}`,
    `CREATE TABLE t (${columns})`,
    insert,
    ...statements,
    "FLUSH TABLES",
  );
}

async function assertCopied(servers: Servers, schema: string, statements: readonly string[]) {
  await create(servers.source, schema, statements);
  assert.match(await copy(servers, [schema]), /^Copied .*\n$/);
  assert.deepEqual(await plansOf(servers.primary, schema), await plansOf(servers.source, schema));
}

/** The order of the indexes, the types of their values, and the indexes that each kind of client can use. */
async function plansOf(server: ArchivedServer, schema: string) {
  const show = (what: string) => server.sql("SET NAMES utf8mb4", `SHOW ${what} FROM ${schema}.t`);
  const order = (await show("INDEX")).map((row) => row.Key_name);
  const types = (await show("EXTENDED FULL COLUMNS")).map((row) => `${row.Type} ${row.Collation}`);
  const plans = [];
  for (const session of sessions) {
    const queries = [...expressions, "CONCAT(old, note)"].map((sql) =>
      `SELECT id FROM ${schema}.t WHERE ${sql} = 'a'`
    );
    const explain = `EXPLAIN FORMAT=TRADITIONAL ${queries.join(" UNION ALL ")}`;
    const rows = await server.sql(session, "FLUSH TABLES", explain);
    plans.push(`${session}: ${rows.map((row) => row.possible_keys)}`);
  }
  return { order, types: types.sort(), plans };
}
