/** Table comparison between a real source and its replica, without agents. */
import assert from "node:assert/strict";
import { openForWrites } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { describeRange, wholeTable } from "../../../mysql/verify/checksum_sql.ts";
import { compareTable, type Comparison } from "../../../mysql/verify/compare_table.ts";
import { ComparisonSession } from "../../../mysql/verify/comparison_session.ts";
import {
  type ProbeCursor,
  type ProbeResult,
  probeTable,
} from "../../../mysql/verify/probe_table.ts";
import { compareChecksums, recordChecksums } from "../../../mysql/verify/server_checksums.ts";
import { equalSmallTables } from "../../../mysql/verify/small_tables.ts";
import { TableReader } from "../../../mysql/verify/table_reader.ts";
import { connectAsXenon, LabServer, TemporaryDirectory } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import {
  changeStatements,
  createStatements,
  planted,
  plantedRows,
} from "../../lab/planted_differences.ts";
import { toolkitJobs, toolkitSchema } from "../../lab/profile/past.ts";

const limitMs = 60_000;
const { signal } = new AbortController();

type Server = Awaited<ReturnType<typeof start>>;

interface Pair {
  readonly source: Server;
  readonly replica: Server;
}

Deno.test("tables are compared between a source and its replica", (test) => run(test, []));
await testWithSeries("tables are compared across MySQL series", { series: ["5.7", "8.0"] }, run);

async function run(test: Deno.TestContext, mysqlds: readonly string[]): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const source = await start(resources, 1, mysqlds[0]);
  const replica = await start(resources, 2, mysqlds[1]);
  await source.sql("CREATE USER r IDENTIFIED BY 'r'", "GRANT REPLICATION SLAVE ON *.* TO r");
  await replica.sql(
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${source.port}, ` +
      "SOURCE_USER = 'r', SOURCE_PASSWORD = 'r', SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1",
    "START REPLICA",
    "SET sql_log_bin = 0",
  );
  await source.sql(...createStatements("shop"));
  const pair = { source, replica };
  await test.step("equal tables are equal, and each row is read once", () => equalTables(pair));
  await test.step("checksums are recorded at an exact position", () => recordedPosition(pair));
  await test.step("a recording omits pt-table-checksum's table", () => perServerRows(pair));
  await test.step("a canceled recording ends its query", () => canceledRecording(pair));
  await test.step("each planted difference is found in its range", () => differences(pair));
  await test.step("definitions are compared", () => definitions(pair));
  await test.step("writes neither cause nor hide a difference", () => underWrites(pair));
  await test.step("a probe without locks tells writes from differences", () => probes(pair));
  await test.step("a lagging replica is waited for", () => lag(pair));
  await test.step("a lock ends by itself", () => lockExpires(pair));
  await test.step("a comparison leaves no statement digests", () => noDigests(pair));
}

async function noDigests({ source }: Pair): Promise<void> {
  await source.sql("CREATE TABLE shop.unrecorded (id SERIAL)");
  await source.session.digests({ tables: [{ schema: "shop", name: "unrecorded" }] });
  const digests = await source.reader.query(
    "SELECT DIGEST_TEXT FROM performance_schema.events_statements_summary_by_digest " +
      "WHERE DIGEST_TEXT LIKE '%unrecorded%'",
  );
  assert.equal(digests.length, 1, JSON.stringify(digests));
}

async function start(resources: AsyncDisposableStack, id: number, mysqld?: string) {
  const { sandbox } = resources.use(
    await LabServer.start(id, [`default_time_zone=+0${id}:00`], mysqld),
  );
  await openForWrites(sandbox);
  const connect = async () => resources.use(await connectAsXenon(sandbox));
  const reader = await TableReader.open(await connect());
  const sql = async (...statements: string[]) => {
    for (const statement of statements) await reader.query(statement);
  };
  const session = resources.use(await ComparisonSession.open(connect));
  return { port: sandbox.port, connect, reader, sql, session };
}

function comparisonOf(pair: Pair, onLag: Comparison["onLag"] = () => {}): Comparison {
  return {
    primary: pair.source.session,
    replicas: [{ id: "replica", server: pair.replica.session }],
    maxLagMs: 200,
    onLag,
    now: () => performance.now(),
  };
}

async function compare(pair: Pair, name: string, onLag?: Comparison["onLag"]) {
  const comparison = comparisonOf(pair, onLag);
  const table = { schema: "shop", name, rows: 0, bytes: 0 };
  const chunks = await Array.fromAsync(compareTable(comparison, table));
  const found = chunks.flatMap(({ key, differences }) =>
    differences.map(({ kind, range = wholeTable }) => ({ kind, where: describeRange(key, range) }))
  );
  const rows = chunks.reduce((sum, chunk) => sum + chunk.rows, 0);
  const batch = await equalSmallTables(comparison, [{ ...table, name: "absent" }, table]);
  assert.ok(found.length === 0 || batch.size === 0, `a batch hides the difference in ${name}`);
  return { rows, found, kinds: found.map(({ kind }) => kind) };
}

/** Repeats each statement on its own connection until disposed of, at the pace of `replica`. */
function write({ source, replica }: Pair, statements: readonly string[]): AsyncDisposable {
  let running = true;
  const writers = Promise.all(statements.map(async (statement) => {
    const writer = await TableReader.open(await source.connect());
    const follower = await TableReader.open(await replica.connect());
    while (running) {
      const { executed } = await writer.position();
      await writer.query(statement);
      await follower.hasExecuted(executed, limitMs);
    }
  }));
  return {
    async [Symbol.asyncDispose]() {
      running = false;
      await writers;
    },
  };
}

async function equalTables(pair: Pair): Promise<void> {
  const later = await pair.source.session.tables({ after: { schema: "shop", name: "swapped" } });
  assert.deepEqual(later.map(({ name }) => name), ["text_key", "trailing_space"]);
  for (const name of Object.keys(planted)) {
    assert.deepEqual(await compare(pair, name), { rows: plantedRows, found: [], kinds: [] }, name);
  }
  await pair.source.sql(
    "CREATE TABLE shop.grown (n INT)",
    "INSERT INTO shop.grown SELECT a.n FROM shop.numbers a, shop.numbers b WHERE b.n <= 3",
  );
  const names = [...Object.keys(planted), "grown"];
  const tables = names.map((name) => ({ schema: "shop", name, rows: 0, bytes: 0 }));
  const equal = await equalSmallTables(comparisonOf(pair), tables);
  assert.deepEqual(names.filter((_, at) => !equal.has(tables[at]!)), ["myisam", "grown"]);
  assert.deepEqual(new Set(equal.values()), new Set([plantedRows]));
}

async function recordedPosition({ source, replica }: Pair): Promise<void> {
  await replica.sql("STOP REPLICA SQL_THREAD");
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => replica.sql("STOP REPLICA SQL_THREAD", "START REPLICA SQL_THREAD"));
  const writer = write({ source, replica: source }, [
    "UPDATE shop.swapped SET v = v + 1 + SLEEP(0.002) WHERE id = 1",
  ]);
  using directory = new TemporaryDirectory();
  const recorded = await recordChecksums(source.connect, `${directory.path}/sums`, signal);
  await writer[Symbol.asyncDispose]();
  assert.ok(recorded !== null);
  await source.sql("UPDATE shop.swapped SET v = 0 WHERE id = 1");
  const { executed } = await source.reader.position();
  const [row] = await source.reader.query(
    `SELECT GTID_SUBTRACT('${executed}', '${recorded.executed}') AS later`,
  );
  await replica.sql(`START REPLICA SQL_THREAD UNTIL SQL_BEFORE_GTIDS = '${row?.later}'`);
  assert.ok(await replica.reader.hasExecuted(recorded.executed, limitMs));
  const { compared, skipped, differences } = await compareChecksums(
    await replica.connect(),
    recorded,
    signal,
  );
  assert.deepEqual([differences, skipped.filter((name) => name !== "shop.myisam")], [[], []]);
  assert.equal(compared + skipped.length, Object.keys(planted).length + 2);
  const onSource = await compareChecksums(await source.connect(), recorded, signal);
  assert.match(onSource.differences.join("\n"), /^shop\.swapped .*values$/);
}

async function perServerRows({ source, replica }: Pair): Promise<void> {
  await source.sql(...toolkitSchema, ...toolkitJobs, "SET binlog_format = ROW");
  using directory = new TemporaryDirectory();
  const recorded = await recordChecksums(source.connect, `${directory.path}/sums`, signal);
  assert.ok(recorded !== null && await replica.reader.hasExecuted(recorded.executed, limitMs));
  const sql = "SELECT this_crc FROM percona.checksums";
  assert.notDeepEqual(await replica.reader.query(sql), await source.reader.query(sql));
  const { differences, skipped } = await compareChecksums(
    await replica.connect(),
    recorded,
    signal,
  );
  assert.deepEqual([differences, skipped], [[], []]);
}

async function canceledRecording({ source }: Pair): Promise<void> {
  using directory = new TemporaryDirectory();
  const cancel = new AbortController();
  const kills = async () =>
    Number((await source.reader.query("SHOW GLOBAL STATUS LIKE 'Com_kill'"))[0]?.Value);
  const before = await kills();
  await source.sql("LOCK TABLES shop.no_key WRITE");
  const recording = recordChecksums(source.connect, `${directory.path}/sums`, cancel.signal);
  await waitFor(async () =>
    (await source.reader.query("SHOW PROCESSLIST")).some(({ State }) =>
      /metadata lock/.test(`${State}`)
    )
  );
  cancel.abort(new Error("no space"));
  await assert.rejects(recording, /no space/);
  assert.equal(await kills(), before + 1);
  await source.sql("UNLOCK TABLES");
}

async function differences(pair: Pair): Promise<void> {
  await pair.replica.sql(...changeStatements("shop"));
  for (const name of Object.keys(planted)) {
    const { found: [found], kinds } = await compare(pair, name);
    assert.deepEqual(kinds, ["rows"], name);
    assert.equal(found?.where === "all rows", /^(no|enum)_key/.test(name), name);
    if (found?.where === "all rows") continue;
    const rows = await pair.source.reader.query(
      `SELECT id FROM shop.${name} WHERE ${found?.where}`,
    );
    assert.ok(rows.some(({ id }) => id === 700), `${name}: ${found?.where}`);
    assert.ok(rows.length <= 100 || name === "repeated_key", `${name}: ${rows.length} rows`);
  }
}

async function definitions(pair: Pair): Promise<void> {
  const sameSeries = pair.source.reader.version.text === pair.replica.reader.version.text;
  const cases = [
    ["ALTER TABLE $ AUTO_INCREMENT = 99", []],
    ["ALTER TABLE $ MODIFY v CHAR(3) CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci", []],
    ["ALTER TABLE $ MODIFY v CHAR(3) COLLATE utf8mb4_bin", ["definition"]],
    ["ALTER TABLE $ ADD w INT", ["definition"]],
    ["ALTER TABLE $ ADD UNIQUE (v)", ["definition"]],
    ["ALTER TABLE $ ALTER v SET DEFAULT 'x'", sameSeries ? ["definition"] : []],
    ["INSERT INTO $ VALUES (1, '')", ["rows"]],
    ["DROP TABLE $", ["missing"]],
  ] as const;
  for (const [at, [change, kinds]] of cases.entries()) {
    const name = `a\`?.'${at}`;
    const quoted = `shop.\`a\`\`?.'${at}\``;
    await pair.source.sql(`CREATE TABLE ${quoted} (id SERIAL, v CHAR(3))`);
    assert.deepEqual((await compare(pair, name)).kinds, []);
    await pair.replica.sql(change.replace("$", () => quoted));
    assert.deepEqual((await compare(pair, name)).kinds, kinds, change);
  }
  await pair.replica.sql("CREATE TABLE shop.local (id INT)");
  assert.deepEqual((await compare(pair, "local")).kinds, ["extra"]);
}

async function underWrites(pair: Pair): Promise<void> {
  const tables = { hot: "id INT PRIMARY KEY", hot_no_key: "id INT" };
  for (const [name, column] of Object.entries(tables)) {
    await pair.source.sql(
      `CREATE TABLE shop.${name} (${column}, v INT)`,
      `INSERT INTO shop.${name} SELECT a.n * 20 - b.n, 0 FROM shop.numbers a, shop.numbers b ` +
        "WHERE b.n <= 20",
    );
    const update = (id: number) => `UPDATE shop.${name} SET v = v + 1 WHERE id = ${id} LIMIT 1`;
    await using _ = write(pair, (name === "hot" ? [5, 5, 9_000] : [5]).map(update));
    for (let round = 0; round < 5; round++) {
      assert.deepEqual((await compare(pair, name)).found, []);
    }
    await pair.replica.sql(update(6));
    assert.deepEqual((await compare(pair, name)).kinds, ["rows"]);
  }
}

async function probe({ source, replica }: Pair, name: string) {
  const servers = {
    own: source.session,
    primary: source.session,
    others: [replica.session],
    hasSamePrimary: () => Promise.resolve(true),
    exceeds: (_: unknown, rows: number) => Promise.resolve(rows === 0),
    now: () => performance.now(),
  };
  let cursor: ProbeCursor | null = null;
  while (true) {
    const result: ProbeResult = await probeTable(servers, { schema: "shop", name }, cursor);
    if (typeof result === "string") return result;
    cursor = result;
  }
}

async function probes(pair: Pair): Promise<void> {
  const unlogged = (sql: string) =>
    pair.source.sql("SET sql_log_bin = 0", sql, "SET sql_log_bin = 1");
  await pair.source.sql(
    "CREATE TABLE shop.flags (id INT PRIMARY KEY, v INT)",
    "INSERT INTO shop.flags SELECT n, 0 FROM shop.numbers",
  );
  await using _ = write(pair, ["UPDATE shop.flags SET v = 1 - v WHERE id = 5"]);
  for (let round = 0; round < 200; round++) assert.equal(await probe(pair, "flags"), "done");
  await unlogged("UPDATE shop.flags SET v = 7 WHERE id = 8");
  assert.equal(await probe(pair, "flags"), "differs");
  await unlogged("CREATE TABLE shop.only_here AS SELECT 1 AS id");
  assert.equal(await probe(pair, "only_here"), "differs");
}

async function lag(pair: Pair): Promise<void> {
  await pair.replica.sql("STOP REPLICA SQL_THREAD");
  await pair.source.sql("DELETE FROM shop.numbers WHERE n = 1");
  const lagging = Promise.withResolvers<string>();
  const compared = compare(pair, "numbers", lagging.resolve);
  assert.equal(await Promise.race([lagging.promise, compared]), "replica");
  await pair.replica.sql("START REPLICA SQL_THREAD");
  assert.deepEqual((await compared).found, []);
}

async function lockExpires({ source: { session, sql } }: Pair): Promise<void> {
  const name = { schema: "shop", name: "numbers" };
  const table = {
    ...name,
    layout: (await session.describe({ table: name }))?.definition.layout ?? "",
  };
  for (const kind of ["rows", "table"] as const) {
    assert.equal(await session.lock({ table, range: wholeTable, kind }), true);
    await sql("DELETE FROM shop.numbers LIMIT 1");
    assert.equal(await session.unlock(), false);
  }
  await sql("ALTER TABLE shop.numbers ADD added INT");
  assert.equal(await session.lock({ table, range: wholeTable, kind: "rows" }), null);
}
