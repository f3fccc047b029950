/**
 * Merges an archive that was never merged, with an upload every 5 s, while archiving continues. The store is
 * in memory, outside the JavaScript heap. The benchmark has the executable's heap limit.
 *
 * Options: [--days 3,30]
 */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash, type Hash } from "node:crypto";
import process from "node:process";
import { DatabaseSync } from "node:sqlite";
import { parseArgs } from "node:util";
import { zstdCompressSync } from "node:zlib";
import { Archiver } from "../backup/archive/archiver.ts";
import { maintain } from "../backup/archive/maintenance.ts";
import { newSegmentName, openPieces, piecesOf } from "../backup/archive/pieces.ts";
import { planRestore } from "../backup/restore/plan.ts";
import { noDamage } from "../backup/repository/catalog.ts";
import { keys, sha256Of } from "../backup/repository/records.ts";
import { Repository } from "../backup/repository/repository.ts";
import {
  type Bytes,
  markerKey,
  type Store,
  type StoredObject,
} from "../backup/repository/store.ts";
import { checkoutCommit } from "../tests/lab/checkout.ts";
import { logHeader, SyntheticPrimary, transaction, uuid } from "../tests/lab/synthetic_primary.ts";
import { pause, stopwatch } from "../lib/real_clock.ts";
import { parse } from "../mysql/gtid.ts";

const { values: options } = parseArgs({
  args: Deno.args,
  options: { days: { type: "string", default: "3,30" } },
});
const intervalMs = 5_000;
const piecesPerDay = 86_400_000 / intervalMs;
const piecesPerSegment = 200;
const pageSize = 1_000;
const timeOf = (number: number) => Date.UTC(2024, 0, 1) + number * intervalMs;

/** Counts requests as S3 would, and lets timers run between them. */
function countingStore(database: DatabaseSync, counter: { requests: number }): Store {
  database.exec("CREATE TABLE o (key TEXT UNIQUE, modifiedAt REAL, content BLOB)");
  const request = (sql: string) => {
    const statement = database.prepare(sql);
    return async (...values: readonly (string | number | Bytes)[]) => {
      if (++counter.requests % 100 === 0) await pause(0);
      return statement.all(...values);
    };
  };
  const get = request("SELECT content FROM o WHERE key = ?");
  const put = request("REPLACE INTO o VALUES (?, ?, ?)");
  const remove = request("DELETE FROM o WHERE key = ?");
  const list = request(
    `SELECT key, modifiedAt, length(content) AS bytes FROM o WHERE key > ? AND key < ? ORDER BY key LIMIT ${pageSize}`,
  );
  return {
    get: async (key) => (await get(key))[0]?.["content"] as Bytes | undefined ?? null,
    put: (key, content) => put(key, Date.now(), content).then(() => true),
    remove: async (key) => void await remove(key),
    async *list(prefix) {
      for (let after: string | undefined = prefix; after !== undefined;) {
        const page = await list(after, `${prefix}~`) as unknown as StoredObject[];
        yield* page;
        after = page[pageSize - 1]?.key;
      }
    },
  };
}

/** Transaction 1 is in the backup. The binary log rotates once a day. */
async function writeOldArchive(repository: Repository, last: number, written: Hash): Promise<void> {
  for (let first = 2; first <= last; first += piecesPerSegment) {
    const before = `${uuid}:1-${first - 1}`;
    const segment = { name: newSegmentName(parse(before)), history: 1, before };
    const header = logHeader(first - first % piecesPerDay);
    const pieces = [];
    for (let number = first; number <= last && pieces.length < piecesPerSegment; number++) {
      const at = timeOf(number);
      const bytes = transaction(number, at);
      const sizes = { pledgedSrcSize: header.length + bytes.length, chunkSize: 256 };
      const content = new Uint8Array(zstdCompressSync(Buffer.concat([header, bytes]), sizes));
      await repository.store.put(
        repository.partKey(keys.piece(segment, pieces.length), 0),
        content,
      );
      const parts = [{ bytes: content.length, sha256: sha256Of(content) }];
      pieces.push({
        gtids: `${uuid}:${number}`,
        firstAt: at,
        lastAt: at,
        bytes: bytes.length,
        parts,
      });
      written.update(bytes);
    }
    await repository.write(keys.segment(segment), { ...segment, pieces });
  }
}

/** Returns a function that commits the next transaction and archives it. */
function continueLog(
  repository: Repository,
  { path, last, written }: { path: string; last: number; written: Hash },
) {
  const archiver = new Archiver(repository);
  Deno.writeFileSync(path, logHeader(last));
  return async () => {
    const bytes = transaction(++last, timeOf(last));
    Deno.writeFileSync(path, bytes, { append: true });
    written.update(bytes);
    const committed = `${uuid}:1-${last}`;
    const log = { paths: [path], executed: committed, purged: "" };
    const round = { cluster: "production", forcedTerm: 0, leaseMs: 30_000, damage: noDamage };
    const result = await archiver.round({ ...round, committed, log, refresh: last % 12 === 0 });
    assert.deepEqual(result?.covered, parse(committed));
  };
}

/** A run of the maintenance deletes what the previous one has merged. */
async function mergeAll(repository: Repository): Promise<void> {
  const policy = { keepCount: 0, keepDays: 0 };
  for (let hour = 0, complete = 0; complete < 2; hour++) {
    const { error, behind } = await maintain(repository, {
      history: 1,
      policy,
      now: Date.now() + hour * 3_600_000,
    });
    assert.equal(error, null);
    if (!behind) complete++;
  }
}

async function measure(days: number) {
  using primary = new SyntheticPrimary(timeOf(0));
  using database = new DatabaseSync(":memory:");
  const counter = { requests: 0 };
  const location = { kind: "directory", path: primary.directory } as const;
  const repository = await Repository.open({ location, keyFile: null, bytesPerSecond: 0 }, {
    create: true,
  });
  const marker = await repository.store.get(markerKey);
  await Object.assign(repository.store, countingStore(database, counter)).put(markerKey, marker!);
  await primary.addPieces(repository, 1);
  await primary.backUp(repository);
  const last = Math.round(days * piecesPerDay);
  const written = createHash("sha256");
  const read = createHash("sha256");
  await writeOldArchive(repository, last, written);
  const objects = () => database.prepare("SELECT COUNT(*) AS n FROM o").get()?.["n"];
  const costOf = async (work: () => Promise<unknown>) => {
    const requests = counter.requests;
    const cpu = process.cpuUsage();
    await work();
    const { user, system } = process.cpuUsage(cpu);
    return {
      requests: counter.requests - requests,
      cpuSeconds: Math.round((user + system) / 1e5) / 10,
    };
  };
  const objectsBefore = objects();
  const rssBefore = Deno.memoryUsage().rss;
  const upload = continueLog(repository, { path: `${primary.directory}/current`, last, written });
  const firstUpload = await costOf(upload);
  let merging = true;
  let uploads = 0;
  let slowestUploadMs = 0;
  let addedMegabytes = 0;
  const merge = costOf(() => mergeAll(repository)).finally(() => merging = false);
  for (; merging; uploads++) {
    const elapsed = stopwatch();
    await upload();
    slowestUploadMs = Math.max(slowestUploadMs, Math.round(elapsed()));
    addedMegabytes = Math.max(
      addedMegabytes,
      Math.round((Deno.memoryUsage().rss - rssBefore) / 1e6),
    );
    await pause(intervalMs);
  }
  const planLatest = () =>
    planRestore(repository, { target: { kind: "latest" }, history: null, backup: null });
  for await (
    const { file } of openPieces(repository, piecesOf(repository, (await planLatest()).segments))
  ) {
    for (const chunk of file.copy(file.header.length, file.size)) read.update(chunk);
  }
  assert.deepEqual(read.digest(), written.digest());
  const during = { ...await merge, addedMegabytes, uploads, slowestUploadMs };
  return {
    commit: await checkoutCommit(),
    days,
    objectsBefore,
    firstUpload,
    merge: during,
    objectsAfter: objects(),
    plan: await costOf(planLatest),
  };
}

for (const days of options.days.split(",").map(Number)) {
  await Deno.stdout.write(new TextEncoder().encode(`${JSON.stringify(await measure(days))}\n`));
}
