/** `restore --time` on a real repository in a directory, whose commit times come from a clock that jumps. */
import assert from "node:assert/strict";
import { count } from "../mysql/gtid.ts";
import { SyntheticPrimary, uuid } from "./lab/synthetic_primary.ts";
import { piecesOf } from "../backup/archive/pieces.ts";
import { readCatalog } from "../backup/repository/catalog_reader.ts";
import { backupSchema, keys } from "../backup/repository/records.ts";
import { Repository } from "../backup/repository/repository.ts";
import { planRestore } from "../backup/restore/plan.ts";
import { listedRanges } from "../backup/restore/ranges.ts";

const hour = 3_600;
const year = 365 * 24 * hour;
const startedAt = Date.now() - 10 * 24 * hour * 1_000;

/** Seconds after the backup. */
type Commit = number | { readonly empty: number };

function commit(primary: SyntheticPrimary, time: Commit): void {
  primary.now = startedAt + 1_000 * (typeof time === "number" ? time : time.empty);
  primary.commit(typeof time === "number" ? undefined : ["BEGIN", "COMMIT"]);
}

/** An upload follows every `perPiece` commits. */
async function archived(times: readonly Commit[], { perPiece = 7, serverVersion = "8.4.0" } = {}) {
  const primary = new SyntheticPrimary(startedAt);
  const location = { kind: "directory", path: `${primary.directory}/repository` } as const;
  await Deno.mkdir(location.path);
  const settings = { location, keyFile: null, bytesPerSecond: 0 };
  const repository = await Repository.open(settings, { create: true });
  await primary.addPieces(repository, 1, 0);
  await primary.backUp(repository);
  const key = keys.backup((await readCatalog(repository)).backups[0]!.name);
  await repository.write(key, { ...await repository.require(backupSchema, key), serverVersion });
  for (const [index, time] of times.entries()) {
    commit(primary, time);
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

Deno.test("empty transactions of a standby that lags do not decide the cut", async () => {
  const times = [10, { empty: 100 }, 40, 50, { empty: 105 }, { empty: 106 }, 60, 70, 200, 210];
  for (const perPiece of [1, 2, 3, 100]) {
    using archive = await archived(times, { perPiece });
    const kept = [];
    for (const at of [20, 45, 55, 65, 80, 103, 150, 205]) kept.push(await archive.rows(at));
    assert.deepEqual(kept, [1, 3, 4, 7, 8, 8, 8, 9], `${perPiece} per piece`);
  }
});

Deno.test("an empty transaction ends the target if no earlier change follows, and hides no jump", async () => {
  for (const perPiece of [1, 100]) {
    using idle = await archived([10, { empty: 100 }], { perPiece });
    assert.equal(await idle.rows(50), 1);
    using early = await archived([10, 100, { empty: 40 }, 110], { perPiece });
    assert.equal(await early.rows(50), 1);
    using jumped = await archived([10, 100, { empty: 105 }, 40, 200], { perPiece });
    for (const at of [50, 150]) await assert.rejects(jumped.plan(at), /clock jump/);
  }
});

Deno.test("a target does not need the piece after it", async () => {
  using archive = await archived([10, 20, 30], { perPiece: 1 });
  const { repository } = archive;
  const pieces = piecesOf(repository, (await readCatalog(repository)).segments);
  const { key } = (await Array.fromAsync(pieces)).at(-1)!;
  await repository.store.remove(repository.partKey(key, 0));
  assert.equal(await archive.rows(25), 2);
});

Deno.test("the times of discarded transactions do not count", async () => {
  for (const perPiece of [1, 100]) {
    using archive = await archived([10, 20, 100, 140], { perPiece });
    using recovered = new SyntheticPrimary(startedAt);
    for (const time of [0, 10, 20]) commit(recovered, time);
    for (const time of [[], [130], [200]]) {
      for (const seconds of time) commit(recovered, seconds);
      await recovered.archive(archive.repository, { forcedTerm: 1 });
    }
    assert.equal(await archive.rows(170), 3);
  }
});

Deno.test("a refusal also names the last place where the times pass the target", async () => {
  for (const perPiece of [1, 4, 100]) {
    using archive = await archived(jumping(hour, { length: 30 }), { perPiece });
    await assert.rejects(
      archive.plan(245),
      new RegExp(`--before ${uuid}:12 .* --before ${uuid}:26 `),
    );
  }
  using ended = await archived(jumping(hour, { length: 20 }));
  await assert.rejects(ended.plan(245), new RegExp(`--before ${uuid}:12 .* --latest `));
});

Deno.test("a primary whose clock stays ahead does not hide that from a host with a right one", async () => {
  using archive = await archived(jumping(year, { last: 41, length: 41 }));
  const lease = { cluster: "production", renewedAt: Date.now() + 1_000 * year, durationMs: 30_000 };
  await archive.repository.write(keys.lease(lease.cluster), lease);
  await assert.rejects(archive.plan(315), /clock jump: .* in the future/);
  assert.deepEqual([await archive.rows(95), await archive.rows(year + 315)], [9, 31]);
});
