/** What a copy by xtrabackup must get right besides the transfer. */
import assert from "node:assert/strict";
import { cacheDirectory, findMysqld } from "../../../lab/checkout.ts";
import { testWithHosts } from "../support/hosts.ts";
import { decodeManifest } from "../../../backup/local/manifest.ts";
import { Sending } from "../../../backup/xtrabackup/sending.ts";
import {
  connectAsRoot,
  createSandbox,
  findFreePorts,
  removeSandbox,
  runStatements,
  startSandbox,
} from "../../../lab/sandbox.ts";
import { formatLine, parse } from "../../../mysql/gtid.ts";
import { installStandin } from "../../fixtures/xtrabackup/install.ts";
import { namesIn, refusal } from "./copy_steps.ts";
import { SshSetup, usesRealTool, whyNoCopies } from "../support/ssh_setup.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { patienceMs } from "../rebuild/rebuild_jobs.ts";
import { assertSameData } from "../../../lab/safety.ts";
import { testWithSeries } from "../support/series.ts";

await testWithHosts(
  "xtrabackup with a lagging position, other engines and other log names",
  async (test) => {
    await using copies = await SshSetup.open();
    const { cluster } = copies;
    if (!usesRealTool) installStandin(copies.toolDirectory, await findMysqld(), 3);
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
      assert.match(said, /xtrabackup: the rows of shop\.t_MEMORY \(MEMORY\) are not copied/);
      await primary.sql("ALTER TABLE shop.t_MEMORY ENGINE=InnoDB");
      // The position of the stand-in lacks these three. Applied twice, they would add rows.
      await primary.sql(...Array(3).fill("INSERT INTO shop.t_InnoDB VALUES (3)"));
      await assertSameData([primary, replica, other]);
    });

    await test.step("a rebuild uses xtrabackup for other engines, and applies nothing twice", async () => {
      const logs = `${replica.sandbox.dataDirectory}/../logs`.replace("/data/..", "");
      Deno.mkdirSync(logs);
      const lines = `log_bin=${logs}/other-name\n`;
      Deno.writeTextFileSync(`${replica.sandbox.dataDirectory}/../my.cnf`, lines, { append: true });
      await replica.xenonOk("mysql", "shutdown");
      assert.ok(await replica.serverGone());
      const said = await replica.xenonOk("mysql", "rebuildme", "--force");
      assert.match(said, /^Copying data from .* with xtrabackup$/m);
      if (!usesRealTool) assert.match(said, /^gtid_purged needs no change/m);
      assert.ok(namesIn(logs).includes("other-name.000001"), namesIn(logs).join());
      await assertSameData([primary, replica, other]);
    });

    await test.step("a backup's manifest has the GTID set of its data", async () => {
      const backups = `${cluster.directory}/backups`;
      await replica.xenonOk("mysql", "backup", "--to", backups, "--from", other.id);
      const text = Deno.readTextFileSync(`${backups}/${namesIn(backups)[0]}/manifest.json`);
      assert.equal(decodeManifest(text).gtids, formatLine(parse(await other.executed())));
    });
  },
  await whyNoCopies(),
);

await testWithSeries(
  "on 5.7 the tool stops parallel appliers, which run again after it has failed",
  { series: ["5.7"] },
  async (_test, [mysqld = ""]) => {
    using place = new TemporaryDirectory();
    const [port = 0] = findFreePorts(1);
    const request = {
      mysqld,
      directory: `${place.path}/server`,
      cacheDirectory,
      serverId: 1,
      port,
    };
    const sandbox = await createSandbox(request);
    await using _server = { [Symbol.asyncDispose]: () => removeSandbox(sandbox) };
    await startSandbox(sandbox, { deadlineMs: patienceMs });
    const sql = (...statements: string[]) => runStatements(connectAsRoot(sandbox), ...statements);
    const source = `MASTER_HOST='127.0.0.1', MASTER_PORT=${port}, MASTER_AUTO_POSITION=1`;
    await sql(`CHANGE MASTER TO ${source}`, "START SLAVE SQL_THREAD");
    // The tool records its arguments, and waits until the test has stopped the applier for it.
    const tool = `#!/bin/sh\ncase "$*" in *--help) exit 1;; esac\n` +
      `echo "$*" > ${place.path}/arguments\ncat ${place.path}/pipe\nexit 1\n`;
    Deno.writeTextFileSync(`${place.path}/xtrabackup`, tool, { mode: 0o755 });
    await new Deno.Command("mkfifo", { args: [`${place.path}/pipe`] }).output();
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const destination = {
      user: "root",
      host: "127.0.0.1",
      port: listener.addr.port,
      toolFolder: "/",
    };
    const sent = new Sending({
      toolDirectory: place.path,
      identity: { key: null, knownHosts: null, compress: false },
      server: { user: "root", host: "", port: 0, socket: sandbox.socket },
      password: () => "",
      defaultsFile: sandbox.myCnfPath,
      parentDirectory: place.path,
    }).send(
      { destination, target: place.path, parallel: 1, throttle: 1 },
      { signal: AbortSignal.timeout(patienceMs), onBytes: () => {} },
    );
    {
      using _pipe = await Deno.open(`${place.path}/pipe`, { write: true });
      await sql("STOP SLAVE SQL_THREAD");
    }
    assert.notEqual((await sent).reason, null);
    assert.match(Deno.readTextFileSync(`${place.path}/arguments`), / --safe-slave-backup /);
    assert.equal((await sql("SHOW SLAVE STATUS"))[0]?.["Slave_SQL_Running"], "Yes");
  },
);
