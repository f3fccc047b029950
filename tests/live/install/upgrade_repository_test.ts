/** 0.9.0 creates an unencrypted repository and stores a partial backup. This version continues it. */
import assert from "node:assert/strict";
import { backupName } from "../../../backup/local/directory.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { program } from "../../lab/checkout.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable } from "../../programs.ts";
import { withoutSsh } from "../backup/copy_steps.ts";
import { createFileTables, writeFileTables } from "../backup/file_tables.ts";
import {
  repositorySection,
  restoreOn,
  restorePartlyOn,
  untilArchived,
  untilBackups,
  untilRepository,
} from "../recovery/repository_steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { naming, waitForWarning } from "../support/reports.ts";
import { stepsOf, switchOver, upgrade, withoutOutage, xenonOn } from "./upgrade_steps.ts";

const missing = await whyReleaseMissing("0.9.0");
const empty = "0 rows with checksum 0";
/** The job with which an upgraded member makes a primary of 0.9.0 wait. */
const waitingJob = 999_999;

Deno.test(skippable("the repository of 0.9.0 stays in use", missing), async (test) => {
  const step = stepsOf(test);
  using repository = new TemporaryDirectory();
  await using cluster = await startCluster({
    size: 2,
    program: await releasedProgram("0.9.0"),
    edit: (config) => withoutSsh(config) + repositorySection(repository.path),
  });
  const primary = await cluster.waitForPrimary();
  const replica = cluster.nodes.find((node) => node !== primary)!;
  const marker = () => Deno.readTextFileSync(`${repository.path}/repository.json`);

  const { complete, partial } = await backUpPartly(primary);
  const lacking = ["old.audit (MyISAM)", "old.lines_csv (CSV)"];
  assert.deepEqual(partial.excluded, lacking);
  const before = { marker: marker(), backups: await listedBackups(primary) };
  assert.match(before.marker, /"recipient": ?null/);

  await step("an upgraded member lists the backups, and warns as the primary", async () => {
    await withoutOutage(cluster, () => upgrade(cluster, replica));
    assert.deepEqual(await listedBackups(replica), before.backups);
    await switchOver(cluster, replica);
    await waitForWarning(replica, "backup_partial", naming(lacking[0]!));
    await switchOver(cluster, primary);
  });

  const dueAt = new Date();
  await step("a scheduled backup waits for the last upgrade, and has every table", async () => {
    for (const node of cluster.nodes) await scheduleDaily(node, dueAt);
    await untilRepository(primary, ({ running }) => running?.job === waitingJob);
    assert.deepEqual(await listedBackups(primary), before.backups);

    await using _writes = await writeFileTables(primary, 100_000);
    await withoutOutage(cluster, async () => {
      await upgrade(cluster, primary);
      const { overview, lastBackupError } = await untilBackups(primary, 3);
      const { name, base, excluded = [] } = overview!.backups[2]!;
      assert.deepEqual([name, base, excluded], [backupName(dueAt), partial.name, []]);
      assert.equal(lastBackupError, null);
    });
    await primary.waitForStatus(({ troubles }) => troubles.length === 0);
  });

  // From here on, the helpers run this version's commands.
  for (const node of cluster.nodes) Object.assign(node.setup, { program });
  await cluster.assertNothingLost();
  await untilArchived(primary);
  const current = await tableChecksums(primary);

  await step("the repository is still unencrypted, and the old backup partial", async () => {
    assert.equal(marker(), before.marker);
    assert.deepEqual((await listedBackups(primary)).slice(0, 2), before.backups);
    const list = await primary.xenonOk("backup", "list");
    assert.deepEqual(list.match(/(?<=\| )(ok|PARTIAL)\b/g), ["ok", "PARTIAL", "ok"]);
    assert.match(await primary.xenonOk("backup", "verify"), /all intact/);
  });

  await step("the new backup restores every row, although its base is partial", async () => {
    const { printed, checksums } = await restoreOn(replica, "--latest");
    assert.doesNotMatch(printed, /^Warning/m);
    assert.deepEqual(checksums, current);
  });

  await step("so does the complete backup of 0.9.0, with the logs of both versions", async () => {
    const { checksums } = await restoreOn(replica, "--latest", "--backup", complete.name);
    assert.deepEqual(checksums, current);
  });

  await step("the partial backup restores all other tables, and exits with 3", async () => {
    const restored = await restorePartlyOn(replica, "--latest", "--backup", partial.name);
    assert.match(
      restored.printed,
      naming("Warning: ", ...lacking, `--backup ${backupName(dueAt)}`),
    );
    const expected = new Map(current).set("`old`.`audit`", empty).set("`old`.`lines_csv`", empty);
    assert.deepEqual(restored.checksums, expected);
  });
});

/** Waits for the first backup, and takes a second one under writes. */
async function backUpPartly(primary: ClusterNode) {
  await untilBackups(primary, 1);
  // From this format on, a full backup can be the base of a differential one.
  await untilRepository(primary, ({ overview }) => overview?.format === 3);
  await primary.sql(...createFileTables);
  await untilArchived(primary);
  // 0.9.0 leaves out each table outside InnoDB that changes during the copy. A trigger writes `audit`.
  let isRunning = true;
  const write = async () => {
    while (isRunning) {
      await primary.sql("INSERT INTO old.lines_csv VALUES (1, '')", "DO SLEEP(0.05)");
    }
  };
  const backup = primary.xenonOk("backup", "now", "--full").finally(() => isRunning = false);
  await Promise.all([backup, write()]);
  const { overview } = await untilBackups(primary, 2);
  return { complete: overview!.backups[0]!, partial: overview!.backups[1]! };
}

/** As the command on that host prints them. */
async function listedBackups(node: ClusterNode): Promise<readonly unknown[]> {
  return JSON.parse(outputOf(await xenonOn(node, "backup", "list", "-o", "json"))).backups;
}

async function scheduleDaily(node: ClusterNode, at: Date): Promise<void> {
  const cron = `${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * *`;
  const config = Deno.readTextFileSync(node.configPath);
  Deno.writeTextFileSync(
    node.configPath,
    config.replace(/^schedule = ""/m, `schedule = "${cron}"`),
  );
  outputOf(await xenonOn(node, "config", "reload"));
}
