/** Rebuilds, backups and restores with logs and tablespaces outside the data directory, and with symbolic links. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";
import { beforeFirstStart, emptyHost, namesIn, refusal } from "./copy_steps.ts";
import { holdCopyBelow } from "../rebuild/held_copy.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { assertRolledBack, patienceMs } from "../rebuild/rebuild_jobs.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

/** The data directory is a link, and every kind of log is elsewhere: the binary log behind a link in it. */
function spreadOut(directory: string, disk = directory): readonly string[] {
  const moves = { redo: /^(#innodb_redo|ib_logfile\d+)$/, undo: /^undo_/, system: /^ibdata1$/ };
  for (const [place, pattern] of Object.entries(moves)) {
    Deno.mkdirSync(`${disk}/${place}`);
    for (const name of namesIn(`${directory}/data`).filter((one) => pattern.test(one))) {
      Deno.renameSync(`${directory}/data/${name}`, `${disk}/${place}/${name}`);
    }
  }
  for (const place of ["logs", "temp"]) Deno.mkdirSync(`${disk}/${place}`);
  Deno.renameSync(`${directory}/data`, `${directory}/volume`);
  Deno.symlinkSync("volume", `${directory}/data`);
  Deno.symlinkSync(`${disk}/logs`, `${directory}/volume/logs`);
  return [
    `innodb_log_group_home_dir=${disk}/redo`,
    `innodb_undo_directory=${disk}/undo`,
    `innodb_data_home_dir=${disk}/system`,
    `innodb_temp_tablespaces_dir=${disk}/temp`,
    `log_bin=${directory}/data/logs/mysql-bin`,
    `relay_log=${disk}/logs/relay`,
  ];
}

const rebuild = ["mysql", "rebuildme"];

await testWithHosts("copies are right in every directory layout", async (test) => {
  using shared = new TemporaryDirectory();
  const edit = beforeFirstStart((directory) => [
    ...spreadOut(directory),
    `innodb_directories=${shared.path}`,
  ]);
  await using cluster = await startCluster({ edit });
  const primary = await cluster.waitForPrimary();
  const [replica, other] = cluster.nodes.filter((node) => node !== primary);
  assert.ok(primary !== null && replica !== undefined && other !== undefined);
  await primary.sql("INSERT INTO xenon_demo.probes VALUES (1), (2), (3)");
  const backups = `${cluster.directory}/backups`;

  await test.step("a rebuild keeps the links and fills every directory", async () => {
    outputOf(await replica.xenon(rebuild));
    const { directory } = replica.sandbox;
    assert.equal(Deno.readLinkSync(`${directory}/data/logs`), `${directory}/logs`);
    assert.deepEqual(namesIn(`${directory}/undo`), ["undo_001", "undo_002"]);
    await assertSameData([primary, replica]);
  });

  await test.step("a backup leaves the server's files alone, and is restored to two file systems", async () => {
    const temporary = () =>
      namesIn(`${replica.sandbox.directory}/temp`).map((name) =>
        Deno.statSync(`${replica.sandbox.directory}/temp/${name}`).ino
      );
    const before = temporary();
    await replica.xenonOk("mysql", "backup", "--to", backups);
    assert.deepEqual(temporary(), before);
    const disk = Deno.makeTempDirSync({
      dir: otherFileSystem(cluster.directory),
      prefix: "xenon-lab-",
    });
    using _disk = { [Symbol.dispose]: () => Deno.removeSync(disk, { recursive: true }) };
    await using fresh = await emptyHost(cluster, { prepare: (one) => spreadOut(one, disk) });
    outputOf(await fresh.node.xenon(["mysql", "restore", "--from", backups]));
    await assertSameData([primary, fresh.node], { catchUpSeconds: 0 });
    outputOf(await fresh.node.xenon([...rebuild, "--from", other.id]));
    await assertSameData([primary, fresh.node], { catchUpSeconds: 0 });
    assert.deepEqual(namesIn(`${disk}/undo`), ["undo_001", "undo_002"]);
  });

  await test.step("external tablespaces are rebuilt, and a backup refuses them", () =>
    externalTablespaces(cluster, { primary, replica, shared: shared.path }));
});

async function externalTablespaces(
  cluster: Cluster,
  { primary, replica, shared }: {
    readonly primary: ClusterNode;
    readonly replica: ClusterNode;
    readonly shared: string;
  },
): Promise<void> {
  const backups = `${cluster.directory}/backups`;
  // Only one server of this machine can have that path, so the table is not replicated.
  const unlogged = (...statements: string[]) => primary.sql("SET sql_log_bin = 0", ...statements);
  const create = (name: string) =>
    unlogged(
      `CREATE TABLE xenon_demo.${name} (n INT PRIMARY KEY) DATA DIRECTORY = '${shared}'`,
      `INSERT INTO xenon_demo.${name} VALUES (1), (2)`,
    );
  await create("far");
  const from = ["--from", primary.id];
  using own = new TemporaryDirectory();
  const bind = ["sh", "-c", 'mount --bind "$1" "$2" && shift 2 && exec "$@"', "sh"];
  await using fresh = await emptyHost(cluster, {
    prepare: () => [`innodb_directories=${shared}`],
    wrapper: ["unshare", "--mount", ...bind, own.path, shared],
  });
  const files = () => namesIn(`${own.path}/xenon_demo`);
  outputOf(await fresh.node.xenon([...rebuild, ...from]));
  await assertSameData([primary, fresh.node], { catchUpSeconds: 0 });
  await create("farther");
  await failAfterCopy(
    fresh.node,
    primary,
    () => fresh.node.xenon([...rebuild, ...from]),
  );
  assert.deepEqual(files(), ["far.ibd"]);

  const backup = ["mysql", "backup", "--to", backups, ...from];
  const said = refusal(await replica.xenon(backup));
  assert.match(said, /clone: tablespaces .*\/xenon_demo\/far/);
  const moveIn = (name: string) =>
    unlogged(
      ...[...said.matchAll(/"(ALTER TABLE .*?)"/g)].slice(0, 2).map(([, one = ""]) =>
        one.replace("`db`.`t`", `xenon_demo.${name}`)
      ),
    );
  await moveIn("far");
  outputOf(await fresh.node.xenon([...rebuild, ...from, "--force"]));
  assert.deepEqual(files().filter((name) => name.endsWith(".ibd")), ["farther.ibd"]);
  await assertSameData([primary, fresh.node], { catchUpSeconds: 0 });
  await moveIn("farther");
  outputOf(await replica.xenon(backup));
}

/** A MEMORY table that appears after the checks makes the rebuild roll back a complete copy. */
async function failAfterCopy(
  node: ClusterNode,
  donor: ClusterNode,
  begin: () => Promise<Parameters<typeof refusal>[0]>,
): Promise<void> {
  const running = begin();
  const resume = await holdCopyBelow(node.sandbox.dataDirectory, patienceMs);
  await donor.sql("CREATE TABLE xenon_demo.late (n INT) ENGINE=MEMORY").finally(resume);
  assert.match(refusal(await running), /xenon_demo\.late \(MEMORY\)/);
  await assertRolledBack(node);
  await donor.sql("DROP TABLE xenon_demo.late");
}

function otherFileSystem(directory: string): string {
  const { dev } = Deno.statSync(directory);
  return Deno.statSync("/dev/shm").dev === dev ? "/var/tmp" : "/dev/shm";
}
