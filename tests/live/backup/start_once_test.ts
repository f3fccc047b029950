/** The server that verifies a copy ends by itself, also if its init file does not reach SHUTDOWN. */
import assert from "node:assert/strict";
import { startOnce } from "../../../backup/physical/start_once.ts";
import { initializeServer } from "../../../backup/temporary/server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { TemporaryDirectory } from "../support/lab.ts";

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
