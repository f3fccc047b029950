/** Point-in-time recovery as an operator uses it, on a cluster with a directory as its repository. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { removeRestore } from "../../../backup/restore/restore_state.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { restoredAt } from "./recovery_lab.ts";
import {
  clientFileIn,
  copyBack,
  patienceMs,
  repositorySection,
  restoreOn,
  untilArchived,
  untilBackups,
  untilRepository,
  writeArchived,
} from "./repository_steps.ts";
import { assertSameData, tableChecksums } from "../../../sandbox/safety.ts";

const limits = { deadlineMs: patienceMs };

Deno.test("a dropped table comes back from the repository", async (t) => {
  using repository = new TemporaryDirectory();
  const edit = (config: string) => config + repositorySection(unencrypted(repository.path));
  await using cluster = await startCluster({ edit });
  const primary = await cluster.waitForPrimary();
  const replica = cluster.nodes.find((node) => node !== primary)!;
  await using cleanup = new AsyncDisposableStack();
  for (const number of [1, 2, 3]) {
    cleanup.defer(async () =>
      void await removeRestore(`${cluster.directory}/meta${number}-work/restore`)
    );
  }
  await using connection = await primary.root();

  await t.step("the first backup starts by itself, on a replica", async () => {
    const { overview } = await untilRepository(
      replica,
      (status) => status.overview?.backups.length,
    );
    assert.equal(overview?.backups.length, 1);
    assert.notEqual(overview?.backups[0]?.source, primary.id);
  });

  for (let number = 1; number <= 50; number++) {
    await connection.query(`INSERT INTO ${tableName} VALUES (${number})`, limits);
  }
  const before = await tableChecksums(primary);
  await connection.query(`DROP TABLE ${tableName}`, limits);
  await connection.query("INSERT INTO xenon_demo.probes VALUES ()", limits);
  await untilArchived(primary);

  await t.step("find names the DROP, and restore returns the state before it", async () => {
    const found = await replica.xenonOk(
      "backup",
      "find",
      "--table",
      tableName,
      "--text",
      "drop table",
    );
    const gtid = /xenon restore --before (\S+)/.exec(found)?.[1] ?? "";
    const printed = await replica.xenonOk("restore", "--before", gtid);
    assert.match(
      printed,
      /Last kept: .* INSERT rows in xenon_demo\.numbers\nFirst left out: .* DROP TABLE/,
    );
    assert.deepEqual(await tableChecksums(restoredAt(clientFileIn(printed))), before);
    await copyBack(replica, printed);
    const table = "`xenon_demo`.`numbers`";
    assert.equal((await tableChecksums(primary)).get(table), before.get(table));
    await assertSameData(cluster.nodes);
    assert.match(await replica.xenonOk("restore", "--stop"), /^Removed the restore/);
  });

  await t.step(
    "a drill is recorded, and list, status and metrics show it",
    () => drillAndShow(primary, replica),
  );

  await t.step("a rolling restart waits for a backup", () => restartDuringBackup(cluster));

  await t.step(
    "a global max_execution_time of 1 ms affects no backup, drill or restore",
    () => runJobsUnderLimit(cluster),
  );
});

async function restartDuringBackup(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  // A backup first waits until its replica has caught up, which these locks prevent.
  await using locks = new AsyncDisposableStack();
  for (const node of [replica, other]) {
    await locks.use(await node.root()).query("LOCK TABLES xenon_demo.probes READ", limits);
  }
  await writeArchived(primary, "INSERT INTO xenon_demo.probes VALUES ()");
  const { node } = await primary.call("backup.start", { kind: "backup" }) as { node: string };
  const skipped = cluster.nodes.map(({ id }) => id).filter((id) => id !== node);
  const restart = primary.xenon(["cluster", "restart", "--yes", "--skip", skipped.join()], limits);
  await primary.waitForLog(/Waiting: .*\(repository-backup\)/);
  await locks.disposeAsync();
  const { stdoutTail, stderrTail } = await restart;
  assert.match(stderrTail + stdoutTail, /Waiting: [^]*Restarted 1 server/);
  await untilBackups(primary, 2);
}

async function runJobsUnderLimit(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  // Without the agent's session settings, a checksum of this table would be interrupted.
  await writeArchived(
    primary,
    "CREATE TABLE xenon_demo.slow (n INT PRIMARY KEY, body TEXT)",
    `INSERT INTO xenon_demo.slow SELECT n, REPEAT(n, 100) FROM ${sequence(4)}`,
  );
  const checksums = await tableChecksums(primary);
  for (const node of cluster.nodes) await node.sql("SET PERSIST max_execution_time = 1");
  assert.match(await replica.xenonOk("backup", "now"), /Stored the backup/);
  assert.match(await replica.xenonOk("backup", "drill"), /equal checksums for \d+ tables\)/);
  assert.deepEqual((await restoreOn(replica, "--latest")).checksums, checksums);
  for (const node of cluster.nodes) {
    const [row] = await node.sql("SHOW GLOBAL VARIABLES LIKE 'max_execution_time'");
    assert.equal(row?.["Value"], "1");
  }
}

async function drillAndShow(
  primary: ClusterNode,
  replica: ClusterNode,
): Promise<void> {
  assert.match(await replica.xenonOk("backup", "drill"), /The drill restored .* in [\d.]+ s/);
  await untilRepository(replica, ({ overview }) => overview?.lastDrill?.ok);
  const patient = ["--timeout", "30"];
  const [list, status, metrics] = await Promise.all([
    replica.xenonOk("backup", "list", ...patient),
    replica.xenonOk("cluster", "status", ...patient),
    fetch(`http://${replica.id}/metrics`).then((response) => response.text()),
  ]);
  assert.match(
    list,
    /Recoverable: \S+ to \S+ \(history 1\)\nLast drill: .* passed in .*\nArchive lag: /,
  );
  assert.match(status, /Last backup: .* ago;.* lag: [\d.]+ s;.* drill: passed/);
  assert.match(
    (await replica.xenon(["doctor", ...patient])).stdoutTail,
    /Last backup: .* ago/,
  );
  assert.match(metrics, /^xenon_drill_success 1$/m);
  assert.deepEqual((await primary.status())?.troubles, []);
}
