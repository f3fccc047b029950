/** The row counts of `backup find`, for every column type and binary log format of each MySQL series. */
import assert from "node:assert/strict";
import { deflateRawSync } from "node:zlib";
import { findTransactions, type Match, type Search } from "../../../backup/archive/find.ts";
import { findOnServer } from "../../../backup/archive/find_on_server.ts";
import { indexedStatements } from "../../../backup/archive/statement_index.ts";
import { piecesPerSegment } from "../../../backup/repository/catalog.ts";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { keys, segmentSchema } from "../../../backup/repository/records.ts";
import type { Repository } from "../../../backup/repository/repository.ts";
import { quoteString } from "../../../mysql/sql/quote.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { connectAsXenon } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { RecoveryLab } from "./recovery_lab.ts";
import { find } from "./synthetic_archive.ts";

interface Site {
  readonly server: ArchivedServer;
  readonly repository: Repository;
}

const upTo = (last: number) => Array.from({ length: last + 1 }, (_, index) => index);
const members = (count: number) => upTo(count - 1).map((index) => `'m${index}'`);
const withFractions = (type: string) => upTo(6).map((digits) => `${type}(${digits})`);

/** Each value with the types that accept it. */
const typesByValue: Readonly<Record<string, readonly string[]>> = {
  "1": [
    ...["TINYINT", "SMALLINT", "MEDIUMINT", "INT", "BIGINT", "FLOAT", "DOUBLE", "YEAR"],
    ...[1, 7, 8, 9, 64].map((bits) => `BIT(${bits})`),
    ...upTo(30).map((scale) => `DECIMAL(${2 * scale + 1},${scale})`),
    ...[2, 300].map((count) => `ENUM(${members(count)})`),
    ...[8, 9, 17, 25, 33, 64].map((count) => `SET(${members(count)})`),
    // More than 250 columns change the encoding of their number.
    ...Array(170).fill("TINYINT"),
  ],
  "'2020-01-02'": ["DATE", ...withFractions("DATETIME"), ...withFractions("TIMESTAMP")],
  "'01:02:03'": withFractions("TIME"),
  "''": ["CHAR(0)", "VARCHAR(0)"],
  "REPEAT('x', n % 50)": [
    ...[63, 64, 128, 255].map((length) => `CHAR(${length}) CHARSET utf8mb4`),
    ...["BINARY(255)", "VARBINARY(255)", "VARBINARY(256)"],
    ...["TINYTEXT", "BLOB", "MEDIUMTEXT", "LONGBLOB"],
  ],
  "POINT(n, 1)": ["GEOMETRY"],
  "JSON_ARRAY(n)": Array(9).fill("JSON"),
};

/** Runs the statements in one session, and returns the last transaction as the search finds it. */
async function commit({ server, repository }: Site, ...statements: string[]): Promise<Match> {
  await server.sql("USE shop", ...statements);
  await server.archive(repository);
  return (await find(repository, { limit: 1 })).matches[0]!;
}

async function countEveryType(site: Site): Promise<void> {
  const { major } = site.server.sandbox.version;
  const types = { ...typesByValue, ...major >= 9 && { "TO_VECTOR('[1,2]')": ["VECTOR(4)"] } };
  const columns = Object.entries(types).flatMap(([value, list]) =>
    list.map((type) => ({ type, value }))
  );
  await commit(
    site,
    `CREATE TABLE every (id INT PRIMARY KEY, large LONGBLOB, doc JSON,
      ${columns.map(({ type }, at) => `c${at} ${type} NULL`)}, twice INT AS (id * 2)
      /*!80017 , KEY ((id + 1)), KEY ((CAST(doc->'$.list' AS UNSIGNED ARRAY))) */)`,
  );
  const changes = [
    `INSERT INTO every (id, large, doc, ${columns.map((_, at) => `c${at}`)})
      SELECT n, REPEAT('x', IF(n = 2, 1100000, n)),
        JSON_OBJECT('a', 1, 'list', JSON_ARRAY(n), 'text', REPEAT('x', 200)),
        ${columns.map(({ value }, at) => `IF((n + ${at}) % 7, ${value}, NULL)`)}
      FROM ${sequence(2)}`,
    "SAVEPOINT here",
    "UPDATE every SET doc = JSON_SET(doc, '$.a', IF(id % 3, 2, REPEAT('y', 99))) WHERE id < 40",
    "UPDATE every SET c0 = 5 WHERE id < 3",
    "DELETE FROM every",
  ];
  const partialJson = "binlog_row_value_options = PARTIAL_JSON";
  const formats = major < 8 ? [] : [partialJson, "binlog_transaction_compression = ON"];
  for (const image of ["FULL", "MINIMAL", "NOBLOB"]) {
    for (const format of ["binlog_rows_query_log_events = ON", ...formats]) {
      const setting = `SET binlog_row_image = ${quoteString(image)}, ${format}`;
      const { rows, reversible } = await commit(site, setting, "BEGIN", ...changes, "COMMIT");
      assert.deepEqual(rows, { inserted: 100, updated: 43, deleted: 100, complete: true }, setting);
      assert.equal(reversible, image === "FULL" && format !== partialJson, setting);
    }
  }
}

async function showUnknownCounts(site: Site): Promise<void> {
  const asStatement = "SET binlog_format = STATEMENT";
  const file = `${site.server.sandbox.directory}/rows.txt`;
  await Deno.writeTextFile(file, "5\n");
  const xa = (sql: string) => ["XA START 'x'", sql, "XA END 'x'", "XA COMMIT 'x' ONE PHASE"];
  const cases: readonly (readonly [isShown: boolean, ...statements: string[]])[] = [
    [false, "CREATE TABLE t (n INT PRIMARY KEY DEFAULT 0) PARTITION BY HASH (n) PARTITIONS 2"],
    [false, "INSERT INTO t VALUES (1), (2)"],
    [false, ...xa("UPDATE t SET n = n + 11")],
    [true, asStatement, "/* job */ UPDATE t SET n = n + 10"],
    [true, asStatement, ...xa("DELETE FROM t")],
    [true, asStatement, `LOAD DATA INFILE ${quoteString(file)} INTO TABLE t`],
    [false, "ALTER TABLE t ADD b INT"],
    [true, "ALTER TABLE t DROP b"],
    [true, "ALTER TABLE t TRUNCATE PARTITION p0"],
    [true, "/* job */ -- nightly\n truncate t"],
    [true, "DROP TABLE t"],
  ];
  for (const [isShown, ...statements] of cases) {
    const { gtid, rows, reversible } = await commit(site, ...statements);
    const { matches } = await find(site.repository, { table: "shop.t", minRows: 3 });
    assert.equal(matches.at(-1)?.gtid === gtid, isShown, statements.join());
    assert.equal(rows.complete, !isShown, statements.join());
    assert.ok(rows.complete || !reversible);
  }
}

async function findLateStatement(site: Site): Promise<void> {
  await commit(site, "CREATE TABLE early (id INT)", "CREATE TABLE late (id INT)");
  const inserts = upTo(1_000).map((id) => `INSERT INTO early VALUES (${id})`);
  const { gtid } = await commit(
    site,
    "SET binlog_format = STATEMENT",
    "BEGIN",
    ...inserts,
    "DELETE FROM late",
    "COMMIT",
  );
  // A segment gets its index when it is complete.
  for (const insert of inserts.slice(0, piecesPerSegment)) await commit(site, insert);
  const { matches } = await find(site.repository, { table: "shop.late", minRows: 1 });
  assert.deepEqual(matches.map(({ gtid }) => gtid), [gtid]);
}

async function filterByRows(site: Site): Promise<void> {
  const { repository } = site;
  await commit(site, ...["a", "b"].map((name) => `CREATE TABLE ${name} (id INT PRIMARY KEY)`));
  const large = [`INSERT INTO a SELECT n FROM ${sequence(3)}`, "INSERT INTO b VALUES (1)"];
  const { gtid } = await commit(site, "BEGIN", ...large, "COMMIT");
  for (const id of upTo(piecesPerSegment)) await commit(site, `INSERT INTO a VALUES (-1 - ${id})`);
  const segments = (await readCatalog(repository)).segments
    .filter(({ pieces }) => pieces === piecesPerSegment);
  const search = async (more: Partial<Search>) => {
    let hasRead = false;
    const usual = { table: "shop.a", text: null, since: 0, until: Infinity, limit: 1 };
    const progress = (bytesDone: number) => void (hasRead ||= bytesDone > 0);
    const found = await findTransactions(repository, segments, { ...usual, progress, ...more });
    return { gtids: found.matches.map(({ gtid }) => gtid), limited: found.limited, hasRead };
  };
  for (const hasCounts of [true, false]) {
    // Stored indexes may lack the row counts.
    for (const key of hasCounts ? [] : segments.map(keys.segment)) {
      const record = await repository.require(segmentSchema, key);
      const statements = [...indexedStatements(repository, record)!];
      const index = JSON.stringify(statements, ["text", "table", "database"]);
      await repository.write(key, { ...record, statements: [deflateRawSync(index).toBase64()] });
    }
    assert.deepEqual(await search({ minRows: 1_000 }), {
      gtids: [gtid],
      limited: false,
      hasRead: true,
    });
    assert.deepEqual((await search({ minRows: 1_001 })).gtids, []);
    assert.deepEqual((await search({ minRows: 1_001, table: null })).gtids, [gtid]);
    assert.equal((await search({ minRows: 1_002 })).hasRead, !hasCounts);
    assert.equal((await search({ minRows: 1 })).limited, true);
  }
}

async function findUnarchived(site: Site): Promise<void> {
  const { server, repository } = site;
  const remove = (rows: number) => `DELETE FROM shop.a LIMIT ${rows}`;
  const { at } = await commit(site, remove(2));
  // The search passes over these files, and looks beyond the first one meanwhile.
  const emptyFiles = Array(20).fill("FLUSH BINARY LOGS");
  await server.sql(remove(3), ...emptyFiles, remove(4), remove(5));
  const counts = async (more: Partial<Search>) => {
    const search = {
      table: "shop.a",
      text: null,
      minRows: 2,
      since: 0,
      until: Infinity,
      limit: 9,
      ...more,
    };
    const found = await find(repository, search);
    const { matches, limited } = await findOnServer(
      () => connectAsXenon(server.sandbox),
      found,
      search,
    );
    return { deleted: matches.map(({ rows }) => rows.deleted), limited };
  };
  assert.deepEqual(await counts({}), { deleted: [0, 2, 3, 4, 5], limited: false });
  assert.deepEqual(await counts({ limit: 2 }), { deleted: [4, 5], limited: true });
  assert.deepEqual(await counts({ since: at, text: "delete" }), {
    deleted: [2, 3, 4, 5],
    limited: false,
  });
  for (const segment of (await readCatalog(repository)).segments) {
    if (segment.lastAt < Math.floor(at)) continue;
    await repository.store.remove(repository.partKey(keys.piece(segment, segment.pieces - 1), 0));
  }
  assert.notDeepEqual((await find(repository, {})).damage, []);
  assert.deepEqual(await counts({}), { deleted: [0, 2, 3, 4, 5], limited: false });
}

async function countRows(t: Deno.TestContext, mysqld: string): Promise<void> {
  await using lab = new RecoveryLab(mysqld);
  const server = await lab.server();
  await server.sql("CREATE DATABASE shop");
  const steps = {
    "every column type is counted in every format": countEveryType,
    "a transaction with unknown counts passes the filter": showUnknownCounts,
    "a table is found after 1,000 other statements": findLateStatement,
    "the filter skips segments by their index, and reads those without row counts": filterByRows,
    "the server's log adds what the archive lacks or cannot read": findUnarchived,
  };
  for (const [name, step] of Object.entries(steps)) {
    const repository = await lab.repository();
    await server.archive(repository);
    await t.step(name, () => step({ server, repository }));
  }
}

Deno.test("rows are counted", async (t) => await countRows(t, await findMysqld()));
for (const series of ["5.7", "8.0", "8.4"] as const) {
  await testWithSeries(
    `MySQL ${series}: rows are counted`,
    { series: [series] },
    (t, [mysqld]) => countRows(t, mysqld!),
  );
}
