/** The setup of a repository, its end with the cluster, and retention settings that differ. */
import assert from "node:assert/strict";
import { backupName } from "../../backup/local/directory.ts";
import { keys } from "../../backup/repository/records.ts";
import { Repository } from "../../backup/repository/repository.ts";
import { pause } from "../../lib/real_clock.ts";
import { backup } from "../fakes/catalog.ts";
import { type AssembledCluster, clusterTest } from "./cluster.ts";

clusterTest("a change of retention with --cluster raises no retention_differs", async (cluster) => {
  const { primary } = cluster;
  await addRepository(cluster);
  // The leader reads the members' settings after one archive interval, and then every 30 s.
  await pause(6_000);
  await primary.xenon("config set repository.keep-days 30 --cluster --yes");
  await primary.xenon("config set repository.keep-count 1 --cluster --yes");
  await pause(30_000);
  assert.deepEqual(primary.log().match(/.*retention_differs/g), null);

  await primary.xenon("config set repository.keep-days 40 --yes");
  const { fix } = await cluster.advised(primary, "retention_differs");
  assert.match(primary.log(), /retention_differs/);
  await primary.xenon(`${fix} --yes`);
});

clusterTest("backup setup names all that is missing at once", async (cluster) => {
  const { primary, replica } = cluster;
  const undo = replica.editConfig({ "raft.heartbeat-timeout": "often" });
  const text = await primary.refusal(`backup setup ${primary.host.root}/missing`);
  undo();
  assert.match(text, /cannot create a key on this host/);
  assert.equal(text.match(/8801: age is not installed/g)?.length, 3, text);
  assert.equal(text.match(/missing does not exist/g)?.length, 3, text);
  assert.match(text, /xenon.toml has errors/);
});

clusterTest(
  "doctor advises converting a JSON configuration before backup setup",
  async (cluster) => {
    const { primary, replica } = cluster;
    const advice = async () =>
      (await primary.findings()).find(({ name }) => name === "repository_missing")?.fix ?? "";
    assert.equal(await advice(), "xenon backup setup URL");
    const undo = replica.editConfig({});
    const json = {
      server: { endpoint: replica.id },
      rpc: { "secret-file": `${replica.host.root}/secret` },
      replication: { passwd: "Secret-1" },
    };
    replica.writeFile("xenon.toml", JSON.stringify(json));
    const text = await advice().finally(undo);
    assert.match(
      text,
      new RegExp(`^on ${replica.id}, .*xenon config convert.*; then xenon backup`),
    );
  },
);

clusterTest("restore_unready and unit_unusable", async (cluster) => {
  const { replica } = cluster;
  const { programs } = replica.host;
  const usual = { ...programs };
  await addRepository(cluster);
  delete programs.tar;
  await replica.repair("restore_unready", /package tar/, () => Object.assign(programs, usual));
  programs.test = (args) => args.at(-1) === replica.host.root ? 1 : 0;
  const undo = replica.editConfig({ "repository.work-dir": `${replica.host.root}/work` });
  await replica.repair("restore_unready", /not writable/, () => Object.assign(programs, usual));
  undo();
  programs.systemctl = (args, process) => {
    process.stdout.write("LoadState=masked\n");
    return usual.systemctl!(args, process);
  };
  await replica.repair("unit_unusable", /unmask mysql/, () => Object.assign(programs, usual));
});

clusterTest("a release says that backups stop", async (cluster) => {
  const release = () => cluster.primary.xenon("cluster release --dry-run");
  assert.doesNotMatch(await release(), /backups/);
  await addRepository(cluster);
  assert.match(await release(), /backups and the archiving of binary logs stop/);
});

clusterTest("repository_damaged: doctor lists the newest backup's objects", async (cluster) => {
  await addRepository(cluster);
  const damage = async () =>
    (await cluster.replica.findings()).find(({ name, severity }) =>
      name === "repository_damaged" && severity === "warning"
    );
  await pause(70_000);
  assert.equal(await damage(), undefined);
  removeBackupData(cluster);
  const { message = "", fix = "" } = await damage() ?? {};
  assert.match(message, /cannot be restored.*data\.tar/);
  assert.match(fix, /xenon backup now/);
  const refusal = await cluster.replica.refusal("restore --latest --dry-run");
  assert.match(refusal, /Nothing is recoverable; next: .*xenon backup now/);
});

clusterTest("repository_damaged: the primary notices a lost backup by itself", async (cluster) => {
  await addRepository(cluster);
  await pause(70_000);
  removeBackupData(cluster);
  await pause(250_000);
  assert.match((await cluster.primary.run("status")).stdout, /missing\s+or\s+damaged/);
  // The new backup fails, because a fake server cannot be copied.
  for (const member of cluster.members) {
    member.editConfig({ "repository.url": "" });
    await member.xenon("config reload");
  }
  for (const { mysql } of cluster.members) mysql.unsupported.clear();
});

function removeBackupData({ primary }: AssembledCluster): void {
  const backups = `${primary.host.network.directory}/repository/backups`;
  for (const { name } of Deno.readDirSync(backups)) {
    Deno.removeSync(`${backups}/${name}`, { recursive: true });
  }
}

/** It has a backup already, because a fake server cannot be copied. */
export async function addRepository({ primary, members }: AssembledCluster): Promise<void> {
  const { network } = primary.host;
  const path = `${network.directory}/repository`;
  Deno.mkdirSync(path);
  const [row = {}] = await primary.sql(
    "SELECT @@gtid_executed AS gtids, @@version AS serverVersion",
  );
  await network.stopClockDuring(storeBackup(path, row));
  for (const member of members.toReversed()) {
    member.editConfig({ "repository.url": path, "repository.drill-schedule": "" });
    await member.xenon("config reload");
  }
  await primary.waitForStatus(({ repository }) => repository?.lastBackupAt);
}

async function storeBackup(path: string, source: object): Promise<void> {
  const settings = {
    location: { kind: "directory", path },
    keyFile: null,
    bytesPerSecond: 0,
  } as const;
  const repository = await Repository.open(settings, { create: true });
  const name = backupName(new Date());
  const record = backup(1, { name, directory: `${name}.00000000`, takenAt: Date.now() });
  const parts = await repository.upload(
    keys.backupData(record),
    ReadableStream.from([Uint8Array.of(0)]),
  );
  await repository.write(keys.backup(name), { ...record, ...source, parts });
}
