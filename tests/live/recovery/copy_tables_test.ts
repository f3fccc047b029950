/** Copies tables with every kind of column between two servers. */
import assert from "node:assert/strict";
import { differenceOf, readDefinition } from "../../../backup/table_import/definition.ts";
import { readTargets } from "../../../backup/restore/table_names.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { connectAsXenon } from "../support/lab.ts";
import { TableReader } from "../../../mysql/verify/table_reader.ts";
import { has } from "../../../mysql/capabilities.ts";
import { copy, labZone, type Servers } from "./copy_steps.ts";
import { RecoveryLab } from "./recovery_lab.ts";

const odd = "`a,b.c``d ?é$&`";
const schema = [
  "SET time_zone = '+09:00', sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES'",
  "CREATE DATABASE shop CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
  "USE shop",
  `CREATE TABLE types (id SERIAL, d DECIMAL(65,30), f FLOAT, g DOUBLE, b BIT(64), e ENUM('2','1'),
    s SET('2','1'), y YEAR, day DATE, t TIME(6), stamp TIMESTAMP(6) NULL, l CHAR(5) CHARSET latin1,
    u TEXT CHARSET utf16, bytes BINARY(3), j JSON, p POINT, z INT(5) ZEROFILL,
    hidden INT DEFAULT 1 /*!80023 INVISIBLE */, v DOUBLE AS (g / 2), w INT AS (z + 1) STORED
    /*!90000 , vec VECTOR(2) */)`,
  `INSERT INTO types (id, d, f, g, b, e, s, y, day, t, stamp, l, u, bytes, j, p, z, hidden) VALUES
    (0, 1 / 3, 1.2345678, 1e0 / 3, ~0, '1', '1', 0, '2020-02-31', '-838:59:58.5', NOW(6), 'é''\\\\', '😀',
      X'00FF', JSON_OBJECT('price', 1.50, 'a"😀: [', JSON_ARRAY(CAST('true' AS JSON), NULL, 0.1e0, RAND(), 1e300, ~0)),
      ST_GeomFromText('POINT(1 2)', 4326), 7, 2),
    (9007199254740993, 0, 3.402823466e38, 5e-324, 0, 'invalid', '', 2155, 0, 0, 0, '', '', '', 'null', NULL, 0, NULL)`,
  "INSERT INTO types (j) VALUES (NULL), (CAST(2.50 AS JSON)), (JSON_ARRAY(NOW())), ('{\"é\": [1.0, 2]}')",
  "UPDATE types SET z = z /*!90000 , vec = STRING_TO_VECTOR('[1.1,2]') */ WHERE id = 0",
  "CREATE TABLE days (stamp TIMESTAMP NULL, day DATE AS (DATE(stamp)) STORED)",
  "INSERT INTO days (stamp) VALUES ('2020-01-01 01:00'), ('2020-09-14 06:00'), ('2020-09-14 07:00'), (0), (NULL)",
  "CREATE TRIGGER live AFTER DELETE ON days FOR EACH ROW DELETE FROM `shop`.audit",
  `CREATE TABLE ${odd} (${odd} INT) PARTITION BY HASH (${odd}) PARTITIONS 2`,
  `INSERT INTO ${odd} VALUES (1), (1), (NULL)`,
  "CREATE TABLE large (id SERIAL, value LONGBLOB, j JSON)",
  `INSERT INTO large VALUES (1, REPEAT(RANDOM_BYTES(1000), @@max_allowed_packet DIV 1800),
    JSON_ARRAY(REPEAT('é', 600000)))`,
  "CREATE TABLE customers (id INT PRIMARY KEY)",
  "CREATE TABLE audit (id SERIAL, note TEXT)",
  `CREATE TABLE orders (id INT PRIMARY KEY CHECK (id > 0), customer INT,
    note CHAR(1) CHARSET latin1 CHECK (note <> CONCAT('é', 'e')),
    rate FLOAT NOT NULL DEFAULT 1.2345678, due TIMESTAMP NULL DEFAULT '2020-01-01', previous INT,
    FOREIGN KEY (customer) REFERENCES customers (id) ON DELETE CASCADE,
    CONSTRAINT ${odd} FOREIGN KEY (previous) REFERENCES orders (id))`,
  "CREATE TRIGGER a AFTER INSERT ON shop.orders FOR EACH ROW INSERT INTO audit (note) VALUES ('it''s é?\\\\')",
  "SET sql_mode = 'ANSI'",
  `CREATE TRIGGER "for each row" AFTER INSERT ON orders FOR EACH ROW PRECEDES a
    BEGIN INSERT INTO "audit" (note) VALUES ('a' || 'b'); END`,
  "INSERT INTO customers VALUES (1), (2)",
  "INSERT INTO orders (id, customer, previous) VALUES (2, 1, NULL), (1, 2, 2)",
  "CREATE TABLE many (id SERIAL, note CHAR(36))",
  "INSERT INTO many VALUES ()",
  ...Array(17).fill("INSERT INTO many (note) SELECT UUID() FROM many"),
];

Deno.test("tables are copied", async (t) => {
  await using lab = new RecoveryLab(await findMysqld());
  const [source, primary] = await Promise.all([lab.server(), lab.server()]);
  for (const server of [source, primary]) await server.sql(...labZone);
  await source.sql(...schema);
  await primary.sql("SET GLOBAL autocommit = 0 /*!80013 , GLOBAL sql_require_primary_key = ON */");
  await t.step("a schema arrives unchanged", () => copySchema({ source, primary }));
  await t.step(
    "nothing is replaced, and missing parents are counted",
    () => copyBeside({ source, primary }),
  );
  await t.step("what cannot be exact is refused", () => refuse({ source, primary }));
  await t.step("views, routines and events arrive too", () => copyObjects({ source, primary }));
  await t.step("earlier statements leave their effects", () => copyAltered({ source, primary }));
  await t.step("a failed copy leaves no table", () => fail({ source, primary }));
});

/** What no checksum covers. */
async function definitions(node: ArchivedServer): Promise<string> {
  const tables = ["types", "orders", odd].map((name) => `SHOW CREATE TABLE shop.${name}`);
  const rows = await Promise.all([
    ...tables,
    "SHOW CREATE DATABASE shop",
    `SELECT TRIGGER_NAME, ACTION_ORDER, ACTION_STATEMENT, SQL_MODE, DEFINER, EVENT_OBJECT_TABLE
      FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = 'shop' ORDER BY 1`,
  ].map((sql) => node.sql(sql)));
  return JSON.stringify(rows, null, 1).replace(/ (CHARACTER SET|COLLATE) \w+/g, "").replaceAll(
    "\\n",
    "\n",
  );
}

async function copySchema({ source, primary }: Servers): Promise<void> {
  const jsonAsText = !has(source.sandbox.version, "the function JSON_TABLE");
  const printed = await copy({ source, primary }, ["shop"], { jsonAsText });
  assert.match(printed, jsonAsText ? /^Warning: .*\n(Copied .*\n)+$/ : /^(Copied .*\n)+$/);
  await primary.sql("SET GLOBAL autocommit = 1");
  await assertSameData([source.sandbox, primary.sandbox], { catchUpSeconds: 0 });
  assert.equal(await definitions(primary), await definitions(source));
  await primary.sql("INSERT INTO shop.orders (id, customer, previous) VALUES (3, 1, 1)");
  const notes = await primary.sql("SELECT note FROM shop.audit ORDER BY id LIMIT 4, 9");
  assert.deepEqual(notes.map(({ note }) => note), ["ab", "it's é?\\"]);
  await assert.rejects(
    primary.sql("INSERT INTO shop.orders (id, customer, previous) VALUES (4, 1, 9)"),
    /foreign key/,
  );
}

async function copyBeside(servers: Servers): Promise<void> {
  const tables = ["orders", "Orders"].map((name) => ({ schema: "shop", name }));
  assert.deepEqual(
    await readTargets((sql) => servers.primary.sql(sql), { schemas: ["shop"], tables }),
    { nameMode: "0", existing: [tables[0]], readOnlySchemas: [], copySession: null },
  );
  await assert.rejects(copy(servers, ["shop.orders"]), /The table shop.orders exists/);
  await assert.rejects(copy(servers, ["shop.typo"]), /^Error: shop\.typo /);
  const printed = await copy(servers, ["shop.orders", `shop.${odd}`], { into: "old $& shop" });
  assert.match(printed, /Not copied: .*foreign key.* shop\.customers\n(Copied .*\n){2}/);
  assert.match(
    await copy(servers, ["shop.days"], { into: "side" }),
    /Not copied: [^\n]*trigger shop\.live.* 0 triggers/s,
  );
  await servers.primary.sql("RENAME TABLE shop.orders TO shop.bad");
  await assert.rejects(copy(servers, ["shop.orders"]), /trigger shop\.for each row .*--into/);
  await servers.primary.sql("DROP TABLE shop.bad", "DELETE FROM shop.customers WHERE id = 2");
  assert.match(
    await copy(servers, ["shop"]),
    /Warning: .*shop\.customers.* 1 row\nCopied shop.orders.*\n$/,
  );
}

async function fail(servers: Servers): Promise<void> {
  const { primary, source } = servers;
  const tables = async () => (await primary.sql("SHOW TABLES FROM other")).flatMap(Object.values);
  const during = (step: string, table: string, fault: () => Promise<unknown>) =>
    copy(servers, [table], {
      into: "other",
      progress: async (line) => void (line.startsWith(step) && await fault()),
    });
  const excluded = [{ schema: "shop", name: "audit", engine: "MyISAM" }];
  await assert.rejects(copy(servers, ["shop"], { into: "other", excluded }), /lacks the rows/);
  await assert.rejects(
    during("Copying", "shop.many", () => copy(servers, ["shop"])),
    /Another copy/,
  );
  // An applier would reject this table.
  await source.sql(
    "SET innodb_strict_mode = OFF",
    `CREATE TABLE shop.old (${Array.from({ length: 40 }, (_, n) => `c${n} BINARY(255)`)})`,
  );
  await assert.rejects(copy(servers, ["shop.old"]), /Row size too large/);
  const change = async () => primary.sql(`UPDATE other.${await tables()} SET note = '' LIMIT 1`);
  await assert.rejects(during("Comparing", "shop.audit", change), /another checksum/);
  const create = () => primary.sql("CREATE TABLE other.audit (id INT PRIMARY KEY)");
  await assert.rejects(during("Renaming", "shop.audit", create), /already exists/);
  // The source's query is still running, because its rows are read on demand.
  await assert.rejects(
    during("Copying shop.many: 2000 ", "shop.many", async () => {
      const [row] = await source.sql(
        "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'SELECT CAST%'",
      );
      await source.sql(`KILL ${row?.["ID"]}`);
    }),
    /lost|interrupted/i,
  );
  assert.deepEqual(await tables(), ["audit"]);
}

async function refuse(servers: Servers): Promise<void> {
  const { source, primary } = servers;
  await source.sql(
    "CREATE DATABASE exact CHARACTER SET utf8mb4",
    "USE exact",
    "CREATE TABLE dates (j JSON)",
    "INSERT INTO dates VALUES (JSON_ARRAY(CURDATE())), (JSON_OBJECT('price', 1.5))",
    "CREATE TABLE prices LIKE dates",
    "INSERT INTO prices VALUES (JSON_OBJECT('price', 1.5))",
  );
  const { version } = source.sandbox;
  if (!has(version, "the function JSON_TABLE")) {
    await assert.rejects(copy(servers, ["exact.prices"]), /accept that with --json-as-text/);
  }
  assert.match(
    await copy(servers, ["exact"], { jsonAsText: true }),
    /^Warning: .*exact.dates.j became .*\nWarning: .*exact.prices.j became /,
  );
  if (!has(version, "expressions in the data dictionary")) return;
  await source.sql(
    "CREATE TABLE exact.days (id SERIAL, stamp TIMESTAMP, KEY ((DATE(stamp))))",
    "INSERT INTO exact.days (stamp) VALUES ('2020-01-01 01:00'), ('2020-01-01 23:00')",
    "CREATE TABLE exact.moods (id SERIAL, mood ENUM('😀', 'b'), CONSTRAINT c CHECK (mood <> '😁'))",
    "SET time_zone = '-11:00'",
    "CREATE TABLE exact.elsewhere (stamp TIMESTAMP, day DATE AS (DATE(stamp)) STORED)",
    "INSERT INTO exact.elsewhere (stamp) VALUES ('2020-01-01 12:00')",
  );
  await assert.rejects(copy(servers, ["exact.elsewhere"]), /another checksum.*another time_zone/);
  const changeZone = async (line: string) =>
    void (line.startsWith("Checking") && await primary.sql("SET GLOBAL time_zone = '-11:00'"));
  await assert.rejects(
    copy(servers, ["exact.days"], { progress: changeZone }),
    /index exact.days.functional_index would not find/,
  );
  await primary.sql("SET GLOBAL time_zone = 'Lab'");
  const names = await primary.sql("SHOW TABLES FROM exact");
  assert.deepEqual(names.flatMap(Object.values), ["dates", "prices"]);
  // SHOW CREATE TABLE prints the same "?" before and after each change.
  await using connection = await connectAsXenon(source.sandbox);
  const reader = await TableReader.open(connection);
  const read = () => readDefinition(reader, { schema: "exact", name: "moods" });
  for (
    const change of [
      "MODIFY mood ENUM('😂', 'b')",
      "DROP CHECK c, ADD CONSTRAINT c CHECK (mood <> '😎')",
    ]
  ) {
    const before = await read();
    await source.sql(`ALTER TABLE exact.moods ${change}`);
    assert.match(differenceOf(before, await read())!, /[😀😁].* became .*[😂😎]/u);
  }
}

const objects = [
  "CREATE DATABASE app CHARACTER SET latin1",
  "USE app",
  "CREATE TABLE app (id INT PRIMARY KEY, note VARCHAR(9) CHARSET utf8mb4)",
  "INSERT INTO app VALUES (1, '😀'), (2, 'b')",
  "CREATE FUNCTION twice(a VARCHAR(9)) RETURNS TEXT DETERMINISTIC RETURN CONCAT(a, a)",
  "ALTER DATABASE app CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
  "CREATE VIEW z AS SELECT id, twice('`app`.') AS t FROM app WHERE note = '😀' WITH CHECK OPTION",
  `CREATE DEFINER = gone@nowhere SQL SECURITY INVOKER VIEW a (n, total) AS
    SELECT z.id, COUNT(*) FROM z LEFT JOIN (SELECT id FROM app WHERE id) AS d USING (id)
    WHERE NOT z.id IN (SELECT 7) GROUP BY 1 UNION SELECT 0, 0`,
  "SET time_zone = '+05:30'",
  "CREATE EVENT purge_all ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' COMMENT 'é' DO DELETE FROM app",
  "SET sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'",
  `CREATE PROCEDURE "it's"(OUT a TEXT) BEGIN /* é */ SET a = 'é\\' || "twice"('b'); END`,
  "SET sql_mode = DEFAULT, NAMES latin1",
  "CREATE PROCEDURE é(OUT a TEXT) COMMENT 'é' SET a = 'é'",
  "CREATE TRIGGER é BEFORE INSERT ON app FOR EACH ROW SET NEW.note = 'é'",
  "CREATE VIEW l AS SELECT 'é' AS e",
];

async function objectsOf(node: ArchivedServer, schema: string): Promise<string> {
  const session = "DEFINER, CHARACTER_SET_CLIENT, COLLATION_CONNECTION";
  const stored = `${session}, SQL_MODE, DATABASE_COLLATION`;
  const rows = await Promise.all([
    `ROUTINE_NAME, ROUTINE_DEFINITION, ROUTINE_COMMENT, ${stored} FROM ROUTINES WHERE ROUTINE_SCHEMA`,
    "SPECIFIC_NAME, PARAMETER_NAME, COLLATION_NAME FROM PARAMETERS WHERE SPECIFIC_SCHEMA",
    `TABLE_NAME, CHECK_OPTION, SECURITY_TYPE, ${session} FROM VIEWS WHERE TABLE_SCHEMA`,
    `EVENT_NAME, EVENT_DEFINITION, EVENT_COMMENT, STARTS, TIME_ZONE, ${stored} FROM EVENTS WHERE EVENT_SCHEMA`,
    `TRIGGER_NAME, ACTION_STATEMENT, ${stored} FROM TRIGGERS WHERE TRIGGER_SCHEMA`,
    "DEFAULT_COLLATION_NAME FROM SCHEMATA WHERE SCHEMA_NAME",
  ].map((sql) => node.sql("USE information_schema", `SELECT ${sql} = '${schema}' ORDER BY 1`)));
  const results = await node.sql(
    `USE ${schema}`,
    "CALL `it's`(@a)",
    "CALL é(@b)",
    "SELECT @a, @b, a.*, z.*, l.* FROM a, z, l ORDER BY n",
  );
  return JSON.stringify([rows, results], null, 1);
}

async function copyObjects(servers: Servers): Promise<void> {
  const { source, primary } = servers;
  await source.sql(...objects);
  const expected = await objectsOf(source, "app");
  for (const into of ["app", "beside"]) {
    assert.match(await copy(servers, ["app"], { into }), /^(Copied .*\n){8}$/);
    assert.equal(await objectsOf(primary, into), expected);
  }
  const events = await primary.sql("SELECT STATUS FROM information_schema.EVENTS");
  assert.deepEqual(events.flatMap(Object.values), ["DISABLED", "DISABLED"]);
  await primary.sql("DELETE FROM app.app", "DROP VIEW app.a", "ALTER VIEW app.l AS SELECT 1 AS e");
  assert.equal((await primary.sql("SELECT * FROM beside.z")).length, 1);
  await source.sql(
    "USE app",
    "CREATE TABLE dropped (id INT)",
    "CREATE VIEW broken AS SELECT * FROM dropped",
    "DROP TABLE dropped",
    "CREATE FUNCTION mood() RETURNS ENUM('😀') DETERMINISTIC RETURN 1",
    "CREATE PROCEDURE live() DELETE FROM app.app",
  );
  const printed = await copy(servers, ["app"]);
  for (
    const left of [
      "app.app exists",
      "the function app.mood",
      "the view app.l exists",
      "the view app.broken: ",
    ]
  ) {
    assert.ok(printed.includes(`Not copied: ${left}`), printed);
  }
  assert.match(printed, /\nCopied the procedure app.live\nCopied the view app.a\n$/);
  assert.match(
    await copy(servers, ["app"], { into: "third" }),
    /Not copied: .*app\.live, .*schema app/,
  );
}

const altered = [
  "CREATE DATABASE altered",
  "USE altered",
  "SET foreign_key_checks = OFF",
  `CREATE TABLE zone (id INT PRIMARY KEY, price DOUBLE, rate FLOAT, note CHAR(9) DEFAULT '', parent INT,
    FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE CASCADE) STATS_AUTO_RECALC = 0`,
  "CREATE TABLE parent (ID INT PRIMARY KEY)",
  "INSERT INTO parent VALUES (1)",
  "INSERT INTO zone VALUES (1, 0.123456, 7.777, 'a', 1), (2, -1.005, 1, NULL, NULL)",
  "ALTER TABLE zone MODIFY price DOUBLE(10,2), MODIFY rate FLOAT(10,2), ALTER note DROP DEFAULT",
  "ANALYZE TABLE zone /*!80003 UPDATE HISTOGRAM ON note WITH 7 BUCKETS */ /*!80400 AUTO UPDATE */",
  "/*!50003 CREATE TRIGGER dumped BEFORE UPDATE ON zone FOR EACH ROW SET NEW.note = 'b'; */",
  "CREATE VIEW notes AS SELECT GROUP_CONCAT(note) AS notes, CONCAT(id, '') AS label FROM zone GROUP BY id",
  "CREATE VIEW names AS SELECT TABLE_NAME FROM information_schema.TABLES",
];

async function copyAltered(servers: Servers): Promise<void> {
  const { source, primary } = servers;
  await source.sql(...altered);
  const queries = [
    ...["IS_NULLABLE", "COLUMN_TYPE"].map((field) =>
      `SELECT TABLE_NAME, COLUMN_NAME, ${field} FROM information_schema.COLUMNS
        WHERE TABLE_SCHEMA = 'altered' ORDER BY 1, 2`
    ),
    "SELECT price + 0e0, rate + 0e0 FROM altered.zone",
  ];
  if (has(source.sandbox.version, "histograms")) {
    queries.push(
      "SELECT TABLE_NAME, JSON_REMOVE(HISTOGRAM, '$.\"last-updated\"') FROM information_schema.COLUMN_STATISTICS",
    );
  }
  const read = (node: ArchivedServer) => Promise.all(queries.map((sql) => node.sql(sql)));
  assert.match(await copy(servers, ["altered"]), /^(Copied .*\n){4}$/);
  const expected = await read(source);
  assert.deepEqual(await read(primary), expected);
  // The views and the other table of the foreign key stay in use.
  for (const dropped of ["zone", "parent"]) {
    await assert.rejects(
      primary.sql("INSERT INTO altered.zone (id) VALUES (3)"),
      { errno: 1364 },
    );
    await primary.sql("SET foreign_key_checks = OFF", `DROP TABLE altered.${dropped}`);
    assert.match(
      await copy(servers, ["altered"]),
      /^Not copied: altered\.\w+ .*\nCopied .*\n$/,
    );
    // MySQL resolves such a view again without strict mode, which changes only IS_NULLABLE.
    assert.deepEqual((await read(primary)).slice(1), expected.slice(1));
  }
  const [{ n_rows } = {}] = await primary.sql(
    "SELECT n_rows FROM mysql.innodb_table_stats WHERE table_name = 'zone'",
  );
  assert.equal(Number(n_rows), 2);
  const left = await primary.sql("DELETE FROM altered.parent", "SELECT id FROM altered.zone");
  assert.deepEqual(left, [{ id: 2 }]);
}
