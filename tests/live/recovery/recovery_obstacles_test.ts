/** Backups and restores of a cluster that has tables outside InnoDB, is idle, or has unlogged rows. */
import assert from "node:assert/strict";
import { removeRestore } from "../../../backup/recovery/restore_state.ts";
import { formatTime } from "../../../backup/recovery/target.ts";
import type { Cluster } from "../../../lab/cluster.ts";
import type { ClusterNode } from "../../../lab/cluster_node.ts";
import { tableChecksums } from "../../../lab/safety.ts";
import { startCluster } from "../../../lab/start_cluster.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { createTable, inserts, restoredAt } from "./recovery_lab.ts";
import { clientFileIn, untilRepository } from "./repository_steps.ts";

const engines = ["MyISAM", "ARCHIVE", "CSV", "MEMORY"];
const insertIntoEach = engines.map((engine) => `INSERT INTO shop.\`in-${engine}\` VALUES (1), (2)`);

async function untilArchived(primary: ClusterNode): Promise<void> {
  const [row] = await primary.sql("SELECT @@GLOBAL.gtid_executed AS executed");
  const executed = parse(String(row?.["executed"]));
  await untilRepository(
    primary,
    ({ overview }) => contains(parse(overview?.covered ?? ""), executed),
  );
}

Deno.test("backups and restores continue, and report what they leave out", async (t) => {
  using repository = new TemporaryDirectory();
  const edit = (config: string) =>
    `${config}[repository]\nurl = "${repository.path}"\narchive-interval = 500\n`;
  await using cluster = await startCluster({ edit });
  const { primary, replica } = await cluster.roles();
  const directory = `${cluster.directory}/restore`;
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(async () => void await removeRestore(directory));
  const untilBackups = (count: number) =>
    untilRepository(
      primary,
      ({ overview, running }) => overview?.backups.length === count && !running,
    );
  await untilBackups(1);

  await t.step("a backup names the table whose rows it lacks", async () => {
    const create = engines.map((engine) =>
      `CREATE TABLE shop.\`in-${engine}\` (n INT NOT NULL) ENGINE=${engine}`
    );
    await primary.sql(...createTable, ...create, ...insertIntoEach);
    await untilArchived(primary);
    await primary.xenonOk("backup", "now");
    await untilBackups(2);
    assert.match(
      await replica.xenonOk("backup", "list"),
      /PARTIAL.*With MySQL \d+\.\d+:.*lacks the rows of shop.in-MEMORY \(MEMORY\)\n/s,
    );
    await primary.waitForStatus(({ troubles }) =>
      troubles?.some(({ name }) => name === "backup_partial")
    );
  });

  await t.step(
    "a time after the last write restores all other tables, with the primary's settings",
    async () => {
      await primary.sql(...insertIntoEach, ...inserts(2));
      await primary.sql("SET GLOBAL div_precision_increment = 12", ...inserts(1));
      await untilArchived(primary);
      const printed = await replica.xenonOk(
        "restore",
        "--dir",
        directory,
        "--time",
        formatTime(Date.now()),
      );
      assert.deepEqual(printed.match(/^Warning: .*/gm), [
        "Warning: these tables are restored EMPTY, because the backup lacks their rows: shop.in-MEMORY (MEMORY)",
      ]);
      assert.match(printed, /the primary's settings changed/);
      const expected = new Map(await tableChecksums(primary)).set(
        "`shop`.`in-MEMORY`",
        "0 rows with checksum 0",
      );
      assert.deepEqual(await tableChecksums(restoredAt(clientFileIn(printed))), expected);
      await removeRestore(directory);
      assert.match(
        await replica.xenonOk("backup", "drill"),
        /equal checksums for \d+ tables, 1 not compared/,
      );
    },
  );

  await t.step("a restore advises --skip, and a failed drill starts a backup", async () => {
    await failReplay(cluster, directory);
    const [first, second] = (await untilBackups(3)).overview!.ranges;
    assert.ok(first!.to < second!.from);
  });
});

async function failReplay(cluster: Cluster, directory: string): Promise<void> {
  const { primary, replica } = await cluster.roles();
  // Every member gets the unlogged row. A running agent would restore super_read_only too early.
  for (const node of cluster.nodes) {
    const insert = [
      "SET GLOBAL super_read_only = OFF",
      "SET sql_log_bin = 0",
      "INSERT INTO shop.orders (id) VALUES (99)",
    ];
    node.signalAgent("SIGSTOP");
    await node.sql(...insert, `SET GLOBAL super_read_only = ${node !== primary}`).finally(() =>
      node.signalAgent("SIGCONT")
    );
  }
  await primary.sql("UPDATE shop.orders SET note = 'x' WHERE id = 99");
  await untilArchived(primary);
  const restore = ["restore", "--dir", directory, "--latest"];
  const { stderrTail } = await replica.xenon(restore);
  const gtid = /add --skip (\S+)/.exec(stderrTail)?.[1] ?? assert.fail(stderrTail);
  assert.match(
    await replica.xenonOk(...restore, "--skip", gtid),
    /Continuing the interrupted restore/,
  );
  assert.match((await replica.xenon(["backup", "drill"])).stderrTail, new RegExp(gtid));
}
