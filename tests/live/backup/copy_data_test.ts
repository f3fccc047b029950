/** No rebuild, backup or restore by clone loses rows of another storage engine, or files of the host. */
import assert from "node:assert/strict";
import { runStatements } from "../../../sandbox/sandbox.ts";
import { defaultDeadlineMs } from "../../../sandbox/wait.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { contentsOf } from "../../fakes/restore.ts";
import { decodeManifest, encodeManifest } from "../../../backup/local/manifest.ts";
import { startOnce } from "../../../backup/physical/start_once.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { emptyHost, namesIn, refusal, withoutSsh } from "./copy_steps.ts";
import { holdCopyBelow } from "../rebuild/held_copy.ts";
import { patienceMs, uuidOf } from "../rebuild/rebuild_jobs.ts";
import { rebuildFromWaitingLeader } from "../rebuild/rebuild_waiting.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

interface Stage {
  readonly cluster: Cluster;
  readonly primary: ClusterNode;
  readonly replica: ClusterNode;
  readonly backups: string;
}

const rebuild = ["mysql", "rebuildme"];

Deno.test("a clone loses no data silently", async (test) => {
  await using cluster = await startCluster({ edit: withoutSsh });
  for (const [name, step] of Object.entries(steps)) {
    await test.step(name, async () => {
      const primary = await cluster.waitHealthy();
      const [replica, ...others] = cluster.nodes.filter((node) => node !== primary);
      assert.ok(primary !== null && replica !== undefined);
      await step({ cluster, primary, replica, backups: `${cluster.directory}/backups` });
      await assertSameData([primary, replica, ...others]);
    });
  }
});

const steps: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  "a leader that waits for a replica is cloned with its MyISAM table": ({ cluster }) =>
    rebuildFromWaitingLeader(cluster),

  "a MEMORY table is named, and the printed statement removes the refusal": async (
    { cluster, primary, replica, backups },
  ) => {
    const engines = { a: "ARCHIVE", c: "CSV", "m 1": "MyISAM", h: "MEMORY", b: "BLACKHOLE" };
    await primary.sql(
      "CREATE DATABASE shop",
      "USE shop",
      ...Object.entries(engines).flatMap(
        ([name, engine]) => [
          `CREATE TABLE shop.\`${name}\` (n INT NOT NULL) ENGINE=${engine}`,
          `INSERT INTO shop.\`${name}\` VALUES (1), (2), (3)`,
        ],
      ),
      "CREATE TABLE g (n INT NOT NULL) ENGINE=MERGE UNION=(`m 1`)",
    );
    await assertSameData(cluster.nodes);
    const { stdoutTail: findings } = await replica.xenon(["doctor"]);
    assert.match(findings.replaceAll(/\s+/g, " "), /these tables .*shop\.h \(MEMORY\)/);
    await using fresh = await emptyHost(cluster);
    for (
      const [node, words] of [
        [replica, [...rebuild, "--force"]],
        [replica, ["mysql", "backup", "--to", backups]],
        [fresh.node, [...rebuild, "--from", primary.id]],
      ] as const
    ) {
      const said = refusal(await node.xenon(words));
      assert.match(said, /nothing was changed/);
      assert.match(said, /shop\.h \(MEMORY\)/);
      assert.doesNotMatch(said, /BLACKHOLE|MyISAM|ARCHIVE|CSV/);
    }
    const said = refusal(await replica.xenon([...rebuild, "--from", primary.id, "--dry-run"]));
    await primary.sql(/"(ALTER TABLE .*?)"/.exec(said)?.[1] ?? said);
    await replica.xenonOk(...rebuild, "--from", primary.id);
    const [row] = await replica.sql("SELECT SUM(n) AS total FROM shop.`m 1`");
    assert.equal(Number(row?.["total"]), 6);
  },

  "a MEMORY table that is created after the checks fails the rebuild and the backup": async (
    { cluster, primary, replica, backups },
  ) => {
    const before = await uuidOf(replica);
    for (
      const [words, directory] of [
        [rebuild, replica.sandbox.dataDirectory],
        [["mysql", "backup", "--to", backups], backups],
      ] as const
    ) {
      const running = replica.xenon([...words, "--from", primary.id]);
      const resume = await holdCopyBelow(directory, patienceMs);
      await primary.sql(
        "CREATE TABLE shop.late (n INT) ENGINE=MEMORY",
        "INSERT INTO shop.late VALUES (1)",
      ).finally(resume);
      assert.match(refusal(await running), /incomplete: .*shop\.late \(MEMORY\)/);
      await cluster.waitHealthy();
      await assertSameData([primary, replica]);
      await primary.sql("DROP TABLE shop.late");
    }
    assert.equal(await uuidOf(replica), before);
    assert.deepEqual(namesIn(backups), []);
  },

  "TLS files and other files of the host survive a rebuild": async ({ replica }) => {
    const data = replica.sandbox.dataDirectory;
    const own = ["certs/client.key", ".ssh/authorized_keys", "notes.txt"];
    for (const path of own) {
      Deno.mkdirSync(`${data}/${path}`.replace(/\/[^/]*$/, ""), { recursive: true });
      Deno.writeTextFileSync(`${data}/${path}`, path, { mode: 0o600 });
    }
    Deno.mkdirSync(`${data}/dropped_schema`);
    const look = () =>
      [...own, "ca.pem", "server-cert.pem", "server-key.pem", "private_key.pem"].map((path) => [
        Deno.readTextFileSync(`${data}/${path}`),
        Deno.statSync(`${data}/${path}`).mode,
      ]);
    const certificate = () => replica.sql("SHOW GLOBAL STATUS LIKE 'Ssl_server_not_before'");
    const files = look();
    const served = await certificate();
    outputOf(await replica.xenon(rebuild));
    assert.deepEqual([look(), await certificate()], [files, served]);
    assert.ok(!namesIn(data).includes("dropped_schema"));
  },

  "an agent that cannot see all tables refuses, and the printed GRANT helps": async (
    { primary, replica },
  ) => {
    await primary.sql("CREATE TABLE shop.hidden (n INT) ENGINE=MEMORY");
    // The revoked account could not restore its own privileges.
    const local = ["SET sql_log_bin = 0", "SET GLOBAL partial_revokes = ON"];
    await primary.sql(
      ...local,
      "CREATE USER dba@localhost",
      "GRANT ALL ON *.* TO dba@localhost WITH GRANT OPTION",
      "REVOKE ALL ON shop.* FROM root@localhost",
    );
    const words = [...rebuild, "--from", primary.id, "--method=clone", "--dry-run"];
    const said = refusal(await replica.xenon(words));
    const grant = /"(GRANT .*?)"/.exec(said)?.[1] ?? said;
    const login = { user: "dba", password: "", socketPath: primary.sandbox.socket };
    const dba = () => Connection.connect({ ...login, connectMs: defaultDeadlineMs });
    await runStatements(dba(), ...local, grant);
    assert.match(refusal(await replica.xenon(words)), /shop\.hidden \(MEMORY\)/);
    await runStatements(dba(), ...local, "GRANT ALL ON *.* TO root@localhost WITH GRANT OPTION");
    await primary.sql("DROP TABLE shop.hidden");
  },

  "an older backup with an empty MyISAM table is restored only with --force": async (
    { cluster, replica, backups },
  ) => {
    await replica.xenonOk("mysql", "backup", "--to", backups);
    await using complete = await emptyHost(cluster);
    await complete.node.xenonOk("mysql", "restore", "--from", backups);
    assert.equal((await complete.node.sql("SELECT n FROM shop.g")).length, 3);
    await addEmptyTable(`${backups}/${namesIn(backups)[0]}`, replica.sandbox.mysqld);
    await using fresh = await emptyHost(cluster);
    const restore = ["mysql", "restore", "--from", backups];
    const said = refusal(await fresh.node.xenon(restore));
    assert.match(said, /shop\.old \(MyISAM\).*--force/);
    assert.deepEqual(namesIn(fresh.node.sandbox.dataDirectory).filter((n) => n.includes("ib")), []);
    const forced = await fresh.node.xenonIncomplete(...restore, "--force");
    assert.match(forced, /warning: incomplete backup: .*shop\.old/);
  },
};

/** Makes a backup look like one that xenon 0.2.0 took of a server with a MyISAM table. */
async function addEmptyTable(backup: string, mysqld: string): Promise<void> {
  const workDirectory = Deno.makeTempDirSync();
  const statements = `${workDirectory}/create.sql`;
  const dataDirectory = `${backup}/data`;
  const answers = [0, 1, 2, 3, 4].map((n) => `${workDirectory}/answer-${n}`);
  for (const answer of answers) Deno.writeTextFileSync(answer, "");
  Deno.writeTextFileSync(statements, "CREATE TABLE shop.old (n INT) ENGINE=MyISAM;\nSHUTDOWN;\n");
  const options = [`--init-file=${statements}`, "--super-read-only=OFF"];
  const owner = { uid: Deno.uid() ?? 0, gid: Deno.gid() ?? 0 };
  await startOnce({ mysqld, options, dataDirectory, workDirectory, owner, memoryBytes: 2 ** 26 });
  Deno.removeSync(workDirectory, { recursive: true });
  const manifest = decodeManifest(Deno.readTextFileSync(`${backup}/manifest.json`));
  const older = { ...manifest, ...await contentsOf(dataDirectory), hasFileTables: undefined };
  Deno.writeTextFileSync(`${backup}/manifest.json`, encodeManifest(older));
}
