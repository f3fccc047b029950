/** Differential backups without the clone plugin, where one replica copies another with XtraBackup. */
import assert from "node:assert/strict";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { whyNoStandin } from "../../fixtures/xtrabackup/install.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { whyNoSshd } from "../support/hosts_sshd.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { SshSetup } from "../support/ssh_setup.ts";
import { createTable, inserts } from "./recovery_lab.ts";
import { restoreOn, untilBackups, untilRepository, writeArchived } from "./repository_steps.ts";

await testWithSeries(
  "MySQL 5.7: a differential backup copies the donor of its base, and restores",
  { series: ["5.7"], later: whyNoSshd() ?? await whyNoStandin() },
  async (_, [mysqld = ""]) => {
    using repository = new TemporaryDirectory();
    await using setup = await SshSetup.open({ mysqld });
    const primary = await setup.cluster.waitHealthy();
    await primary.sql(
      ...createTable,
      `INSERT INTO shop.orders (note) SELECT HEX(RANDOM_BYTES(1000)) FROM ${sequence(4)}`,
    );
    await primary.xenonOk("backup", "setup", repository.path, "--no-encryption");
    await untilBackups(primary, 1);
    await untilRepository(primary, ({ overview }) => overview?.format === 3);

    await writeArchived(primary, ...inserts(3), "CREATE TABLE shop.added LIKE shop.orders");
    assert.match(await primary.xenonOk("backup", "now"), /with xtrabackup.*Differential backup/s);
    const [base, backup] = (await untilBackups(primary, 2)).overview!.backups;
    assert.deepEqual([backup!.base, backup!.source], [base!.name, base!.source]);
    assert.ok(backup!.storedBytes < base!.storedBytes / 3, `${backup!.storedBytes} bytes`);
    const restored = await restoreOn(primary, "--latest", "--backup", backup!.name);
    assert.deepEqual(restored.checksums, await tableChecksums(primary));
  },
);
