/** `restore --time` on a real repository in a directory, whose commit times come from a clock that jumps. */
import assert from "node:assert/strict";
import { count } from "../mysql/gtid.ts";
import { SyntheticPrimary, uuid } from "./lab/synthetic_primary.ts";
import { readCatalog } from "../backup/repository/catalog_reader.ts";
import { backupSchema, keys } from "../backup/repository/records.ts";
import { Repository } from "../backup/repository/repository.ts";
import { planRestore } from "../backup/restore/plan.ts";
import { listedRanges } from "../backup/restore/ranges.ts";

const hour = 3_600;
const year = 365 * 24 * hour;
const startedAt = Date.now() - 10 * 24 * hour * 1_000;

/** Times are seconds after the backup. An upload follows every `perPiece` commits. */
async function archived(times: readonly number[], { perPiece = 7, serverVersion = "8.4.0" } = {}) {
  const primary = new SyntheticPrimary(startedAt);
  const location = { kind: "directory", path: `${primary.directory}/repository` } as const;
  await Deno.mkdir(location.path);
  const settings = { location, keyFile: null, bytesPerSecond: 0 };
  const repository = await Repository.open(settings, { create: true });
  await primary.addPieces(repository, 1, 0);
  await primary.backUp(repository);
  const key = keys.backup((await readCatalog(repository)).backups[0]!.name);
  await repository.write(key, { ...await repository.require(backupSchema, key), serverVersion });
  for (const [index, seconds] of times.entries()) {
    primary.now = startedAt + 1_000 * seconds;
    primary.commit();
    if ((index + 1) % perPiece === 0) await primary.archive(repository);
  }
  await primary.archive(repository);
  const plan = (seconds: number) =>
    planRestore(repository, {
      target: { kind: "time", at: startedAt + 1_000 * seconds },
      history: null,
      backup: null,
    });
  return {
    repository,
    plan,
    rows: async (seconds: number) => Number(count((await plan(seconds)).gtids)) - 1,
    [Symbol.dispose]: () => primary[Symbol.dispose](),
  };
}

/** A commit every 10 s. The clock is wrong for those from the 11th to the `last`. */
function jumping(offset: number, { last = 13, length = 50 } = {}): readonly number[] {
  return Array.from({ length }, (_, index) => index + 1)
    .map((row) => 10 * row + (row > 10 && row <= last ? offset : 0));
}

for (const [direction, offset] of [["ahead", year], ["behind", -year]] as const) {
  Deno.test(`a clock that was a year ${direction} for 30 s makes only those seconds ambiguous`, async () => {
    for (const perPiece of [3, 100]) {
      using archive = await archived(jumping(offset), { perPiece });
      for (const row of [1, 9, 14, 41, 49]) assert.equal(await archive.rows(10 * row + 5), row);
      await assert.rejects(archive.plan(115), /ambiguous because of a clock jump: .* go back from/);
      await assert.rejects(archive.plan(600), /is not covered/);
    }
  });
}

Deno.test("the plan names the jump, and the listed range does not reach into the future", async () => {
  using archive = await archived(jumping(year), { perPiece: 2 });
  assert.match((await archive.plan(415)).warnings.join(), /clock jumped to/);
  assert.doesNotMatch((await archive.plan(55)).warnings.join(), /clock jumped to/);
  const ranges = listedRanges(await readCatalog(archive.repository), Date.now());
  assert.deepEqual(ranges.map(({ to }) => to), [startedAt + 500_000]);
});

Deno.test("an archive that ends during the jump refuses the times after its last right one", async () => {
  using archive = await archived(jumping(year, { length: 12 }));
  assert.equal(await archive.rows(95), 9);
  await assert.rejects(archive.plan(300), /clock jump: .* in the future/);
});

Deno.test("a time that occurred twice is refused, with the option for its first occurrence", async () => {
  using archive = await archived(jumping(-60, { last: 50 }));
  await assert.rejects(archive.plan(75), new RegExp(`go back from .* --before ${uuid}:9 `));
  assert.deepEqual([await archive.rows(35), await archive.rows(155)], [3, 21]);
});

Deno.test("small differences between clocks and slow statements of MySQL 5.7 are no jump", async () => {
  using skewed = await archived([10, 20, 21, 19.5, 22, 30]);
  assert.equal(await skewed.rows(20.5), 2);
  const times = [100, 1_000, 1_001, 970, 1_002, 5_000, 200, 5_001, 300, 9_000];
  using old = await archived(times, { serverVersion: "5.7.44" });
  assert.deepEqual([await old.rows(1_000), await old.rows(6_000)], [2, 9]);
});
