/** MyISAM, MERGE, ARCHIVE and CSV tables survive copies and unclean starts, while they are written. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSameData, tableChecksums } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { repositorySection, restoreOn, untilArchived } from "../recovery/repository_steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { withoutSsh } from "./copy_steps.ts";
import { createFileTables, writeFileTables } from "./file_tables.ts";

Deno.test("copies have the rows of tables outside InnoDB", async (test) => {
  using repository = new TemporaryDirectory();
  const edit = (config: string) =>
    withoutSsh(config) + repositorySection(unencrypted(repository.path));
  await using cluster = await startCluster({ edit });
  const { primary, replica, other } = await cluster.roles();
  await primary.sql(...createFileTables);

  await test.step("a rebuild from the primary, and one from a replica", async () => {
    {
      await using _writes = await writeFileTables(primary);
      await replica.xenonOk("mysql", "rebuildme", "--from", primary.id);
      await other.xenonOk("mysql", "rebuildme", "--from", replica.id);
    }
    await assertSameTables(cluster, primary);
    const accounts = "SELECT User FROM mysql.user ORDER BY 1";
    assert.deepEqual(await other.sql(accounts), await primary.sql(accounts));
  });

  await test.step("a backup and its restore", async () => {
    {
      await using _writes = await writeFileTables(primary, 100_000);
      await primary.xenonOk("backup", "now");
    }
    await untilArchived(primary);
    assert.doesNotMatch(await primary.xenonOk("backup", "list"), /PARTIAL/);
    const { checksums } = await restoreOn(primary, "--latest");
    assert.deepEqual(checksums, await tableChecksums(primary));
  });
});

Deno.test("tables outside InnoDB are repaired after an unclean start", async (test) => {
  await using cluster = await startCluster();
  const { primary, replica } = await cluster.roles();
  await primary.sql(...createFileTables);
  await assertSameData(cluster.nodes);
  const uuid = await replica.sql("SELECT @@server_uuid");

  await test.step("a replica has lost its last writes, and an index", async () => {
    const synced = await readTableFiles(replica);
    {
      await using _writes = await writeFileTables(primary);
      await waitForLines(replica, 20);
      await replica.kill();
      synced.set("counted.MYI", new Uint8Array());
      writeTableFiles(replica, synced);
      await replica.startAgent();
      await replica.waitForLog(/Repaired .*old\.big/);
      await untilChecked(replica);
    }
    await assertSameTables(cluster, primary);
    assert.deepEqual(await replica.sql("SELECT @@server_uuid"), uuid);
    assert.equal((await replica.status())?.errant, "");
  });

  await test.step("a primary that is killed under several writers returns without a rebuild", async () => {
    const writers = await Promise.all([1, 2, 3].map((n) => writeFileTables(primary, n * 200_000)));
    await waitForLines(primary, (await primary.sql("SELECT 1 FROM old.lines_csv")).length + 20);
    await primary.signalServer("SIGKILL");
    await Promise.allSettled(writers.map((writer) => writer[Symbol.asyncDispose]()));
    const next = await cluster.waitForPrimary({ except: primary });
    {
      await using _first = await writeFileTables(next, 800_000);
      await using _second = await writeFileTables(next, 1_000_000);
      await primary.waitForLog(/tables outside InnoDB are checked/);
    }
    await assertSameTables(cluster, next);
    await next.xenonOk("cluster", "switchover", "--to", primary.id);
  });

  await test.step("a primary that has lost rows is advised to switch over", async () => {
    await primary.xenonOk("cluster", "pause");
    const synced = await readTableFiles(primary);
    await primary.sql("INSERT INTO old.counted (n) VALUES (66)");
    await assertSameData(cluster.nodes);
    await primary.kill();
    writeTableFiles(primary, synced);
    await primary.startAgent();
    await primary.xenonOk("mysql", "start");
    const advice = await waitFor(async () =>
      /"xenon (cluster switchover --to \S+)"/.exec(await suspicionOf(primary))?.[1]
    );
    await primary.xenonOk("cluster", "resume");
    await primary.xenonOk(...advice.split(" "));
    await untilChecked(primary);
    const next = await cluster.waitForPrimary();
    await assertSameTables(cluster, next);
    assert.equal((await primary.sql("SELECT n FROM old.counted WHERE n = 66")).length, 1);
    await next.xenonOk("cluster", "switchover", "--to", primary.id);
  });

  await test.step("after all hosts have failed, no member overwrites another", async () => {
    const synced = await Promise.all(cluster.nodes.map(readTableFiles));
    await primary.sql("INSERT INTO old.counted (n) VALUES (77)");
    await assertSameData(cluster.nodes);
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    for (const [index, node] of cluster.nodes.entries()) {
      if (node !== replica) writeTableFiles(node, synced[index]!);
    }
    await cluster.startAgents();
    const elected = await cluster.waitForPrimary();
    await waitFor(async () => (await suspicionOf(elected)).includes("errant accept"));
    const counts = await suspicionOf(elected);
    const rowsOn = ({ id }: ClusterNode) =>
      Number(RegExp(`(\\d+) rows? on ${id}`).exec(counts)?.[1]);
    assert.equal(rowsOn(replica), rowsOn(primary) + 1, counts);
    const kept = "SELECT n FROM old.counted WHERE n = 77";
    assert.equal((await replica.sql(kept)).length, 1);
    if (elected !== replica) await elected.xenonOk("cluster", "switchover", "--to", replica.id);
    await replica.xenonOk("errant", "accept", replica.id, "--force");
    for (const node of cluster.nodes) await untilChecked(node);
    await assertSameTables(cluster, replica);
    assert.equal((await primary.sql(kept)).length, 1);
  });
});

Deno.test("a server that joins with other rows outside InnoDB is suspect, and keeps them", async () => {
  await using cluster = await startCluster();
  const { primary, replica } = await cluster.roles();
  await primary.sql(
    "CREATE DATABASE old",
    "CREATE TABLE old.t (n INT) ENGINE=MyISAM",
    "INSERT INTO old.t VALUES (1)",
  );
  await assertSameData(cluster.nodes);
  const synced = await readTableFiles(replica);
  await primary.sql("UPDATE old.t SET n = 2");
  await assertSameData(cluster.nodes);
  await primary.xenonOk("cluster", "remove", replica.id);
  await replica.kill();
  writeTableFiles(replica, synced);
  Deno.removeSync(`${replica.stateDirectory}/state.json`);
  await replica.startAgent();
  await replica.xenonOk("mysql", "start");
  await primary.xenonOk("cluster", "add", replica.id);
  await replica.waitForStatus(({ suspect }) => suspect?.differs);
  await replica.kill();
  await replica.startAgent();
  await replica.waitForLog(
    /tables outside InnoDB are checked[^]*tables outside InnoDB are checked/,
  );
  assert.deepEqual(await replica.sql("SELECT n FROM old.t"), [{ n: 1 }]);
});

await testWithSeries(
  "with yaSSL, a verification compares the tables after an unclean start",
  { series: ["5.7"] },
  async (_, [mysqld = ""]) => {
    await using cluster = await startCluster({ mysqld });
    const { primary, replica, other } = await cluster.roles();
    await primary.sql(
      "CREATE DATABASE old",
      "CREATE TABLE old.t (n INT) ENGINE=MyISAM",
      "INSERT INTO old.t VALUES (1)",
    );
    await assertSameData(cluster.nodes);
    await other.kill();
    await other.startAgent();
    await other.waitForStatus(({ suspect }) => suspect?.tables?.byVerification);
    await untilChecked(other);

    const synced = await readTableFiles(replica);
    await primary.sql("UPDATE old.t SET n = 2");
    await assertSameData(cluster.nodes);
    await replica.kill();
    writeTableFiles(replica, synced);
    await replica.startAgent();
    // An automatic run takes no lock, and so cannot confirm a difference.
    await waitFor(async () => (await suspicionOf(replica)).includes("xenon cluster verify"));
    const first = (await replica.status())!.suspect!.changedAt;
    await replica.kill();
    await replica.startAgent();
    await replica.waitForStatus(({ suspect }) =>
      suspect?.tables?.byVerification && suspect.changedAt > first
    );
    await replica.waitForStatus(({ mysql }) => mysql.receiverRunning && mysql.applierRunning);
    assert.deepEqual((await primary.xenon(["cluster", "verify"])).ended, { how: "exit", code: 1 });
    await replica.waitForStatus(({ suspect }) => suspect?.differs && !suspect.tables);
    assert.ok((await suspicionOf(replica)).includes("rebuild"));
  },
);

async function suspicionOf(node: ClusterNode): Promise<string> {
  const found = (await node.status())?.troubles.find(({ name }) => name === "data_suspect");
  return JSON.stringify(found ?? null).replaceAll('\\"', '"');
}

function untilChecked(node: ClusterNode) {
  return node.waitForStatus(({ mysql, suspect }) => mysql.state === "ALIVE" && suspect === null);
}

async function waitForLines(node: ClusterNode, count: number): Promise<void> {
  await waitFor(async () => (await node.sql("SELECT 1 FROM old.lines_csv")).length > count);
}

/** The files as they would be on disk after a sync. */
async function readTableFiles(node: ClusterNode): Promise<Map<string, Uint8Array>> {
  await node.sql("FLUSH LOCAL TABLES");
  const directory = `${node.sandbox.dataDirectory}/old`;
  const names = [...Deno.readDirSync(directory)].map(({ name }) => name)
    .filter((name) => /\.(MY[DI]|ARZ|CS[MV])$/.test(name));
  return new Map(names.map((name) => [name, Deno.readFileSync(`${directory}/${name}`)]));
}

function writeTableFiles(node: ClusterNode, files: ReadonlyMap<string, Uint8Array>): void {
  for (const [name, bytes] of files) {
    Deno.writeFileSync(`${node.sandbox.dataDirectory}/old/${name}`, bytes);
  }
}

async function assertSameTables(cluster: Cluster, primary: ClusterNode): Promise<void> {
  await cluster.waitHealthy();
  await primary.sql(
    "INSERT INTO old.counted (n) VALUES (1)",
    "DELETE FROM old.counted WHERE n = 1",
  );
  await assertSameData(cluster.nodes);
  for (
    const sql of [
      "SHOW CREATE TABLE old.merged",
      "SHOW CREATE TABLE old.counted",
      "SELECT id FROM old.big WHERE MATCH (body) AGAINST ('word4711 word815') ORDER BY id",
      "SELECT TRIGGER_NAME, ACTION_STATEMENT, SQL_MODE FROM information_schema.TRIGGERS " +
      "WHERE TRIGGER_SCHEMA = 'old' ORDER BY 1",
    ]
  ) {
    for (const node of cluster.nodes) assert.deepEqual(await node.sql(sql), await primary.sql(sql));
  }
}
