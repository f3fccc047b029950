/** Backups and restores of a cluster that has tables outside InnoDB, is idle, or has unlogged rows. */
import assert from "node:assert/strict";
import { entriesMax } from "../../../backup/physical/inventory.ts";
import { formatTime } from "../../../backup/restore/target.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { count, parse, subtract } from "../../../mysql/gtid.ts";
import { withoutSsh } from "../backup/copy_steps.ts";
import { holdCopyBelow } from "../rebuild/held_copy.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { naming } from "../support/reports.ts";
import { createTable, inserts, resumedRestore } from "./recovery_lab.ts";
import {
  bootstrapAlone,
  patienceMs,
  repositorySection,
  restorePartlyOn,
  untilBackups,
  writeArchived,
} from "./repository_steps.ts";

const engines = ["MyISAM", "ARCHIVE", "CSV", "MEMORY"];
const insertIntoEach = engines.map((engine) => `INSERT INTO shop.\`in-${engine}\` VALUES (1), (2)`);
const empty = "0 rows with checksum 0";
const lacking = "shop.in-MEMORY (MEMORY)";

Deno.test("backups and restores continue, and report what they leave out", async (t) => {
  using repository = new TemporaryDirectory();
  const edit = (config: string) =>
    withoutSsh(config) + repositorySection(unencrypted(repository.path));
  using tablespaces = new TemporaryDirectory();
  // This rules out CLONE LOCAL, so a temporary server receives the copy, and the test can pause it.
  const serverLines = [`innodb_directories=${tablespaces.path}`];
  await using cluster = await startCluster({ edit, serverLines, size: 1, bootstrap: false });
  const primary = await bootstrapAlone(cluster);
  const complete = (await untilBackups(primary, 1)).overview!.backups[0]!.name;

  await t.step(
    "the job, the list and the status name the tables whose rows a backup lacks",
    async () => {
      const job = await backUpDuringWrites(cluster);
      await untilBackups(primary, 2);
      const list = await primary.xenonOk("backup", "list");
      assert.match(list, /PARTIAL/);
      const { troubles } = await primary.waitForStatus(({ troubles }) =>
        troubles.some(({ name }) => name === "backup_partial")
      );
      for (const output of [job, list, JSON.stringify(troubles)]) {
        assert.ok(output.includes(lacking), output);
      }
    },
  );

  await t.step(
    "a time after the last write restores all other tables, with the primary's settings",
    async () => {
      await primary.sql(...insertIntoEach, ...inserts(2), "UPDATE shop.busy SET n = n + 1");
      await writeArchived(primary, "SET GLOBAL div_precision_increment = 12", ...inserts(1));
      const { printed, checksums } = await restorePartlyOn(
        primary,
        "--time",
        formatTime(Date.now()),
      );
      const [warning = "", ...more] = printed.match(/^Warning: .*/gm) ?? [];
      assert.match(warning, naming("EMPTY", `: ${lacking}.`, `--backup ${complete}`));
      assert.deepEqual(more, []);
      // deno-lint-ignore xenon/no-prose-pattern -- the restart of the temporary server leaves no trace
      assert.match(printed, /the primary's settings changed/);
      const expected = new Map(await tableChecksums(primary));
      const earlier = await restorePartlyOn(primary, "--latest", "--backup", complete);
      assert.match(earlier.printed, /Warning: .* empties shop\.in-MEMORY/);
      assert.deepEqual(earlier.checksums, expected.set("`shop`.`in-MEMORY`", empty));
      assert.deepEqual(checksums, expected);
      assert.match(
        await primary.xenonIncomplete("backup", "drill"),
        /equal checksums for \d+ tables, 1 not compared/,
      );
    },
  );

  await t.step(
    "--skip continues into a data directory, and a failed drill starts a backup",
    async () => {
      await failReplay(cluster);
      const [first, second] = (await untilBackups(primary, 3)).overview!.ranges;
      assert.ok(first!.to < second!.from);
    },
  );

  await t.step("hundreds of MyISAM tables do not stop backups", () => backUpMany(primary));
});

async function backUpMany(primary: ClusterNode): Promise<void> {
  const tables = Array.from(
    { length: entriesMax + 1 },
    (_, n) => `CREATE TABLE legacy.t${n} (n INT) ENGINE=MyISAM`,
  );
  // t99 is the last by name.
  await writeArchived(
    primary,
    "CREATE DATABASE legacy",
    ...tables,
    "INSERT INTO legacy.t99 VALUES (1)",
    "CREATE TABLE legacy.`a-é全` (n INT) ENGINE=MyISAM",
    "CREATE TABLE legacy.`a``b` (n INT) ENGINE=MyISAM",
  );
  const { stderrTail } = await primary.xenon(["backup", "now"]);
  const [, advice] = /"(ALTER TABLE .*? ENGINE=InnoDB)"/.exec(stderrTail) ?? [];
  assert.ok(advice, stderrTail);
  await writeArchived(primary, advice);
  assert.match(
    await primary.xenonIncomplete("backup", "now"),
    /Warning: [^(\n]*shop\.in-MEMORY \(MEMORY\)\n/,
  );
  assert.match(
    (await restorePartlyOn(primary, "--latest")).checksums.get("`legacy`.`t99`") ?? "",
    /^1 rows/,
  );
}

/** One MyISAM table is written during the copy, and one is created. Returns the output of the job. */
async function backUpDuringWrites(cluster: Cluster): Promise<string> {
  const primary = await cluster.waitForPrimary();
  const create = (name: string, engine: string) =>
    `CREATE TABLE shop.\`${name}\` (n INT NOT NULL) ENGINE=${engine}`;
  const idle = engines.map((engine) => create(`in-${engine}`, engine));
  await writeArchived(
    primary,
    ...createTable,
    ...idle,
    ...insertIntoEach,
    create("busy", "MyISAM"),
  );
  const running = primary.xenonIncomplete("backup", "now");
  const resume = await holdCopyBelow(cluster.directory, patienceMs);
  await primary.sql(
    "INSERT INTO shop.busy VALUES (1)",
    create("late", "MyISAM"),
    "INSERT INTO shop.late VALUES (1)",
  ).finally(resume);
  return await running;
}

async function failReplay(cluster: Cluster): Promise<void> {
  const primary = await cluster.waitForPrimary();
  await primary.sql("SET sql_log_bin = 0", "INSERT INTO shop.orders (id) VALUES (99)");
  await writeArchived(primary, "UPDATE shop.orders SET note = 'x' WHERE id = 99", ...inserts(2));
  await using host = await cluster.addNode();
  await host.erase();
  const restore = [
    "restore",
    "--latest",
    "--buffer-pool",
    "64",
    "--datadir",
    host.sandbox.dataDirectory,
  ];
  const { stderrTail } = await host.xenon(restore);
  const gtid = /add --skip (\S+)/.exec(stderrTail)?.[1] ?? assert.fail(stderrTail);
  const printed = await host.xenonIncomplete(...restore, "--skip", gtid);
  assert.match(printed, naming("Warning: ", gtid));
  assert.match(printed, resumedRestore);
  await host.sandbox.server.start();
  await host.waitForServer();
  const orders = "SELECT * FROM shop.orders";
  assert.deepEqual(await host.sql(orders), await primary.sql(`${orders} WHERE id <> 99`));
  // One more GTID distinguishes the restored data from the original.
  const restored = parse(await host.executed());
  const original = parse(await primary.executed());
  assert.deepEqual([count(subtract(restored, original)), count(subtract(original, restored))], [
    1n,
    0n,
  ]);
  assert.match((await primary.xenon(["backup", "drill"])).stderrTail, new RegExp(gtid));
}
