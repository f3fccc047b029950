/** How often the objects of a repository are rewritten, and when a lease ends. */
import assert from "node:assert/strict";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { admissionOf, leaseMsMin, leaseOf } from "../../../backup/repository/ownership.ts";
import { keys, leaseSchema } from "../../../backup/repository/records.ts";
import { WallClock } from "../../fakes/wall_clock.ts";
import { dayMs, maintainAt, SyntheticArchive } from "./synthetic_archive.ts";

const round = { leaseMs: leaseMsMin };
const minuteMs = 60_000;

/** Runs `step` for a simulated time, and returns the keys that get 1,000 writes a day at that rate. */
async function rewrittenKeys(
  { s3 }: SyntheticArchive,
  { clock, everyMs, forMs }: { clock: WallClock; everyMs: number; forMs: number },
  step: (elapsedMs: number) => Promise<unknown>,
): Promise<readonly string[]> {
  s3.versions.clear();
  for (let elapsedMs = 0; elapsedMs < forMs; elapsedMs += everyMs) {
    clock.now += everyMs;
    await step(elapsedMs);
  }
  assert.ok(s3.versions.size > 0);
  return [...s3.versions].filter(([, count]) => count * dayMs / forMs >= 1_000).map(([key]) => key);
}

Deno.test("no key is rewritten 1,000 times a day, with a backup every minute", async () => {
  using clock = new WallClock();
  await using archive = new SyntheticArchive();
  const { primary, s3 } = archive;
  s3.conditionalWrites = "ignored";
  const repository = await archive.begin(2);
  const time = { clock, everyMs: 7_500, forMs: 30 * minuteMs };
  const rewritten = await rewrittenKeys(archive, time, async (elapsedMs) => {
    primary.now = clock.now;
    await primary.archive(repository, round);
    if (elapsedMs % minuteMs !== 0) return;
    await primary.backUp(repository);
    const policy = { keepCount: 1, keepDays: 0 };
    assert.equal((await maintainAt(repository, 0, { policy })).error, null);
    assert.equal(await repository.hasConditionalWrites(), false);
  });
  assert.deepEqual(rewritten, []);
});

Deno.test("an archiver that starts again in each round rewrites no key either", async () => {
  using clock = new WallClock();
  await using archive = new SyntheticArchive();
  await archive.begin(0);
  const time = { clock, everyMs: 2_000, forMs: 4 * minuteMs };
  const restart = async () => archive.primary.archive(await archive.open(), round);
  assert.deepEqual(await rewrittenKeys(archive, time, restart), []);
});

Deno.test("a lease ends 30 s after its last renewal, also after jumps of the clock", async () => {
  using clock = new WallClock();
  await using archive = new SyntheticArchive();
  const { primary } = archive;
  const repository = await archive.open();
  for (const stepMs of [0, 10_000, 11 * minuteMs, 10_000, 365 * dayMs, -365 * dayMs + 10_000]) {
    primary.now = clock.now += stepMs;
    await primary.archive(repository, round);
    const catalog = await readCatalog(repository);
    assert.equal(leaseOf(catalog, "production")?.position?.at, clock.now);
    const kindAfter = (ms: number) => admissionOf(catalog, "copy", clock.now + ms).kind;
    assert.deepEqual([29_000, 31_000].map(kindAfter), ["waiting", "admitted"]);
  }
  const settings = { "repository.keep-days": 90 };
  await primary.archive(repository, { ...round, settings });
  const record = await repository.require(leaseSchema, keys.lease("production"));
  assert.deepEqual(record.settings, settings);
});
