/** Differential backups on a cluster, with DDL, a failover and a rebuild between them. */
import assert from "node:assert/strict";
import { formatTime } from "../../../backup/restore/target.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { switchOverTo } from "../support/switchover.ts";
import { createTable, inserts } from "./recovery_lab.ts";
import {
  repositorySection,
  restoreOn,
  untilBackups,
  untilRepository,
  writeArchived,
} from "./repository_steps.ts";

Deno.test("differential backups continue through DDL, a failover and a rebuild", async (t) => {
  using repository = new TemporaryDirectory();
  const edit = (config: string) => config + repositorySection(unencrypted(repository.path));
  await using cluster = await startCluster({ edit });
  const first = await cluster.waitHealthy();
  await untilBackups(first, 1);
  await first.sql(
    ...createTable,
    `INSERT INTO shop.orders (note) SELECT HEX(RANDOM_BYTES(1000)) FROM ${sequence(4)}`,
    ...["dropped", "renamed", "altered", "emptied"].flatMap((name) => [
      `CREATE TABLE shop.${name} LIKE shop.orders`,
      `INSERT INTO shop.${name} SELECT * FROM shop.orders ORDER BY id LIMIT 50`,
    ]),
  );
  // deno-lint-ignore xenon/no-prose-pattern -- the reasons for a full backup have no names
  const base = await backUp(cluster, /Full backup: it was requested/, "--full");
  const source = cluster.nodes.find(({ id }) => id === base.source)!;
  const points: (typeof base)[] = [];

  await t.step("after DDL, a backup is small, and the drill and the metrics use it", async () => {
    await first.sql(
      "DROP TABLE shop.dropped",
      "RENAME TABLE shop.renamed TO shop.moved",
      "ALTER TABLE shop.altered ADD INDEX (note(10)), FORCE",
      "TRUNCATE shop.emptied",
      "CREATE TABLE shop.added (id INT PRIMARY KEY) ROW_FORMAT = COMPRESSED",
    );
    const backup = await backUp(cluster, /Differential backup: about \d+%/);
    points.push(backup);
    assert.deepEqual([backup.base, backup.source], [base.name, base.source]);
    assert.ok(backup.storedBytes < base.storedBytes / 3, `${backup.storedBytes} bytes`);
    assert.match(await first.xenonOk("backup", "drill"), new RegExp(`restored ${backup.name}`));
    const metrics = await fetch(`http://${first.id}/metrics`);
    assert.match(await metrics.text(), /^xenon_backup_differential 1$/m);
  });

  await t.step("a new primary continues on the same member", async () => {
    await first.kill();
    await cluster.waitFor(async () => (await cluster.primary() ?? first) !== first);
    await first.startAgent();
    if (await cluster.waitHealthy() === source) await switchOverTo(cluster, first);
    points.push(await backUp(cluster, new RegExp(`Differential backup: .* from ${base.name}`)));
  });

  await t.step("a rebuild of that member causes one full backup", async () => {
    await source.xenonOk("mysql", "rebuildme");
    const { name } = await backUp(cluster, /Full backup: \S+ was rebuilt/);
    points.push(await backUp(cluster, new RegExp(`Differential backup: .* from ${name}`)));
  });

  await t.step("each differential backup restores", async () => {
    for (const { name, takenAt, checksums } of points) {
      const restored = await restoreOn(first, "--time", formatTime(takenAt), "--backup", name);
      assert.deepEqual(restored.checksums, checksums);
    }
    assert.match(await first.xenonOk("backup", "verify"), /all intact/);
  });
});

/** Writes a few rows first. */
async function backUp(cluster: Cluster, expected: RegExp, ...options: readonly string[]) {
  const primary = await cluster.waitHealthy();
  await writeArchived(primary, ...inserts(3));
  const printed = await primary.xenonOk("backup", "now", ...options);
  assert.match(printed, expected);
  const name = /Stored the backup (\S+)/.exec(printed)?.[1];
  const { overview } = await untilRepository(
    primary,
    ({ overview }) => overview?.backups.at(-1)?.name === name,
  );
  return { ...overview!.backups.at(-1)!, checksums: await tableChecksums(primary) };
}
