/** What running agents do about a copy of the cluster, a replaced key and a bucket that forbids deleting. */
import assert from "node:assert/strict";
import { Archiver } from "../../../backup/archive/archiver.ts";
import { noDamage } from "../../../backup/repository/catalog.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import { settingsOf } from "../../../backup/repository/settings.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { s3Error, type S3Mock } from "../../lab/s3_mock.ts";
import { naming } from "../support/reports.ts";
import { shell, untilArchived, untilRepository } from "./repository_steps.ts";

/** `backup setup` has stored one backup at `url`, and its key beside the configs. Deleting stays forbidden. */
export async function maintainRepository(cluster: Cluster, s3: S3Mock, url: string): Promise<void> {
  const { directory } = cluster;
  const keyFile = `${directory}/backup.key`;
  const open = (keyFile: string) => Repository.open(settingsOf({ ...s3.options(), url, keyFile }));
  await shell(`cd ${directory}; age-keygen -o next.key; cat backup.key next.key > both.key`, "");
  const { primary } = await cluster.roles();
  for (const setting of [["repository.keep-count", "1"], ["repository.keep-days", "0"]]) {
    await primary.xenonOk("config", "set", ...setting, "--cluster", "--yes");
  }
  const { overview } = await untilArchived(primary);
  assert.equal(overview?.backups.length, 1);

  const copy = new Archiver(await open(keyFile));
  const log = { paths: [], executed: overview!.covered, purged: "" };
  const round = { cluster: "copy", forcedTerm: 0, leaseMs: 0, damage: noDamage, refresh: true };
  await assert.rejects(
    copy.round({ ...round, log, committed: log.executed }),
    naming(`cluster ${(await primary.status())?.cluster}: `),
  );
  assert.match(
    (await primary.xenon(["backup", "claim", "copy"])).stderrTail,
    /is still archiving/,
  );

  s3.intercept = ({ method }, serve) =>
    method === "DELETE" ? s3Error(403, "AccessDenied") : serve();
  await Deno.rename(`${directory}/next.key`, keyFile);
  await untilRepository(primary, ({ overview }) => overview?.backups.length === 2);
  for (const warning of ["repository_key_missing", "repository_maintenance_failed"]) {
    await primary.waitForStatus(({ troubles }) => troubles.some(({ name }) => name === warning));
  }
  const [a, b] = (await open(`${directory}/both.key`)).recipients;
  assert.match(
    await primary.xenonOk("backup", "list"),
    new RegExp(`key ${a}\n[^]*Recoverable.*\n.*key ${b}`),
  );
  assert.match(
    (await primary.xenon(["backup", "verify"])).stderrTail,
    new RegExp(`encrypted for ${a}`),
  );
  await primary.xenonOk("backup", "verify", "--key-file", `${directory}/both.key`);
}
