/** Data that a lifecycle rule has moved to an archive storage class, on the S3 mock. */
import assert from "node:assert/strict";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { keys } from "../../../backup/repository/records.ts";
import { settingsOf } from "../../../backup/repository/settings.ts";
import { runDrill } from "../../../backup/restore/drill.ts";
import { planRestore } from "../../../backup/restore/plan.ts";
import { run } from "../../../lib/process.ts";
import { labRestoreHost } from "../../lab/archived_server.ts";
import { findMysqld, program } from "../../lab/checkout.ts";
import { S3Mock } from "../../lab/s3_mock.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { latest, plan, requestFor } from "./recovery_lab.ts";
import { patienceMs } from "./repository_steps.ts";
import { dayMs, maintainAt, SyntheticArchive } from "./synthetic_archive.ts";
import { SyntheticBackups } from "./synthetic_backups.ts";

function move(s3: S3Mock, prefix: string, to: Parameters<S3Mock["coldClasses"]["set"]>[1]): void {
  for (const key of s3.objects.keys()) if (key.startsWith(prefix)) s3.coldClasses.set(key, to);
  assert.ok(s3.coldClasses.keys().some((key) => key.startsWith(prefix)));
}

function xenon(s3: S3Mock, ...args: readonly string[]) {
  const { url, s3Endpoint, s3CredentialsFile } = s3.options();
  const options = ["--repository", url, "--s3-endpoint", s3Endpoint];
  return run([...program, ...args, ...options, "--s3-credentials-file", s3CredentialsFile], {
    deadlineMs: patienceMs,
  });
}

async function list(s3: S3Mock) {
  return JSON.parse((await xenon(s3, "backup", "list", "-o", "json")).stdoutTail);
}

Deno.test({
  ...skippable("list, restore, the drill and verify name a base in Glacier", whyMissing("age")),
  async fn() {
    await using s3 = new S3Mock();
    using scene = await SyntheticBackups.start(settingsOf(s3.options()).location);
    const base = await scene.backUp();
    const differential = await scene.backUp();
    assert.equal(differential.base, base.name);
    const repository = await scene.open();
    move(s3, keys.blockHashes(base), "GLACIER");
    await plan(repository, latest);

    const directory = keys.backupDirectory(base);
    move(s3, directory, "GLACIER");
    const cold = { damaged: false, needsRetrieval: { directory, storageClass: "GLACIER" } };
    assert.partialDeepStrictEqual((await list(s3)).backups, [cold, cold]);
    const mysqld = await findMysqld();
    const key = ["--key-file", scene.settings.keyFile!];
    const target = `${scene.directory}/restore`;
    const dryRun = ["--latest", "--dry-run", "--mysqld", mysqld, "--dir", target];
    const cause = new RegExp(`${RegExp.escape(directory)}\\s+\\(GLACIER\\)`);
    assert.match((await xenon(s3, "restore", ...dryRun, ...key)).stderrTail, cause);
    const drill = await runDrill({
      name: "drill",
      repository,
      node: "lab",
      history: 1,
      checksums: null,
      directory: target,
      host: await labRestoreHost(mysqld),
      memoryBytes: 2 ** 26,
      signal: new AbortController().signal,
      reporter: { report: assert.fail, progress() {} },
    });
    assert.match(drill.message, cause);
    assert.match((await xenon(s3, "backup", "verify", ...key)).stderrTail, /lifecycle\s+rule/);
    await assert.rejects(scene.assertRestores(base.name), { name: "ColdObject" });

    // It does not count as damage, which retention would delete.
    assert.equal((await scene.backUp()).base, undefined);
    assert.deepEqual(await scene.maintain({ keepCount: 2, keepDays: 0 }), []);
    for (const key of s3.coldClasses.keys()) s3.retrieved.add(key);
    assert.equal((await list(s3)).backups[0].needsRetrieval, undefined);
    await planRestore(repository, { ...requestFor(latest), backup: differential.name });
    await scene.assertRestores(differential.name);
  },
});

Deno.test("a restore is refused only for the binary logs that it needs", async () => {
  await using archive = new SyntheticArchive();
  const { s3, primary } = archive;
  const repository = await archive.begin(40);
  const { segments } = await readCatalog(repository);
  const directory = keys.segmentDirectory(segments[1]!);
  move(s3, directory, "DEEP_ARCHIVE");
  const { logsNeedRetrieval } = await list(s3);
  assert.partialDeepStrictEqual(logsNeedRetrieval, { directory, storageClass: "DEEP_ARCHIVE" });
  // One object that is not yet retrieved is enough.
  for (const key of s3.coldClasses.keys().take(15)) s3.retrieved.add(key);
  await assert.rejects(plan(repository, latest), new RegExp(`${directory} .DEEP_ARCHIVE`));
  await plan(repository, { kind: "time", at: segments[0]!.lastAt - 1 });

  await primary.backUp(repository);
  await maintainAt(repository, 0);
  for (const prefix of ["binlog/", "index/"]) move(s3, prefix, "GLACIER");
  assert.equal((await plan(repository, latest)).transactions, 0);
});

Deno.test("the archive tiers of Intelligent-Tiering are found without reading an object", async () => {
  await using archive = new SyntheticArchive();
  const { s3 } = archive;
  const repository = await archive.begin(0);
  move(s3, "backups/", "INTELLIGENT_TIERING");
  const [key = ""] = s3.coldClasses.keys();
  s3.objects.set(key, { ...s3.objects.get(key)!, modifiedAt: Date.now() - 100 * dayMs });
  const methods = new Set<string>();
  s3.intercept = ({ url, method }, serve) => (url.endsWith(key) && methods.add(method), serve());
  await assert.rejects(plan(repository, latest), /INTELLIGENT_TIERING/);
  s3.retrieved.add(key);
  await plan(repository, latest);
  assert.deepEqual([...methods], ["HEAD"]);
});
