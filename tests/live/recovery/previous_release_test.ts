/** During an upgrade, the previous release uses what this version has written. */
import assert from "node:assert/strict";
import { previousRelease } from "../../../agent/schemas/previous_release.ts";
import { leaseMsMin } from "../../../backup/repository/ownership.ts";
import { settingsOf } from "../../../backup/repository/settings.ts";
import { setMarker } from "../../../backup/undo/markers.ts";
import { formatLine } from "../../../mysql/gtid.ts";
import { WallClock } from "../../fakes/wall_clock.ts";
import { skippable } from "../../programs.ts";
import { unpackRelease, whyReleaseMissing } from "../support/releases.ts";
import { mergeAll, SyntheticArchive } from "./synthetic_archive.ts";

const name = `${previousRelease} reads the catalog, leases, settings and undo markers`;

Deno.test(skippable(name, await whyReleaseMissing(previousRelease)), async () => {
  using clock = new WallClock();
  await using archive = new SyntheticArchive();
  const { primary, s3 } = archive;
  await unpackRelease(previousRelease, `${primary.directory}/old`);
  const load = (path: string) => import(`${primary.directory}/old/backup/${path}.ts`);
  const old = {
    ...await load("repository/repository"),
    ...await load("repository/catalog_reader"),
    ...await load("repository/ownership"),
    ...await load("undo/markers"),
  };
  const open = () => old.Repository.open(settingsOf(s3.options()));
  const repository = await archive.begin(3);
  await mergeAll(repository);
  for (const stepMs of [20_000, 20_000, 600_000, 20_000]) {
    primary.now = clock.now += stepMs;
    await primary.archive(repository, { leaseMs: leaseMsMin });
    const catalog = await old.readCatalog(await open());
    assert.deepEqual([catalog.unreadable, catalog.backups.length], [[], 1]);
    const kindAfter = (ms: number) => old.admissionOf(catalog, "copy", clock.now + ms).kind;
    assert.deepEqual([29_000, 31_000].map(kindAfter), ["waiting", "admitted"]);
  }

  // It chooses the kind of a backup by the format.
  for (const [differential, format] of [[false, 2], [true, 3]] as const) {
    await repository.setDifferentials(differential);
    const opened = await open();
    assert.deepEqual([opened.wantsDifferentials, opened.format], [differential, format]);
  }
  const gtid = `${crypto.randomUUID()}:7`;
  assert.equal(formatLine(old.markedGtids(setMarker(gtid))), gtid);
});
