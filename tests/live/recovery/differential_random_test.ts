/**
 * Files grow, shrink, appear, vanish and are renamed between backups, while uploads and retention are
 * cut off at random points. Every listed point must restore. XENON_SEED and XENON_BACKUPS vary the run.
 */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { maintain } from "../../../backup/archive/maintenance.ts";
import { hashedBytes } from "../../../backup/repository/block_hashes.ts";
import { gapsOf, lineageOf } from "../../../backup/repository/catalog.ts";
import type { Repository } from "../../../backup/repository/repository.ts";
import { type Location, settingsOf } from "../../../backup/repository/settings.ts";
import { messageOf } from "../../../lib/text.ts";
import { formatLine } from "../../../mysql/gtid.ts";
import { S3Mock } from "../../lab/s3_mock.ts";
import { findS3Server, S3Server } from "../../lab/s3_server.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { Random } from "../../sim/random.ts";
import { whyNotNow } from "../support/thorough.ts";
import { plan } from "./recovery_lab.ts";
import { dayMs } from "./synthetic_archive.ts";
import { beforeChanges, SyntheticBackups } from "./synthetic_backups.ts";

const seed = Number(Deno.env.get("XENON_SEED") ?? 1);
const rounds = Number(Deno.env.get("XENON_BACKUPS") ?? 20);
/** Fixed, because monthly backups follow the calendar. A time in the future would count as a clock jump. */
const startAt = Date.parse("2010-01-20T12:00:00Z");
const intervalDays = [1, 1, 2, 5];
const policy = { keepCount: 1, keepDays: 4, keepMonths: 1 };
const killed = "The process was killed";
/** Their order depends on how "/" and other alphabets are sorted. */
const directories = ["", "shop/", "shop-2/", "shop/é/", "#redo/", `${"long ".repeat(30)}/`];
const names = ["a", "B", "shop.txt", "😀", "～", 'line\n"break'];

Deno.test(
  skippable(`every listed point restores from a directory, seed ${seed}`, whyMissing("age")),
  () => run(new Random(seed)),
);

Deno.test(
  skippable(`every listed point restores from S3, seed ${seed}`, whyMissing("age")),
  async () => {
    await using s3 = new S3Mock();
    await run(new Random(seed + 1), settingsOf(s3.options()).location);
  },
);

const weed = whyNotNow === null
  ? await findS3Server("seaweedfs")
  : { program: "", missing: whyNotNow };

Deno.test(
  skippable(
    `every listed point restores from SeaweedFS, seed ${seed}`,
    weed.missing ?? whyMissing("age"),
  ),
  async () => {
    await using s3 = await S3Server.start(weed.program);
    await run(new Random(seed + 2), settingsOf(s3.options("random")).location);
  },
);

async function run(random: Random, location?: Location): Promise<void> {
  using scene = await SyntheticBackups.start(location, startAt);
  const { takenAt: firstAt } = await scene.backUp();
  const kinds = new Set<unknown>();
  for (let round = 0; round < rounds; round++) {
    scene.primary.now += random.pick(intervalDays) * dayMs;
    for (let left = random.below(12); left > 0; left--) changeFile(scene, random);
    await mayBeKilled(scene, random, (repository) => scene.backUp({}, repository));
    await mayBeKilled(scene, random, (repository) => expire(repository, scene.primary.now));

    const { backups, ranges, catalog, damage } = await scene.list();
    assert.deepEqual(damage.objects, []);
    assert.equal(formatLine(gapsOf(lineageOf(catalog, catalog.histories[0]!))), "");
    const { now } = scene.primary;
    const oldest = Math.max(firstAt, now - policy.keepDays * dayMs);
    assert.ok(
      ranges.some(({ from, to }) => from <= oldest && to >= now),
      "keep-days is not covered",
    );
    const repository = await scene.open();
    for (const at of ranges.flatMap(({ from, to }) => [from, (from + to) / 2, to])) {
      await plan(repository, { kind: "time", at });
    }
    for (const { name, kind, monthly } of backups) {
      await scene.assertRestores(name, { repository });
      kinds.add(monthly ? "monthly" : kind);
    }
  }
  assert.deepEqual(kinds, new Set(["full", "differential", "monthly"]));
}

/**
 * The storage dates its objects by the real clock. With `storeNow` they count as old, so that a killed
 * upload is removed, and no longer reserves its base.
 */
async function expire(repository: Repository, now: number): Promise<void> {
  const { error } = await maintain(repository, { history: 1, policy, now, storeNow: now });
  if (error !== null) throw new Error(error);
}

/** As after a kill, no later change reaches the storage, and so nothing is cleaned up. */
async function mayBeKilled(
  scene: SyntheticBackups,
  random: Random,
  work: (repository: Repository) => Promise<unknown>,
): Promise<void> {
  let changes = random.below(random.pick([4, 16, 1_000]));
  const repository = beforeChanges(await scene.open(), () => {
    if (changes-- <= 0) throw new Error(killed);
  });
  await work(repository).catch((error) => {
    if (!messageOf(error).includes(killed)) throw error;
  });
}

function changeFile(scene: SyntheticBackups, random: Random): void {
  const { files } = scene;
  const [path, content] = random.pick([...files]);
  const otherPath = random.pick(directories) + random.pick(names);
  const bytes = random.below(5) * hashedBytes + random.pick([0, 0, 1, 512, hashedBytes - 1]);
  const changes = {
    appear: () => files.set(otherPath, scene.content(bytes)),
    appearEmpty: () => files.set(otherPath, new Uint8Array(bytes)),
    grow: () => files.set(path, Buffer.concat([content, scene.content(bytes)])),
    shrink: () => files.set(path, content.subarray(0, Math.max(0, content.length - bytes))),
    flipBit: () => content.length > 0 && (content[random.below(content.length)]! ^= 1),
    vanish: () => path !== "shop/orders" && files.delete(path),
    rename: () => path !== "shop/orders" && files.delete(path) && files.set(otherPath, content),
  };
  random.pick(Object.values(changes))();
}
