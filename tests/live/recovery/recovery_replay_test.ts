/** A replay uses the primary's settings, and an operator can get past a transaction that fails. */
import assert from "node:assert/strict";
import { runDrill } from "../../../backup/restore/drill.ts";
import type { PlanRequest } from "../../../backup/restore/plan.ts";
import { listedRanges } from "../../../backup/restore/ranges.ts";
import { ReplayFailure } from "../../../backup/restore/replay.ts";
import { removeRestore } from "../../../backup/restore/restore_state.ts";
import { allTables, parseTablePattern } from "../../../backup/restore/target.ts";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import type { Repository } from "../../../backup/repository/repository.ts";
import { type ArchivedServer, labRestoreHost } from "../../lab/archived_server.ts";
import { connectAsRoot } from "../../../sandbox/sandbox.ts";
import { has } from "../../../mysql/capabilities.ts";
import { formatLine, parse, subtract } from "../../../mysql/gtid.ts";
import { recordChecksums } from "../../../mysql/verify/server_checksums.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { testWithSeries } from "../support/series.ts";
import {
  createTable,
  inserts,
  latest,
  plan,
  RecoveryLab,
  requestFor,
  restoredAt,
} from "./recovery_lab.ts";

const limits = { deadlineMs: 600_000 };

interface Setup {
  readonly lab: RecoveryLab;
  readonly server: ArchivedServer;
  readonly repository: Repository;
}

async function backedUp(lab: RecoveryLab, statements: readonly string[]): Promise<Setup> {
  const [server, repository] = await Promise.all([lab.server(), lab.repository()]);
  await server.sql(...createTable, "USE shop", ...statements);
  await server.archive(repository);
  await server.backUp(repository);
  return { lab, server, repository };
}

async function restartInZone(server: ArchivedServer, zone: string): Promise<void> {
  const own = Deno.env.get("TZ");
  Deno.env.set("TZ", zone);
  await server.restart().finally(() =>
    own === undefined ? Deno.env.delete("TZ") : Deno.env.set("TZ", own)
  );
}

async function replayWithSettings(t: Deno.TestContext, mysqld: string): Promise<void> {
  await using lab = new RecoveryLab(mysqld);
  const { server, repository } = await backedUp(lab, [
    "CREATE TABLE times (id INT PRIMARY KEY, a DATETIME, b DATETIME)",
    "INSERT INTO times (id, a) VALUES (1, '2026-03-29 01:59:59'), (2, '2026-03-29 03:00:00')",
  ]);
  const persists = has(server.sandbox.version, "SET PERSIST");
  await server.sql("UPDATE shop.times SET b = a", "ALTER TABLE shop.times MODIFY a TIMESTAMP NULL");
  await server.archive(repository);
  await Deno.writeTextFile(server.sandbox.myCnfPath, "\n[mysqld]\ninnodb_ft_min_token_size = 2\n", {
    append: true,
  });
  await restartInZone(server, "AAA-8BBB,M3.5.0,M10.5.0");
  await server.sql(
    "ALTER TABLE shop.times MODIFY b TIMESTAMP NULL",
    "INSERT INTO shop.orders (note) VALUES ('tv set')",
    "ALTER TABLE shop.orders ADD FULLTEXT (note)",
  );
  await server.archive(repository);
  const divide = (column: string) =>
    `ALTER TABLE shop.times ADD ${column} CHAR(40) AS (id / 3) STORED`;
  if (persists) {
    // One round of archiving sees transactions from before and after the change.
    await server.sql(
      divide("c"),
      "SET PERSIST div_precision_increment = 12, PERSIST max_connections = 77",
    );
    await server.sql("SET PERSIST init_connect = 'SET @key = \"Secret-1\"'", divide("d"));
  }
  const { catalog } = await server.archive(repository);
  assert.doesNotMatch(JSON.stringify(catalog.segments.map(({ server }) => server)), /Secret-1/);

  await t.step("times, generated columns and full-text searches are the same", async () => {
    await using restored = await lab.restore(repository, latest);
    assert.deepEqual(await tableChecksums(restored), await tableChecksums(server.sandbox));
    await using connection = await restored.root();
    const search = "SELECT id FROM shop.orders WHERE MATCH (note) AGAINST ('tv' IN BOOLEAN MODE)";
    assert.equal((await connection.query(search, limits)).length, 1);
  });

  if (!persists) return;
  await t.step(
    "a data directory has the persisted variables, and other settings are named",
    async () => {
      const lines: string[] = [];
      const reporter = {
        planned: () => {},
        progress: () => {},
        report: (line: string) => lines.push(line),
      };
      const restored = await lab.server(async (directory) => {
        await Deno.remove(directory, { recursive: true });
        await lab.run({
          repository,
          request: requestFor(latest),
          result: "datadir",
          directory,
          reporter,
        });
      });
      const sql = "SELECT @@div_precision_increment, @@max_connections";
      assert.deepEqual(await restored.sql(sql), await server.sql(sql));
      assert.match(
        lines.join("\n"),
        /not restored: init_connect\n.*option file: innodb_ft_min_token_size = 2$/,
      );
    },
  );
}

async function drill({ lab, server, repository }: Setup, name: string) {
  await server.archive(repository);
  const { signal } = new AbortController();
  const connect = () => connectAsRoot(server.sandbox, limits.deadlineMs);
  return await runDrill({
    ...{ repository, name, signal, node: "a", history: 1, memoryBytes: 2 ** 26 },
    checksums: await recordChecksums(connect, `${lab.directory}/checksums`, signal),
    directory: lab.restoreDirectory(),
    host: await labRestoreHost(lab.mysqld),
    reporter: { report: () => {}, progress: () => {} },
  });
}

/** Returns the GTIDs of two updates of rows that the binary log lacks. */
async function writeFailing(server: ArchivedServer): Promise<readonly string[]> {
  await server.sql(
    ...inserts(3),
    "SET sql_log_bin = 0",
    "INSERT INTO shop.a_b VALUES (1, 0), (2, 0)",
  );
  const gtids: string[] = [];
  for (const id of [1, 2]) {
    const before = parse(await server.executed());
    await server.sql(`UPDATE shop.a_b SET n = 1 WHERE id = ${id}`);
    gtids.push(formatLine(subtract(parse(await server.executed()), before)));
  }
  await server.sql(
    "INSERT INTO shop.axb VALUES (1), (2)",
    "DELETE FROM shop.orders WHERE id = 1",
    "CREATE DATABASE later",
    "CREATE TABLE later.t (id INT PRIMARY KEY)",
    "CREATE PROCEDURE later.p() SELECT 1",
    "CREATE USER app",
    "GRANT SELECT ON shop.a_b TO app",
    ...inserts(2),
  );
  return gtids;
}

async function getPastFailures(t: Deno.TestContext, mysqld: string): Promise<void> {
  await using lab = new RecoveryLab(mysqld);
  const setup = await backedUp(lab, [
    "CREATE TABLE a_b (id INT PRIMARY KEY, n INT)",
    "CREATE TABLE axb (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES orders (id) ON DELETE CASCADE)",
  ]);
  const { server, repository } = setup;
  const gtids = await writeFailing(server);
  await server.archive(repository);
  const expected = new Map(await tableChecksums(server.sandbox));
  expected.delete("`shop`.`a_b`");
  const directory = lab.restoreDirectory();
  const restore = async (more: Partial<PlanRequest>) => {
    const clientFile = await lab.run({
      repository,
      directory,
      request: { ...requestFor(latest), ...more },
    });
    return await tableChecksums(restoredAt(clientFile!)).finally(() => removeRestore(directory));
  };
  const select = (kind: "only" | "exclude", name: string) =>
    restore({ tables: { ...allTables, [kind]: [parseTablePattern(name)] } });

  await t.step("the error names the first failing transaction, and --skip continues", async () => {
    const error = await restore({}).catch((error) => error);
    assert.ok(error instanceof ReplayFailure, String(error));
    assert.match(error.message, new RegExp(`${gtids[0]} of .*UPDATE rows in shop.a_b`));
    const applied = gtids[0]!.replace(/\d+$/, (number) => String(Number(number) - 1));
    await assert.rejects(restore({ skip: parse(applied) }), /with another --skip/);
    assert.partialDeepStrictEqual(await restore({ skip: parse(gtids.join()) }), expected);
  });

  await t.step(
    "--exclude and --only restore the chosen tables and those they reference",
    async () => {
      assert.deepEqual(await select("exclude", "shop.a_b"), expected);
      expected.delete("`later`.`t`");
      assert.deepEqual(await select("only", "shop.axb"), expected);
      await assert.rejects(select("only", "shpo"), /Error: --only shpo /);
      await removeRestore(directory);
      await assert.rejects(select("exclude", "shop.orders"), /add --exclude shop.axb/);
    },
  );

  const ranges = async () => listedRanges(await readCatalog(repository));
  await t.step("a failed drill ends the listed range before that transaction", async () => {
    assert.match((await drill(setup, "first")).message, new RegExp(gtids[0]!));
    const { gtids: listed } = await plan(repository, { kind: "time", at: (await ranges())[0]!.to });
    if (has(server.sandbox.version, "SET PERSIST")) {
      assert.deepEqual(listed, (await plan(repository, { kind: "before", gtid: gtids[0]! })).gtids);
    }
  });

  await t.step(
    "after a new backup a drill passes, unless only the GTID sets are equal",
    async () => {
      await server.backUp(repository);
      await server.sql(...inserts(1));
      assert.match((await drill(setup, "second")).message, /equal checksums for 4 tables/);
      await server.sql("SET sql_log_bin = 0", "UPDATE shop.a_b SET n = 2");
      assert.match(
        (await drill(setup, "third")).message,
        / 1 table: shop\.a_b .*values.*xenon cluster verify/,
      );
      const [, last] = await ranges();
      assert.equal(last!.to, last!.from);
    },
  );
}

const tests = {
  "a replay uses the settings with which each transaction ran": replayWithSettings,
  "a transaction that cannot be replayed does not block other data": getPastFailures,
};
for (const [title, test] of Object.entries(tests)) {
  Deno.test(title, async (t) => await test(t, await findMysqld()));
  for (const series of ["5.7", "8.0"] as const) {
    await testWithSeries(
      `MySQL ${series}: ${title}`,
      { series: [series] },
      (t, [mysqld]) => test(t, mysqld!),
    );
  }
}
