/** Dumps and loads on each series, with lists that the agent's own checks would not let through. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { openForWrites, startSandbox } from "../../../sandbox/sandbox.ts";
import { startCluster, type StartOptions } from "../../lab/start_cluster.ts";
import { defaultDeadlineMs, waitFor } from "../../../sandbox/wait.ts";
import { BufferPool } from "../../../mysql/buffer_pool/buffer_pool.ts";
import { hasPage } from "../../../mysql/buffer_pool/page_set.ts";
import type { Changes } from "../../../mysql/buffer_pool/temporary_variables.ts";
import { withKeyringComponent } from "../backup/keyring_component.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";

const name = "wrong page lists do no harm, and the operator's settings remain";
const create = (table: string, options = "") =>
  `CREATE TABLE d.${table} (id INT PRIMARY KEY, body CHAR(200), KEY body (body(20))) ${options}`;
const fill = (table: string) => `INSERT INTO d.${table} SELECT n, n FROM ${sequence(4)} ORDER BY n`;

const tables = {
  a: "",
  b: "",
  zip: "KEY_BLOCK_SIZE=4",
  sparse: "COMPRESSION='zlib'",
  secret: "ENCRYPTION='Y'",
  emptied: "",
  dropped: "",
  discarded: "",
};

Deno.test(name, async () => {
  using directory = new TemporaryDirectory();
  await check(await withKeyringComponent(directory.path));
});
for (const series of ["5.7", "8.0", "8.4"] as const) {
  await testWithSeries(`${series}: ${name}`, { series: [series] }, async (_, [mysqld = ""]) => {
    using directory = new TemporaryDirectory();
    const serverLines = [
      "early_plugin_load=keyring_file.so",
      `keyring_file_data=${directory.path}/keys`,
    ];
    // 8.4 has no keyring plugin.
    await (series === "8.4"
      ? check({ mysqld }, { ...tables, secret: "" })
      : check({ mysqld, serverLines }));
  });
}

async function check(options: StartOptions, kinds = tables): Promise<void> {
  const serverLines = [
    "innodb_buffer_pool_filename=mine",
    "innodb_io_capacity=2000",
    ...options.serverLines ?? [],
  ];
  await using cluster = await startCluster({ ...options, serverLines, size: 1, bootstrap: false });
  const node = cluster.nodes[0]!;
  await openForWrites(node.sandbox);
  await node.sql(
    "CREATE DATABASE d",
    ...Object.entries(kinds).flatMap(([table, options]) => [create(table, options), fill(table)]),
    ...["zip", "sparse", "secret"].map((table) => `DROP INDEX body ON d.${table}`),
    "CREATE TABLE d.keyless (id INT, body CHAR(200))",
    fill("keyless"),
    "CREATE TABLE d.text (id VARCHAR(9) PRIMARY KEY, body CHAR(200))",
    fill("text"),
    "SET GLOBAL innodb_buffer_pool_dump_at_shutdown = OFF",
  );
  // After a restart, the loads read every page from disk, including the freed ones.
  await node.sandbox.server.shutdown({ termMs: defaultDeadlineMs });
  await startSandbox(node.sandbox, { deadlineMs: defaultDeadlineMs });
  await openForWrites(node.sandbox);
  const own = `${node.sandbox.dataDirectory}/mine`;
  Deno.writeTextFileSync(own, "0,1\n");
  await using connection = await node.root();
  const query = (sql: string) => connection.query(sql, { deadlineMs: defaultDeadlineMs });
  let changes: Changes = {};
  const write = (next: Changes) => Promise.resolve(void (changes = next));
  const { signal } = new AbortController();
  const pool = await BufferPool.open(query, { read: () => changes, write }, signal);
  await waitFor(async () => !(await pool.status()).busy, "the load at startup does not end");

  const files = [...await pool.paths()].filter(([, path]) => path.startsWith("./d/"));
  assert.equal(files.length, 10);
  await checkFiles(pool);
  const pages = [...Array(800).keys(), 2 ** 31, 2 ** 32 - 2];
  const lines = [...files.map(([space]) => space), 99_999]
    .flatMap((space) => pages.map((page) => `${space},${page}\n`));
  await Promise.all([
    pool.load(lines),
    node.sql(
      "TRUNCATE d.emptied",
      "DROP TABLE d.dropped",
      "ALTER TABLE d.discarded DISCARD TABLESPACE",
    ),
  ]);
  await pool.load(lines);
  await node.sql("DROP TABLE d.discarded");
  const checksums = await tableChecksums(node);
  await pool.load(lines);
  assert.deepEqual(await tableChecksums(node), checksums);
  const [space] = files.find(([, path]) => path === "./d/a.ibd")!;
  await pool.load(lines.filter((line) => line.startsWith(`${space},`)));
  const cached = await pool.dump();
  assert.ok(pages.slice(400, 500).some((page) => hasPage(cached, space, page)), "unused pages");
  await node.sql(`INSERT INTO d.a SELECT id + 10000, body FROM d.b`, fill("emptied"));
  const checked = await node.sql("CHECK TABLE d.a, d.zip, d.sparse, d.secret, d.emptied");
  assert.deepEqual(checked.map((row) => row["Msg_text"]), Array(5).fill("OK"));

  await pool.enlargeOldSublist();
  await node.sql("SET GLOBAL innodb_old_blocks_pct = 50");
  await pool.close(signal);
  const [row] = await node.sql(
    "SELECT @@innodb_old_blocks_pct, @@innodb_buffer_pool_dump_pct, @@innodb_buffer_pool_filename",
  );
  assert.equal(Object.values(row!).join(), "50,25,mine");
  assert.deepEqual([Deno.readTextFileSync(own), existsSync(pool.settings.path)], ["0,1\n", false]);
}

async function checkFiles(pool: BufferPool): Promise<void> {
  const { size } = Deno.statSync(`${pool.settings.dataDirectory}/d/zip.ibd`);
  assert.equal(await pool.files.pageCount("d/zip.ibd"), size / 4_096);
  const first = await pool.files.fingerprint("d/a.ibd", 10);
  assert.equal(await pool.files.fingerprint("d/b.ibd", 10), first);
  assert.notEqual(await pool.files.fingerprint("d/b.ibd", 11), first);

  const leavesOf = async (table: string) =>
    (await Array.fromAsync(pool.files.walk(`d/${table}.ibd`, () => true))).flatMap(({ leaves }) =>
      leaves
    );
  for (const table of ["zip", "keyless", "text"]) {
    assert.deepEqual(await leavesOf(table), [], table);
  }
  const leaves = await leavesOf("a");
  assert.ok(leaves.length > 100);
  const file = Deno.readFileSync(`${pool.settings.dataDirectory}/d/a.ibd`);
  for (const { page, from } of leaves.slice(1)) {
    const text = new TextDecoder().decode(file.subarray(page * 16_384, (page + 1) * 16_384));
    assert.ok(
      text.includes(`${parseInt(from, 16) - 2 ** 31}   `),
      `page ${page} lacks the key ${from}`,
    );
  }
}
