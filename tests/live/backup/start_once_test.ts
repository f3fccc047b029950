/** The server that verifies a copy is ended if it would never reach the SHUTDOWN of its init file. */
import assert from "node:assert/strict";
import { startOnce } from "../../../backup/physical/start_once.ts";
import { initializeServer } from "../../../backup/temporary/server.ts";
import { connectAsRoot, openForWrites, runStatements } from "../../../sandbox/sandbox.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { LabServer, TemporaryDirectory } from "../support/lab.ts";
import { createTables, damage, untilCheckpoint } from "./damaged_page.ts";

const patienceMs = 120_000;

Deno.test("a statement that fails ends the verification with MySQL's error", async () => {
  using directory = new TemporaryDirectory();
  const options = {
    mysqld: await findMysqld(),
    dataDirectory: `${directory.path}/data`,
    workDirectory: directory.path,
    owner: { uid: Deno.uid()!, gid: Deno.gid()! },
    options: [],
    memoryBytes: 2 ** 26,
    signal: AbortSignal.timeout(patienceMs),
  };
  await initializeServer(options);
  assert.equal((await startOnce(options)).executed, "");
  const statements = ["SELECT * FROM mysql.absent"];
  await assert.rejects(startOnce({ ...options, statements }), /mysql\.absent/);
  // This would fail on the lock of a server that is still running.
  await Deno.mkdir(`${directory.path}/again`);
  await startOnce({ ...options, workDirectory: `${directory.path}/again` });
});

Deno.test("a damaged page that the recovery needs ends the verification", async () => {
  await using server = await LabServer.start(1, ["plugin-load-add=mysql_clone.so"]);
  const { sandbox } = server;
  const sql = (...statements: readonly string[]) =>
    runStatements(connectAsRoot(sandbox), ...statements);
  using directory = new TemporaryDirectory();
  const dataDirectory = `${directory.path}/data`;
  await openForWrites(sandbox);
  await sql(...createTables());
  await untilCheckpoint(sql);
  // The update stays in the redo log until the next checkpoint, which these settings delay.
  await sql(
    "SET GLOBAL innodb_idle_flush_pct = 0, innodb_adaptive_flushing = OFF",
    "SET GLOBAL innodb_max_dirty_pages_pct_lwm = 50",
    "UPDATE shop.plain SET body = id",
    `CLONE LOCAL DATA DIRECTORY = '${dataDirectory}'`,
  );
  damage(`${dataDirectory}/shop/plain.ibd`);
  const verification = startOnce({
    mysqld: sandbox.mysqld,
    dataDirectory,
    workDirectory: directory.path,
    owner: { uid: Deno.uid()!, gid: Deno.gid()! },
    options: [],
    memoryBytes: 2 ** 26,
    signal: AbortSignal.timeout(patienceMs),
  });
  await assert.rejects(verification, /page number=6/);
});
