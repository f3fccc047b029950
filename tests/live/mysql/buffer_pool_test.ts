/** Dumps and loads on each series, with lists that the agent's own checks would not let through. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { findMysqld } from "../../../lab/checkout.ts";
import { sequence } from "../../../lab/profile/full_binlog.ts";
import { tableChecksums } from "../../../lab/safety.ts";
import { openForWrites } from "../../../lab/sandbox.ts";
import { startCluster } from "../../../lab/start_cluster.ts";
import { defaultDeadlineMs, waitFor } from "../../../lab/wait.ts";
import { BufferPool } from "../../../mysql/buffer_pool/buffer_pool.ts";
import { hasPage } from "../../../mysql/buffer_pool/page_set.ts";
import type { Changes } from "../../../mysql/buffer_pool/temporary_variables.ts";
import { testWithSeries } from "../support/series.ts";

const name = "wrong page lists do no harm, and the operator's settings remain";
const create = (table: string, options = "") =>
  `CREATE TABLE d.${table} (id INT PRIMARY KEY, body CHAR(200)) ${options}`;
const fill = (table: string) => `INSERT INTO d.${table} SELECT n, n FROM ${sequence(4)} ORDER BY n`;

Deno.test(name, async () => await check(await findMysqld()));
for (const series of ["5.7", "8.0", "8.4"] as const) {
  await testWithSeries(`${series}: ${name}`, { series: [series] }, (_, [path]) => check(path!));
}

async function check(mysqld: string): Promise<void> {
  const serverLines = ["innodb_buffer_pool_filename=mine", "innodb_io_capacity=2000"];
  await using cluster = await startCluster({ mysqld, serverLines, size: 1, bootstrap: false });
  const node = cluster.nodes[0]!;
  await openForWrites(node.sandbox);
  const tables = { a: "", b: "", zip: "KEY_BLOCK_SIZE=4", emptied: "", dropped: "" };
  await node.sql(
    "CREATE DATABASE d",
    ...Object.entries(tables).flatMap(([table, options]) => [create(table, options), fill(table)]),
    "FLUSH TABLES d.a, d.b FOR EXPORT",
  );
  const own = `${node.sandbox.dataDirectory}/mine`;
  Deno.writeTextFileSync(own, "0,1\n");
  await using connection = await node.root();
  const query = (sql: string) => connection.query(sql, { deadlineMs: defaultDeadlineMs });
  let changes: Changes = {};
  const write = (next: Changes) => Promise.resolve(void (changes = next));
  const { signal } = new AbortController();
  const pool = await BufferPool.open(query, { read: () => changes, write }, signal);
  await waitFor(async () => !(await pool.status()).busy, "the load at startup does not end");

  const first = await pool.fingerprint("d/a.ibd", 10);
  assert.equal(await pool.fingerprint("d/b.ibd", 10), first);
  assert.notEqual(await pool.fingerprint("d/b.ibd", 11), first);

  const files = [...await pool.dataFiles()].filter(([, path]) => path.startsWith("./d/"));
  assert.equal(files.length, 5);
  const pages = [...Array(800).keys(), 2 ** 31, 2 ** 32 - 2];
  const lines = [...files.map(([space]) => space), 99_999]
    .flatMap((space) => pages.map((page) => `${space},${page}\n`));
  await Promise.all([pool.load(lines), node.sql("TRUNCATE d.emptied", "DROP TABLE d.dropped")]);
  const checksums = await tableChecksums(node);
  await pool.load(lines);
  assert.deepEqual(await tableChecksums(node), checksums);
  const [space] = files.find(([, path]) => path === "./d/a.ibd")!;
  const cached = await pool.dump();
  assert.ok(pages.slice(400, 500).some((page) => hasPage(cached, space, page)), "unused pages");
  await node.sql(`INSERT INTO d.a SELECT id + 10000, body FROM d.b`, fill("emptied"));
  const checked = await node.sql("CHECK TABLE d.a, d.zip, d.emptied");
  assert.deepEqual(checked.map((row) => row["Msg_text"]), ["OK", "OK", "OK"]);

  await pool.variables.set("innodb_old_blocks_pct", "94");
  await node.sql("SET GLOBAL innodb_old_blocks_pct = 50");
  await pool.close();
  const [row] = await node.sql(
    "SELECT @@innodb_old_blocks_pct, @@innodb_buffer_pool_dump_pct, @@innodb_buffer_pool_filename",
  );
  assert.equal(Object.values(row!).join(), "50,25,mine");
  assert.deepEqual([Deno.readTextFileSync(own), existsSync(pool.settings.path)], ["0,1\n", false]);
}
