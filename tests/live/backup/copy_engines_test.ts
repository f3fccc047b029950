/** XtraBackup 8 with tables outside InnoDB, with DDL under its backup lock, and with kept old data. */
import assert from "node:assert/strict";
import { toolVersionIn } from "../../../backup/physical/xtrabackup/sending.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { pause } from "../../../lib/real_clock.ts";
import { testWithHosts } from "../support/hosts.ts";
import { canClone, SshSetup, whyNoCopies } from "../support/ssh_setup.ts";
import { assertRolledBack } from "../rebuild/rebuild_jobs.ts";
import { namesIn, refusal } from "./copy_steps.ts";

interface Scene {
  readonly copies: SshSetup;
  readonly primary: ClusterNode;
  readonly replica: ClusterNode;
  readonly donor: ClusterNode;
}

const rebuildme = ["mysql", "rebuildme", "--method=xtrabackup"];
// deno-lint-ignore xenon/no-prose-pattern -- a check that passes leaves only this line
const verified = /^Verified: the copied tables outside InnoDB have the donor's rows/m;
const limits = { deadlineMs: 120_000 };

const steps: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  async "kept old data is named, and another such directory leads to the next donor"(
    { copies, primary, replica, donor },
  ) {
    const { dataDirectory } = donor.sandbox;
    const kept = `${dataDirectory}/.xenon-old-7`;
    Deno.mkdirSync(kept);
    Deno.copyFileSync(`${dataDirectory}/mysql.ibd`, `${kept}/mysql.ibd`);
    const named = await replica.xenon([...rebuildme, `--from=${donor.id}`]);
    assert.match(refusal(named), /nothing was changed.*\.xenon-old-7"/);
    assert.match(await replica.xenonOk(...rebuildme, "--dry-run"), /trying another donor/);
    Deno.renameSync(kept, `${dataDirectory}/.saved`);
    const output = await replica.xenonOk(...rebuildme);
    Deno.renameSync(`${dataDirectory}/.saved`, `${copies.cluster.directory}/saved`);
    // Version 8.0.6 does not look for two files of one tablespace, and completes the copy.
    const completes = (await toolVersionIn(copies.toolDirectory))?.startsWith("8.0.6 ") === true;
    const next = new RegExp(`\\.saved/mysql\\.ibd.*: trying ${primary.id}`);
    assert.match(output, completes ? verified : next);
  },
  async "buffered ARCHIVE rows are copied, and status names the lock that stops the applier"(
    { copies, primary, replica, donor },
  ) {
    // A SELECT would write the buffer to the file.
    await primary.sql(`INSERT INTO shop.audit VALUES ${Array(500).fill("(1)").join()}`);
    using _slow = copies.addOption("--throttle=1");
    const rebuild = replica.xenonOk(...rebuildme);
    await untilBackupLock(donor);
    await primary.sql("TRUNCATE shop.plain");
    await untilWarning(donor, /applier_blocked.*the backup lock.*XtraBackup/);
    const output = await rebuild;
    assert.match(
      output,
      /TRUNCATE shop\.plain in session \d+ \(the applier\) waits for XtraBackup/,
    );
    assert.match(output, verified);
    assert.equal((await replica.sql("SELECT n FROM shop.audit")).length, 500);
  },
  async "status names a backup lock that DDL on the primary waits for"({ primary }) {
    await using holder = await primary.root();
    await using client = await primary.root();
    await holder.query("LOCK INSTANCE FOR BACKUP", limits);
    const truncated = client.query("TRUNCATE shop.plain", limits);
    await untilWarning(primary, new RegExp(`ddl_blocked.*the backup lock.*KILL ${holder.id}"`));
    await primary.sql(`KILL ${holder.id}`);
    await truncated;
  },
  async "tables that are written without a lock count as not copied"({ copies, primary, replica }) {
    await using _inserts = insertInto(primary, ["audit", "`é-csv`"]);
    const named = /rows of shop\.é-csv \(CSV\), shop\.audit \(ARCHIVE\) are not copied/;
    const discarding = refusal(await replica.xenon([...rebuildme, "--discard-old"]));
    assert.match(discarding, /nothing was changed/);
    assert.match(discarding, /omit --discard-old/);
    const backups = `${copies.cluster.directory}/backups`;
    assert.match(
      refusal(await replica.xenon(["mysql", "backup", "--to", backups, "--method=xtrabackup"])),
      named,
    );
    assert.deepEqual(namesIn(backups), []);
    const error = refusal(await replica.xenon(rebuildme));
    assert.match(error, named);
    await assertRolledBack(replica);
  },
  async "with MyISAM, an ALTER repeats the copy, and written tables are compared under the lock"(
    { copies, primary, replica, donor },
  ) {
    await primary.sql("CREATE TABLE shop.legacy (n INT NOT NULL) ENGINE=MyISAM");
    await using _inserts = insertInto(primary, ["audit", "`é-csv`", "legacy"]);
    using slow = new DisposableStack();
    slow.use(copies.addOption("--throttle=1"));
    const rebuild = replica.xenonOk(...rebuildme);
    await untilBackupLock(donor);
    slow.dispose();
    await primary.sql("ALTER TABLE shop.plain ADD note CHAR(9) DEFAULT 'secret'");
    const output = await rebuild;
    assert.match(output, /ALTER TABLE shop\.plain in session \d+ .*: repeating the copy$/m);
    assert.doesNotMatch(output, /secret/);
    assert.match(output, verified);
  },
  async "with MyISAM, a replicated TRUNCATE waits for the copy and then runs"(
    { copies, primary, replica, donor },
  ) {
    await primary.sql("INSERT INTO shop.plain (id) VALUES (1)");
    using _slow = copies.addOption("--throttle=2");
    const rebuild = replica.xenonOk(...rebuildme);
    await untilBackupLock(donor);
    await primary.sql("TRUNCATE shop.plain");
    assert.doesNotMatch(await rebuild, /repeating|trying/);
  },
};

await testWithHosts("XtraBackup 8 copies every row, or names what prevents it", async (test) => {
  await using copies = await SshSetup.open({ serverLines: ["lower_case_table_names = 1"] });
  const { primary, replica, other: donor } = await copies.cluster.roles();
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.plain (id INT PRIMARY KEY)",
    "CREATE TABLE shop.audit (n INT NOT NULL) ENGINE=ARCHIVE",
    "CREATE TABLE shop.`é-csv` (n INT NOT NULL) ENGINE=CSV",
  );
  // The steps need the backup lock, which XtraBackup takes by default only from version 8.0.23.
  using _lock = copies.addOption("--lock-ddl=ON");
  for (const [name, step] of Object.entries(steps)) {
    await test.step(name, async () => {
      await step({ copies, primary, replica, donor });
      assert.equal(await copies.cluster.waitHealthy(), primary);
      await assertSameData([primary, replica, donor]);
    });
  }
}, canClone ? await whyNoCopies() : "set XENON_MYSQLD to MySQL 8.0.17 or later");

function insertInto(primary: ClusterNode, tables: readonly string[]): AsyncDisposable {
  const stop = new AbortController();
  const writing = (async () => {
    await using client = await primary.root();
    for (; !stop.signal.aborted; await pause(50)) {
      for (const table of tables) {
        await client.query(`INSERT INTO shop.${table} VALUES (2)`, limits);
      }
    }
  })();
  return {
    [Symbol.asyncDispose]() {
      stop.abort();
      return writing;
    },
  };
}

async function untilBackupLock(node: ClusterNode): Promise<void> {
  const sql = "SELECT 1 FROM performance_schema.metadata_locks " +
    "WHERE OBJECT_TYPE = 'BACKUP LOCK' AND LOCK_TYPE = 'SHARED'";
  await waitFor(async () => (await node.sql(sql)).length > 0);
}

async function untilWarning(node: ClusterNode, pattern: RegExp): Promise<void> {
  await node.waitForStatus((status) => pattern.test(JSON.stringify(status)));
}
