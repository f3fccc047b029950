/** Two clusters at one repository, and changes of the key file. */
import assert from "node:assert/strict";
import { overviewOf } from "../../../agent/operations/backup/overview.ts";
import { WorkerTasks } from "../../../agent/features/data/backup/worker_tasks.ts";
import { listedRanges } from "../../../backup/restore/ranges.ts";
import { freeBackupName } from "../../../backup/repository/backups.ts";
import { noDamage } from "../../../backup/repository/catalog.ts";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { claimFor } from "../../../backup/repository/ownership.ts";
import { keys, segmentSchema } from "../../../backup/repository/records.ts";
import type { Repository } from "../../../backup/repository/repository.ts";
import { settingsOf } from "../../../backup/repository/settings.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { naming } from "../support/reports.ts";
import { latest, plan } from "./recovery_lab.ts";
import { shell } from "./repository_steps.ts";
import { find, maintainAt, mergeAll, SyntheticArchive } from "./synthetic_archive.ts";

/** A lease of 0 ms ends at once, as if the cluster stopped after the round. */
const production = { leaseMs: 0, refresh: true };
const copy = { ...production, cluster: "copy" };
const policy = { keepCount: 1, keepDays: 0 };

async function claim(repository: Repository, cluster: string): Promise<string | null> {
  const record = claimFor(await readCatalog(repository), cluster, Date.now());
  if ("problem" in record) return record.problem;
  await repository.write(keys.claim, record);
  return null;
}

Deno.test("a copy that has run beside the owner archives nothing until it is given the repository", async () => {
  await using archive = new SyntheticArchive();
  const { primary } = archive;
  const own = await archive.begin(2);
  const other = await archive.open();
  await assert.rejects(primary.archive(other, copy), /cluster production: (?!.*prefix)/);
  assert.match(await claim(other, "copy") ?? "", /cluster production .*archiving/);
  assert.match(await claim(other, "typo") ?? "", /never opened it/);
  await primary.archive(own, production);
  await assert.rejects(primary.archive(await archive.open(), copy), /xenon backup claim copy/);
  assert.equal((await plan(own, latest)).history, 1);
  assert.equal(await claim(other, "copy"), null);
  assert.equal((await primary.archive(other, copy)).history.number, 2);
  await assert.rejects(primary.archive(own, production), /cluster copy: /);
});

/** The copy starts while production is stopped, and takes a backup. */
async function takeOver(archive: SyntheticArchive) {
  const { primary } = archive;
  const own = await archive.begin(2);
  const other = await archive.open();
  await primary.archive(own, production);
  await primary.archive(other, copy);
  await primary.backUp(other, 2);
  const expire = async (days: number) =>
    (await maintainAt(other, days, { history: 2, policy })).expired;
  return { own, other, expire };
}

Deno.test("the replacement of a lost cluster takes over, and deletes its backups only after a week", async () => {
  await using archive = new SyntheticArchive();
  const { other, expire } = await takeOver(archive);
  assert.equal((await plan(other, latest)).history, 2);
  assert.deepEqual([(await expire(6)).length, (await expire(8)).length], [0, 1]);
});

Deno.test("an idle owner that returns keeps its backups and its schedule", async () => {
  await using archive = new SyntheticArchive();
  const { own, other, expire } = await takeOver(archive);
  const round = await archive.primary.archive(own, production);
  assert.deepEqual(overviewOf(own.id, round, noDamage).shared, {
    own: "production",
    other: "copy",
  });
  assert.deepEqual(await expire(30), []);
  await assert.rejects(plan(own, latest), /Choose --history 1 or --history 2/);
  const taken = "2024-07-01T00-00-15Z";
  assert.equal(await freeBackupName(own, taken, 1), "2024-07-01T00-00-16Z");
  assert.equal(await freeBackupName(own, taken, 2), null);
  assert.equal(await claim(own, "production"), null);
  assert.equal((await plan(own, latest)).history, 1);
  await assert.rejects(archive.primary.archive(other, copy), /cluster production: /);
  assert.deepEqual((await maintainAt(own, 0, { policy })).expired, [taken]);
});

Deno.test({
  ...skippable(
    "after a change of keys, each range names the keys that restore it",
    whyMissing("age"),
  ),
  fn: async () => {
    await using archive = new SyntheticArchive();
    const { primary, primary: { directory } } = archive;
    await shell(`cd ${directory}; age-keygen -o a; age-keygen -o b; cat b a > both; cp a key`, "");
    const old = await archive.begin(2, `${directory}/key`);
    await Deno.copyFile(`${directory}/b`, `${directory}/key`);
    assert.ok(await old.keyFile?.hasChanged());
    await primary.addPieces(old, 1);
    await archive.assertRestores(await archive.open(`${directory}/a`));

    const fresh = await archive.open(`${directory}/key`);
    const both = await archive.open(`${directory}/both`);
    const [b, a] = both.recipients;
    const overview = async () =>
      overviewOf(fresh.id, await primary.archive(fresh, production), noDamage);
    await primary.addPieces(fresh, 2);
    assert.partialDeepStrictEqual(await overview(), { missingKeys: [a], keyReplaced: true });
    await assert.rejects(plan(fresh, latest), naming(`${a}`, `${directory}/key`));
    assert.deepEqual((await find(fresh, {})).damage.map((line) => /age1\w+/.exec(line)?.[0]), [a]);
    const settings = settingsOf({ ...archive.s3.options(), keyFile: `${directory}/a` });
    const member = new WorkerTasks(settings, new AbortController().signal, () => {});
    await assert.rejects(
      member.probe({ repository: fresh.id, history: 1 }),
      new RegExp(`encrypted for ${b}`),
    );
    await archive.assertRestores(both);

    await primary.backUp(fresh);
    await primary.addPieces(both, 2);
    await mergeAll(both);
    assert.equal((await overview()).keyReplaced, false);
    assert.deepEqual(listedRanges(await readCatalog(both)).map(({ keys }) => keys), [[a, b], [b]]);
    await archive.assertRestores(fresh);
    assert.equal((await find(both, { table: "shop.orders" })).matches.length, 7);
    const oldest = keys.segment((await readCatalog(both)).segments[0]!);
    const [index] = (await both.require(segmentSchema, oldest)).statements!;
    const opens = ({ keyFile }: Repository) =>
      keyFile?.unseal(Uint8Array.fromBase64(index!)) !== null;
    assert.deepEqual([both, fresh].map(opens), [true, false]);
  },
});
