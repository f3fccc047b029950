/** Merging and the indexes, with failures, damage and concurrent readers. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { listedRanges } from "../../../backup/restore/ranges.ts";
import { copied } from "../../../backup/repository/streams.ts";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { backupSchema } from "../../../backup/repository/records.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import { settingsOf } from "../../../backup/repository/settings.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { s3Error } from "../../lab/s3_mock.ts";
import { formatLine } from "../../../mysql/gtid.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { latest, plan, RecoveryLab, requestFor } from "./recovery_lab.ts";
import { find, maintainAt, mergeAll, SyntheticArchive } from "./synthetic_archive.ts";

Deno.test("merging changes no plan and no search result, and needs fewer objects and requests", async () => {
  await using archive = new SyntheticArchive();
  const { primary, s3 } = archive;
  const repository = await archive.begin(20);
  const gtid = primary.commit("DROP TABLE shop.invoices");
  const at = primary.now + 1;
  primary.rotate();
  await primary.addPieces(repository, 44);
  const observe = async () => ({
    ranges: listedRanges(await readCatalog(repository)),
    found: await Promise.all(
      [{ text: "rop tab" }, { table: "shop.invoices" }, {}].map((search) =>
        find(repository, search)
      ),
    ),
    plans: (await Promise.all([
      plan(repository, { kind: "before", gtid }),
      plan(repository, { kind: "time", at }),
    ]))
      .map(({ gtids, lastKept, firstLeftOut }) => [gtids, lastKept, firstLeftOut]),
  });
  const before = await observe();
  assert.deepEqual(before.found.map(({ matches }) => matches.length), [1, 1, 65]);
  assert.equal(archive.keys("binlog/").length, 65);
  await archive.assertRestores(repository, () => mergeAll(repository));
  // One piece for each of the two files, and that of the open segment.
  assert.equal(archive.keys("binlog/").length, 3);
  assert.deepEqual(await observe(), before);
  s3.requests = 0;
  await find(repository, { table: "absent" });
  // The listings, the index, the lease and its renewal, the newest records, and the piece that has no statement index yet.
  assert.ok(s3.requests <= 11, `${s3.requests} requests`);
  for (const key of archive.keys("index/")) {
    await repository.store.put(key, new Uint8Array(randomBytes(99)));
  }
  assert.deepEqual(await observe(), before);
});

Deno.test("maintenance that stops after any write leaves everything restorable, and is completed later", async () => {
  await using archive = new SyntheticArchive();
  const { primary, s3 } = archive;
  await archive.begin(2);
  for (const pieces of [2, 1]) {
    primary.rotate();
    await primary.addPieces(await archive.open(), pieces);
  }
  const states: (typeof s3.objects)[] = [];
  s3.intercept = ({ method }, serve) => {
    if (method !== "GET") states.push(new Map(s3.objects));
    return serve();
  };
  await mergeAll(await archive.open());
  assert.ok(states.length > 10);
  for (const state of [...states]) {
    s3.objects.clear();
    state.forEach((object, key) => s3.objects.set(key, object));
    const repository = await archive.open();
    await archive.assertRestores(repository);
    await mergeAll(repository, 2);
    await archive.assertRestores(repository);
    assert.equal(archive.keys("binlog/").length, 3);
  }
});

Deno.test("the sources stay if the merged copy is stored wrongly or lost", async () => {
  await using archive = new SyntheticArchive();
  const { s3 } = archive;
  const repository = await archive.begin(17);
  const sources = archive.keys("binlog/");
  const copies = () => archive.keys("binlog/").filter((key) => !sources.includes(key));
  s3.intercept = (_, serve) => {
    for (const key of copies()) s3.objects.get(key)!.content.fill(0);
    return serve();
  };
  assert.match((await maintainAt(repository, 0)).error ?? "", /cannot merge .* checksum is wrong/);
  s3.intercept = (_, serve) => serve();
  await maintainAt(repository, 0);
  assert.ok(s3.objects.delete(copies()[0]!));
  await archive.assertRestores(repository);
  await mergeAll(repository, 1);
  await archive.assertRestores(repository);
});

Deno.test("a corrupt piece is reported by the merge, archived again and removed", async () => {
  await using archive = new SyntheticArchive();
  const repository = await archive.begin(50);
  const key = archive.keys("binlog/")[3]!;
  archive.s3.objects.get(key)!.content.fill(0);
  const { damage } = await maintainAt(repository, 0);
  assert.deepEqual(damage.objects, [key]);
  await archive.primary.archive(repository, { damage, refresh: true });
  assert.deepEqual((await maintainAt(repository, 1)).damage.objects, []);
  await archive.assertRestores(repository);
});

Deno.test("a segment with too much SQL for an index is still searched", async () => {
  await using archive = new SyntheticArchive();
  const repository = await archive.begin(1);
  for (const letter of "abc") archive.primary.commit(`DO '${letter.repeat(60_000)}'`);
  const gtid = archive.primary.commit("DROP TABLE t");
  await archive.primary.addPieces(repository, 17);
  await mergeAll(repository);
  assert.equal((await find(repository, { text: "drop" })).matches[0]?.gtid, gtid);
});

Deno.test("a bucket that forbids deleting is reported", async () => {
  await using archive = new SyntheticArchive();
  const repository = await archive.begin(2);
  await archive.primary.backUp(repository);
  archive.s3.intercept = ({ method }, serve) =>
    method === "DELETE" ? s3Error(403, "AccessDenied") : serve();
  const { error, expired } = await maintainAt(repository, 0, {
    policy: { keepCount: 1, keepDays: 0 },
  });
  assert.match(error ?? "", /delete.*AccessDenied/);
  assert.deepEqual(expired, []);
});

Deno.test("an idle cluster is recoverable up to its last report", async () => {
  await using archive = new SyntheticArchive();
  const { primary } = archive;
  const repository = await archive.begin(2);
  const committed = primary.executed;
  const at = primary.now += 60_000;
  await primary.archive(repository, { leaseMs: 0 });
  assert.equal(formatLine((await plan(repository, { kind: "time", at })).gtids), committed);
  primary.now += 1_000;
  primary.commit();
  await primary.archive(repository, { leaseMs: 0, committed });
  await assert.rejects(plan(repository, { kind: "time", at: primary.now }), /is not covered/);
});

Deno.test("a repeated download fetches only the parts that its cache lacks", async () => {
  await using archive = new SyntheticArchive();
  const { s3, primary: { directory: cache } } = archive;
  const settings = { ...settingsOf(s3.options()), bytesPerSecond: 1_000 };
  const data = randomBytes(2_500);
  const parts = await (await Repository.open(settings, { create: true })).upload(
    "x",
    ReadableStream.from([data]),
  );
  const repository = await archive.open();
  const download = () =>
    Array.fromAsync(copied(repository.downloadLarge({ name: "x", parts, cache }, () => {})));
  s3.intercept = ({ url }, serve) => url.endsWith("2") ? s3Error(403, "AccessDenied") : serve();
  await assert.rejects(download(), /AccessDenied/);
  await Deno.truncate(`${cache}/x.000001`, 10);
  s3.intercept = ({ url }, serve) => url.endsWith("0") ? s3Error(403, "AccessDenied") : serve();
  assert.ok(data.equals(Buffer.concat(await download())));
});

Deno.test("a restore that was interrupted during its download keeps the parts", async () => {
  await using archive = new SyntheticArchive();
  await using lab = new RecoveryLab(await findMysqld());
  const repository = await archive.begin(1);
  const key = archive.keys("catalog/backups/")[0]!;
  const serverVersion = (await versionOf(lab.mysqld)).text;
  await repository.write(key, { ...await repository.require(backupSchema, key), serverVersion });
  let downloads = 0;
  archive.s3.intercept = ({ url }, serve) => {
    if (url.includes("/data.tar")) downloads++;
    return serve();
  };
  const reporter = {
    planned: () => {},
    report: () => {},
    progress: () => assert.fail("interrupted"),
  };
  const options = {
    repository,
    request: requestFor(latest),
    directory: lab.restoreDirectory(),
    reporter,
  };
  await assert.rejects(lab.run(options), /interrupted/);
  await assert.rejects(lab.run(options), /interrupted/);
  assert.equal(downloads, 1);
});

Deno.test("older segments that the catalog joins into runs are restored, searched, merged and expired", async () => {
  await using archive = new SyntheticArchive();
  const { primary } = archive;
  const repository = await archive.begin(100);
  const gtid = primary.commit("DROP TABLE shop.invoices");
  await primary.addPieces(repository, 60);
  await primary.backUp(repository);
  const afterBackup = primary.commit("DROP TABLE shop.returns");
  await primary.addPieces(repository, 1_700);
  assert.equal((await readCatalog(repository)).segments.filter(({ run }) => run).length, 2);
  const drops = async () =>
    (await find(repository, { text: "drop" })).matches.map(({ gtid }) => gtid);
  assert.deepEqual(await drops(), [gtid, afterBackup]);
  assert.equal((await plan(repository, { kind: "before", gtid })).firstLeftOut?.gtid, gtid);
  const policy = { keepCount: 1, keepDays: 0 };
  await archive.assertRestores(repository, async () => {
    // All objects are then older than an abandoned upload.
    assert.equal((await maintainAt(repository, 2, { policy })).error, null);
    await mergeAll(repository, 2);
  });
  assert.deepEqual(await drops(), [afterBackup]);
  assert.ok(archive.keys("binlog/").length <= 17);
});
