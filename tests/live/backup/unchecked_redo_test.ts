/** Recovery of a clone stops at the first redo log block without a checksum, and MySQL starts anyway. */
import assert from "node:assert/strict";
import { startOnce } from "../../../backup/physical/start_once.ts";
import { connectAsRoot, openForWrites, runStatements } from "../../../sandbox/sandbox.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { LabServer, TemporaryDirectory } from "../support/lab.ts";
import { refusal, withoutSsh } from "./copy_steps.ts";

const rebuild = ["mysql", "rebuildme", "--force"];
/** These delay the checkpoint, as the write load of a large server does. */
const lateCheckpoint = ["innodb_idle_flush_pct=0", "innodb_adaptive_flushing=OFF"];

// The agent refuses such a server as a donor, but the variable can change during a copy.
Deno.test("a copy whose recovery stops early fails its verification", async () => {
  await using server = await LabServer.start(1, [
    "plugin-load-add=mysql_clone.so",
    ...lateCheckpoint,
  ]);
  const { sandbox } = server;
  await openForWrites(sandbox);
  const verifyCloneAfter = async (...statements: readonly string[]) => {
    using directory = new TemporaryDirectory();
    const workDirectory = directory.path;
    const dataDirectory = `${directory.path}/data`;
    const clone = `CLONE LOCAL DATA DIRECTORY = '${dataDirectory}'`;
    await runStatements(connectAsRoot(sandbox), ...statements, clone);
    const owner = { uid: Deno.uid()!, gid: Deno.gid()! };
    const start = { mysqld: sandbox.mysqld, options: [], owner, memoryBytes: 2 ** 26 };
    await startOnce({ ...start, dataDirectory, workDirectory });
  };
  await verifyCloneAfter("CREATE DATABASE shop", "CREATE TABLE shop.t (n INT PRIMARY KEY)");
  await assert.rejects(
    verifyCloneAfter("SET GLOBAL innodb_log_checksums = OFF", "INSERT INTO shop.t VALUES (1)"),
    /is inconsistent.* innodb_log_checksums = ON.* contains 3735928559/,
  );
});

Deno.test("a server that had innodb_log_checksums = OFF is no donor before its checkpoint", async () => {
  await using cluster = await startCluster({
    edit: withoutSsh,
    editServer: (text) => `${text}innodb_log_checksums=OFF\n${lateCheckpoint.join("\n")}\n`,
  });
  const primary = await cluster.waitHealthy();
  const [replica] = cluster.nodes.filter((node) => node !== primary);
  assert.ok(replica !== undefined);
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.t (n INT PRIMARY KEY, body MEDIUMTEXT) SELECT 1 AS n",
  );
  for (const words of [rebuild, ["mysql", "backup", "--to", `${cluster.directory}/backups`]]) {
    assert.match(refusal(await replica.xenon(words)), /donor: .*dirty_pages_pct = 0/);
  }

  await primary.sql("SET GLOBAL innodb_max_dirty_pages_pct = 0");
  // Under writes, the checkpoint stays at least 2 MB behind.
  await cluster.waitFor(async () => {
    await primary.sql("UPDATE shop.t SET body = REPEAT(UUID(), 5000)");
    const status = await primary.status();
    return status !== null && !status.backup.uncheckedRedo;
  });
  await replica.xenonOk(...rebuild);
  await cluster.waitHealthy();
  await assertSameData(cluster.nodes);
});
