/** When the leader reports that the members' retention settings differ. */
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

/** It has a backup already, because a fake server cannot be copied. */
async function addRepository({ primary, members }: AssembledCluster): Promise<void> {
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
