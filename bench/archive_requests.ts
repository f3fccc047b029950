/**
 * Counts the objects of a long archive and the S3 requests to use it, on the S3 mock.
 *
 * Options: [--days 30,300] [--pieces-per-day 16]
 *
 * The last hour has an upload every 5 s and ends just before the next merge, which is the worst moment. Earlier days
 * have fewer uploads to save time; `--pieces-per-day 17280` gives them the real rate.
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { findTransactions } from "../backup/archive/find.ts";
import { maintain } from "../backup/archive/maintenance.ts";
import { planRestore } from "../backup/restore/plan.ts";
import { findDamage, readCatalog } from "../backup/repository/catalog_reader.ts";
import { Repository } from "../backup/repository/repository.ts";
import { settingsOf } from "../backup/repository/settings.ts";
import { checkoutCommit } from "../tests/lab/checkout.ts";
import { S3Mock } from "../tests/lab/s3_mock.ts";
import { SyntheticPrimary } from "../tests/lab/synthetic_primary.ts";

const { values: options } = parseArgs({
  args: Deno.args,
  options: {
    days: { type: "string", default: "30,300" },
    "pieces-per-day": { type: "string", default: "16" },
  },
});
const dayMs = 86_400_000;
const piecesPerHalfHour = 360;
const piecesPerDay = Number(options["pieces-per-day"]);

await using s3 = new S3Mock();
using primary = new SyntheticPrimary(Date.parse("2024-01-01T00:00Z"));
const open = () => Repository.open(settingsOf(s3.options()), { create: true });
const repository = await open();
await primary.addPieces(repository, 1);
await primary.backUp(repository);
const gtid = primary.commit("DROP TABLE shop.invoices");
let day = 0;
for (const days of options.days.split(",").map(Number)) {
  for (; day < days; day++) {
    await primary.addPieces(repository, piecesPerDay, dayMs / piecesPerDay);
    await primary.backUp(repository);
    primary.rotate();
    if (day % 30 === 29 || day === days - 1) await runMaintenance();
  }
  s3.overwrittenBytes = 0;
  await primary.addPieces(repository, piecesPerHalfHour);
  await runMaintenance();
  const overwrittenMegabytesPerDay = Math.round(48 * s3.overwrittenBytes / 1e6);
  await primary.addPieces(repository, piecesPerHalfHour);
  const target = { kind: "before", gtid } as const;
  const result = {
    commit: await checkoutCommit(),
    days,
    objects: s3.objects.size,
    overwrittenMegabytesPerDay,
    plan: await requestsOf((opened) =>
      planRestore(opened, { target, history: null, backup: null })
    ),
    start: await requestsOf((opened) => primary.archive(opened)),
    find: await requestsOf(findDrop),
  };
  await Deno.stdout.write(new TextEncoder().encode(`${JSON.stringify(result)}\n`));
}

async function runMaintenance(): Promise<void> {
  const policy = { keepCount: 0, keepDays: 0 };
  assert.equal((await maintain(repository, { history: 1, policy, now: primary.now })).error, null);
}

async function requestsOf(work: (opened: Repository) => Promise<unknown>): Promise<number> {
  s3.requests = 0;
  await work(await open());
  return s3.requests;
}

/** The steps of `xenon backup find --text drop`. */
async function findDrop(opened: Repository): Promise<void> {
  const catalog = await readCatalog(opened);
  await findDamage(opened, catalog);
  const search = { table: null, text: "drop", since: 0, until: Infinity, limit: 20 };
  const { matches } = await findTransactions(opened, catalog.segments, search);
  assert.deepEqual(matches.map((match) => match.gtid), [gtid]);
}
