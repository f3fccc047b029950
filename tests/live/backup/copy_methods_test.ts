/** Copies between hosts: a clone over a failing network, and what xtrabackup must get right besides the transfer. */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import { testWithHosts } from "../support/hosts.ts";
import { decodeManifest } from "../../../backup/local/manifest.ts";
import { formatLine, parse } from "../../../mysql/gtid.ts";
import { installStandin } from "../../fixtures/xtrabackup/install.ts";
import { namesIn, refusal } from "./copy_steps.ts";
import { cloneOverFailingLink } from "../rebuild/rebuild_link.ts";
import { canClone, SshSetup, usesRealTool, whyNoCopies } from "../support/ssh_setup.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

await testWithHosts(
  "clone with a network failure; xtrabackup with a lagging position, other engines and log names",
  async (test) => {
    await using copies = await SshSetup.open();
    const { cluster } = copies;
    if (canClone) await cloneOverFailingLink(test, cluster);

    // A copy of 5.7 has no binary log that would complete its position.
    const lags = canClone && !usesRealTool;
    if (lags) installStandin(copies.toolDirectory, await findMysqld(), 3);
    const primary = await cluster.waitHealthy();
    const [replica, other] = cluster.nodes.filter((node) => node !== primary);
    assert.ok(replica !== undefined && other !== undefined);
    await primary.sql(
      "CREATE DATABASE shop",
      "USE shop",
      ...["MyISAM", "ARCHIVE", "CSV", "MEMORY", "InnoDB"].flatMap((engine) => [
        `CREATE TABLE t_${engine} (n INT NOT NULL) ENGINE=${engine}`,
        `INSERT INTO t_${engine} VALUES (1), (2)`,
      ]),
      "CREATE TABLE t_merge (n INT NOT NULL) ENGINE=MERGE UNION=(t_MyISAM)",
    );
    await assertSameData([primary, replica, other]);

    await test.step("a MEMORY table is refused by both methods", async () => {
      const said = refusal(await replica.xenon(["mysql", "rebuildme"]));
      assert.match(said, /xtrabackup: [^(]*shop\.t_MEMORY \(MEMORY\).*ENGINE=InnoDB/);
      assert.doesNotMatch(said, /mysql\.columns_priv/);
      await primary.sql("ALTER TABLE shop.t_MEMORY ENGINE=InnoDB");
      // The position of the stand-in lacks these three. Applied twice, they would add rows.
      await primary.sql(...Array(3).fill("INSERT INTO shop.t_InnoDB VALUES (3)"));
      await assertSameData([primary, replica, other]);
    });

    await test.step("xtrabackup copies other engines, and applies nothing twice", async () => {
      const logs = `${replica.sandbox.dataDirectory}/../logs`.replace("/data/..", "");
      Deno.mkdirSync(logs);
      const lines = `log_bin=${logs}/other-name\n`;
      Deno.writeTextFileSync(`${replica.sandbox.dataDirectory}/../my.cnf`, lines, { append: true });
      await replica.xenonOk("mysql", "shutdown");
      assert.ok(await replica.serverGone());
      const said = await replica.xenonOk("mysql", "rebuildme", "--force", "--method=xtrabackup");
      assert.match(said, /^Copying data from .* with xtrabackup$/m);
      if (lags) {
        assert.match(await replica.xenonOk("jobs", "follow"), /^gtid_purged needs no change/m);
      }
      // The real XtraBackup 8 copies the donor's last binary log, and the numbers continue from there.
      const log = usesRealTool && canClone ? /^other-name\.\d{6}$/ : /^other-name\.000001$/;
      assert.ok(namesIn(logs).some((name) => log.test(name)), namesIn(logs).join());
      await assertSameData([primary, replica, other]);
    });

    await test.step("a backup's manifest has the GTID set of its data", async () => {
      const backups = `${cluster.directory}/backups`;
      await replica.xenonOk(
        "mysql",
        "backup",
        "--to",
        backups,
        "--from",
        other.id,
        "--method=xtrabackup",
      );
      const text = Deno.readTextFileSync(`${backups}/${namesIn(backups)[0]}/manifest.json`);
      assert.equal(decodeManifest(text).gtids, formatLine(parse(await other.executed())));
    });
  },
  await whyNoCopies(),
);
