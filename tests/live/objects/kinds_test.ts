/** The kinds of objects against one real server of each series. */
import assert from "node:assert/strict";
import type { Sandbox } from "../../../sandbox/sandbox.ts";
import { defineAccount, defineObjects } from "../../../mysql/objects/definitions.ts";
import { excludedTables } from "../../../mysql/objects/excluded.ts";
import { classicHashing, type Kind, kinds, sourcesOf } from "../../../mysql/objects/kinds.ts";
import { readIdentity, readPrimary } from "../../../mysql/objects/read.ts";
import { bucketCount, keySeparator, type Scope } from "../../../mysql/objects/source.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { type Query, text } from "../../../mysql/sql/rows.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { connectAsXenon, LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { reload } from "./reload.ts";
import { samplesFor } from "./samples.ts";

const limit = { deadlineMs: 60_000 };
const hashesSql = "SELECT authentication_string FROM mysql.user ORDER BY User";
const anyPlugin = () => Promise.resolve();
const buckets = Array.from({ length: bucketCount }, (_, bucket) => bucket);

interface Server {
  readonly sandbox: Sandbox;
  readonly query: Query;
  /** Uses a session of its own. */
  readonly run: (statements: readonly string[]) => Promise<void>;
  readonly list: (kind: Kind) => Promise<ReadonlyMap<string, number>>;
}

async function withServer<T>(
  mysqld: string,
  versions: Scope["versions"],
  work: (server: Server) => Promise<T>,
): Promise<T> {
  await using server = await LabServer.start(1, [], mysqld);
  await using connection = await connectAsXenon(server.sandbox);
  const query: Query = (sql) => connection.query(sql, limit);
  await query("SET GLOBAL read_only = OFF");
  const scope = { versions, ignoredAccounts: [(await readIdentity(query)).account, "repl@%"] };
  return await work({
    sandbox: server.sandbox,
    query,
    async run(statements) {
      await using session = await connectAsXenon(server.sandbox);
      for (const sql of statements) await session.query(sql, limit);
    },
    async list(kind) {
      const { entries } = await readPrimary(query, scope, { kind, buckets, after: "" });
      const grouped = await readPrimary(query, scope, { kind, buckets: null, after: "" });
      assert.equal(grouped.entries.length, new Set(entries.map(({ bucket }) => bucket)).size);
      return new Map(entries.map(({ id, checksum }) => [id, checksum]));
    },
  });
}

async function listKinds(list: Server["list"], wanted: readonly Kind[]) {
  const objects = new Map();
  for (const kind of wanted) objects.set(kind, await list(kind));
  return objects;
}

/** Runs statements, and returns what a replica would run. */
async function loggedForm(query: Query, statements: readonly string[]): Promise<string> {
  await query("FLUSH BINARY LOGS");
  for (const sql of statements) await query(sql);
  const file = (await query("SHOW BINARY LOGS")).at(-1)?.Log_name;
  return text((await query(`SHOW BINLOG EVENTS IN '${file}'`)).at(-1) ?? {}, "Info");
}

async function assertComplete(query: Query): Promise<void> {
  const compared = new Set(kinds.flatMap(sourcesOf).map(({ table }) => table));
  const excluded = new Set(Object.values(excludedTables).flat());
  const rows = await query(
    "SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) AS name FROM information_schema.TABLES " +
      "WHERE TABLE_SCHEMA IN ('mysql', 'information_schema')",
  );
  assert.ok(rows.length > 80);
  const unlisted = rows.map((row) => text(row, "name"))
    .filter((name) => compared.has(name) === excluded.has(name));
  assert.deepEqual(unlisted, [], "list each in either kinds.ts or excluded.ts of mysql/objects/");
}

async function checkKinds(test: Deno.TestContext, mysqld: string): Promise<void> {
  const version = await versionOf(mysqld);
  await withServer(mysqld, [version, version], async ({ sandbox, query, run, list }) => {
    await test.step("every system table is compared or excluded", () => assertComplete(query));
    await test.step("a new server has no objects", async () => {
      for (const kind of kinds) assert.deepEqual(await list(kind), new Map(), kind);
    });
    for (const { kind, create, drop, changes = [] } of samplesFor(version)) {
      await test.step(create.slice(0, 60), async () => {
        const before = await list(kind);
        await run(create.split("; "));
        const created = await list(kind);
        assert.equal(created.size, before.size + 1);
        if (kind === "account" && version.major === 5) {
          await assert.rejects(defineAccount(query, ["a", "%"], anyPlugin), /DROP USER IF EXISTS/);
        } else if (drop !== undefined) {
          const key = [...created.keys()].find((id) => !before.has(id))!.split(keySeparator);
          const hashes = await query(hashesSql);
          const copy = kind === "account"
            ? [await loggedForm(query, await defineAccount(query, key, anyPlugin))]
            : await defineObjects(query, kind, [key]);
          await run(drop.split("; "));
          assert.deepEqual(await list(kind), before);
          await run(copy);
          assert.deepEqual(await list(kind), created);
          assert.deepEqual(await query(hashesSql), hashes);
        }
        for (const change of changes) {
          const unchanged = await list(kind);
          await run([change]);
          assert.notDeepEqual(await list(kind), unchanged, change);
        }
      });
    }
    await test.step("an account is unusable while its plugin is not loaded", async () => {
      const install = "INSTALL PLUGIN auth_socket SONAME 'auth_socket.so'";
      await run([install, "CREATE USER cron IDENTIFIED WITH auth_socket"]);
      assert.deepEqual(await list("unusable_account"), new Map());
      await run(["UNINSTALL PLUGIN auth_socket"]);
      const keys = [...(await list("unusable_account")).keys()];
      assert.deepEqual(keys, [["cron", "%", "auth_socket"].join(keySeparator)]);
      await run([install, "DROP USER cron", "UNINSTALL PLUGIN auth_socket"]);
    });
    await test.step("loading a dump changes no checksum", async () => {
      // Dropping a routine revokes the privileges on it.
      const dumped = kinds.filter((kind) => kind !== "privilege");
      const before = await listKinds(list, dumped);
      await reload(mysqld, sandbox, sandbox, "--set-gtid-purged=OFF --routines --events app");
      assert.deepEqual(await listKinds(list, dumped), before);
    });
  });
}

async function checkBetweenSeries(older: string, newer: string): Promise<void> {
  const versions = [await versionOf(older), await versionOf(newer)] as const;
  const listAll = async ({ query, run, list }: Server) => {
    for (const { create, changes = [] } of samplesFor(versions[0])) {
      await run(["SET timestamp = 1700000000", ...create.split("; "), ...changes]);
    }
    const hasMd5 = await run(["DO MD5('')"]).then(() => true, () => false);
    if (!hasMd5) {
      assert.ok(!(await list("component")).has(classicHashing));
      await run(await defineObjects(query, "component", [[classicHashing]]));
      await run(["DO MD5('')"]);
    }
    await run(["CREATE USER dba", "GRANT ALL ON *.* TO dba"]);
    return await listKinds(list, kinds);
  };
  const expected = await withServer(older, versions, listAll);
  assert.deepEqual(await withServer(newer, versions, listAll), expected);
}

const name = "each kind of object is read and copied";

Deno.test(name, async (test) => await checkKinds(test, await findMysqld()));

for (const series of ["8.0", "8.4", "5.7"] as const) {
  await testWithSeries(
    `${name} on ${series}`,
    { series: [series] },
    async (test, [mysqld = ""]) => {
      await checkKinds(test, mysqld);
      await test.step(
        "the same statements give the same checksums on the default series",
        async () => await checkBetweenSeries(mysqld, await findMysqld()),
      );
    },
  );
}
