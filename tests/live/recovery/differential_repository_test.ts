/** Differential backups in a repository: the choice of the kind, damage and retention. */
import assert from "node:assert/strict";
import { backupWarnings } from "../../../agent/features/data/backup/warnings.ts";
import { overviewOf } from "../../../agent/operations/backup/overview.ts";
import { hashedBytes } from "../../../backup/repository/block_hashes.ts";
import { totalBytes } from "../../../backup/repository/catalog.ts";
import { readCatalog, verifyObjects } from "../../../backup/repository/catalog_reader.ts";
import { type BackupRecord, keys } from "../../../backup/repository/records.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import { markerKey } from "../../../backup/repository/store.ts";
import { planRestore } from "../../../backup/restore/plan.ts";
import { damageAdvice } from "../../../cmd/backup/damage_advice.ts";
import { run } from "../../../lib/process.ts";
import { program } from "../../lab/checkout.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { naming } from "../support/reports.ts";
import { latest, plan, requestFor } from "./recovery_lab.ts";
import { patienceMs, shell } from "./repository_steps.ts";
import { dayMs, maintainAt } from "./synthetic_archive.ts";
import { beforeChanges, keepOne, SyntheticBackups } from "./synthetic_backups.ts";

/** The scene has one full backup. */
function test(
  name: string,
  body: (scene: SyntheticBackups, base: BackupRecord) => Promise<void>,
): void {
  Deno.test(skippable(name, whyMissing("age") ?? whyMissing("zstd")), async () => {
    using scene = await SyntheticBackups.start();
    await body(scene, await scene.backUp());
  });
}

async function corrupt(repository: Repository, name: string): Promise<void> {
  const key = repository.partKey(name, 0);
  await repository.store.put(key, (await repository.store.get(key))!.map((byte) => byte ^ 1));
}

async function problemsIn(repository: Repository): Promise<string> {
  const results = await Array.fromAsync(verifyObjects(repository, await readCatalog(repository)));
  return results.flatMap(({ problem }) => problem ?? []).join("\n");
}

async function warningsIn(scene: SyntheticBackups): Promise<string> {
  const repository = await scene.open();
  const { damage } = await scene.list();
  const overview = overviewOf("", await scene.primary.archive(repository, { damage }), damage);
  const idle = {
    error: null,
    lastBackupError: null,
    nextBackupAt: null,
    backupDueAt: null,
    running: null,
  };
  const status = {
    repository: { ...idle, location: "", lagSeconds: 0, overview },
    committed: "",
    accessError: null,
  };
  const warnings = backupWarnings(status, { now: Date.now(), archiveIntervalMs: 0 });
  return warnings.map(({ message }) => message).join("\n");
}

async function backupCommand(
  { directory }: SyntheticBackups,
  ...args: readonly string[]
): Promise<string> {
  const access = ["--repository", `${directory}/repository`, "--key-file", `${directory}/key`];
  const result = await run([...program, "backup", ...args, ...access], { deadlineMs: patienceMs });
  return result.stdoutTail + result.stderrTail;
}

test("only the changed blocks are stored, and the manual's script restores them", async (scene) => {
  for (const name of ["gone", "shop-2/a", "shop.txt", "Z", "😀", "～", "x".repeat(200)]) {
    scene.files.set(name, scene.content(3 * hashedBytes + 7));
  }
  const base = await scene.backUp({ full: true });
  scene.files.delete("gone");
  scene.files.set("new", scene.content(100));
  for (const block of [0, 1, 63, 79]) scene.files.get("shop/orders")![block * hashedBytes]! ^= 1;
  const backup = await scene.backUp();
  assert.equal(backup.base, base.name);
  assert.equal(Math.floor(totalBytes(backup.parts) / hashedBytes), 4);
  await scene.assertRestores(backup.name);

  const manual = await Deno.readTextFile(new URL("../../../docs/restore.md", import.meta.url));
  const [, script = ""] = /## Restore without xenon.*?```sh\n(.*?)```/s.exec(manual) ?? [];
  const env = {
    REPOSITORY: `${scene.directory}/repository`,
    KEY: `${scene.directory}/key`,
    HISTORY: "000001",
    BACKUP: base.directory,
  };
  for (const [{ name }, CHANGES] of [[base, ""], [backup, backup.directory]] as const) {
    using work = new TemporaryDirectory();
    await shell(script, "", { ...env, CHANGES, WORK: work.path });
    await scene.assertHolds(work.path, name);
  }
});

test(
  "each reason for a full backup is stated, and the next one is differential",
  async (scene, first) => {
    // deno-lint-ignore xenon/no-prose-pattern -- the reasons for a full backup have no names
    assert.equal(first.fullReason, "there is no earlier one to compare with");
    const repository = await scene.open();
    const origin = { source: "a", serverUuid: "" };
    const failedDrill = () => ({
      endedAt: scene.primary.now,
      node: "a",
      ok: false,
      seconds: 1,
      message: "",
    });
    const causes: Record<string, (base: BackupRecord) => unknown> = {
      "a was rebuilt": () => origin.serverUuid = "new",
      "from another member, a": () => origin.source = "b",
      "a week old": () => scene.primary.now += 7 * dayMs,
      "about 75% of the data": () =>
        scene.files.get("shop/orders")!.set(scene.content(60 * hashedBytes)),
      "keys have changed": () => shell(`age-keygen >> ${scene.settings.keyFile}`, ""),
      "the keys have changed": () => shell(`age-keygen > ${scene.settings.keyFile}`, ""),
      "hashes of .* cannot be read": (base) => corrupt(repository, keys.blockHashes(base)),
      "is damaged": (base) => repository.store.remove(repository.partKey(keys.backupData(base), 0)),
      "is missing": (base) => repository.store.remove(keys.backup(base.name)),
      "drill failed": (base) => repository.write(keys.drill(base.name), failedDrill()),
    };
    let base = first;
    for (const [reason, cause] of Object.entries(causes)) {
      await cause(base);
      base = await scene.backUp(origin);
      assert.match(base.fullReason ?? "differential", new RegExp(reason));
      const next = await scene.backUp(origin);
      assert.equal(next.base, base.name, next.fullReason);
      await scene.assertRestores(next.name);
    }
  },
);

test("a base that the storage refuses to return causes a full backup", async (scene) => {
  const repository = await scene.open();
  const get = repository.store.get.bind(repository.store);
  // S3 answers like this for an object in an archival storage class.
  const refuse = () => Promise.reject(new Error("HTTP 403 InvalidObjectState"));
  repository.store.get = (key) => key.startsWith("backups/") ? refuse() : get(key);
  assert.match((await scene.backUp({}, repository)).fullReason!, /cannot be read/);
});

test("a damaged record that the index hides causes a full backup", async (scene, base) => {
  // A recent index would not be extended by a few records.
  Deno.removeSync(`${scene.directory}/repository/index`, { recursive: true });
  await scene.maintain(keepOne);
  const path = `${scene.directory}/repository/${keys.backup(base.name)}`;
  // The index is trusted only for a record with the same size and time.
  const mtime = Deno.statSync(path).mtime!;
  Deno.writeFileSync(path, Deno.readFileSync(path).fill(0));
  Deno.utimeSync(path, mtime, mtime);
  assert.match((await scene.backUp()).fullReason!, /cannot be read/);
});

test("wrong content in a base causes a full backup, and is recorded", async (scene, base) => {
  await scene.backUp();
  await corrupt(await scene.open(), keys.backupData(base));
  assert.match((await scene.backUp()).fullReason ?? "differential", /is damaged/);
  assert.deepEqual((await scene.list()).backups.map(({ damaged }) => damaged), [true, true, false]);
});

for (const loss of ["corrupt data", "lost record"]) {
  test(`the ${loss} of a base makes its differential backups unusable`, async (scene, earlier) => {
    const base = await scene.backUp({ full: true });
    const backup = await scene.backUp();
    const repository = await scene.open();
    if (loss === "corrupt data") await corrupt(repository, keys.backupData(base));
    else await repository.store.remove(keys.backup(base.name));
    await assert.rejects(scene.assertRestores(backup.name), new RegExp(base.name));
    const avoiding = { ...requestFor(latest), damagedKey: keys.backupData(base) };
    assert.equal((await planRestore(repository, avoiding)).backup.name, earlier.name);
    assert.match(await problemsIn(repository), new RegExp(base.name));
    assert.equal((await plan(repository, latest)).backup.name, earlier.name);

    assert.match(
      await warningsIn(scene),
      naming(base.name, "1 differential backup", "xenon backup verify"),
    );

    assert.deepEqual(await scene.maintain(keepOne), []);
    assert.equal((await scene.backUp()).base, undefined);
    await scene.maintain(keepOne);
    assert.equal(await problemsIn(repository), "");
  });
}

test("the advice for a damaged base ends its warning", async (scene, base) => {
  const verify = () => backupCommand(scene, "verify");
  await scene.backUp();
  await corrupt(await scene.open(), keys.backupData(base));
  assert.match(await verify(), /next: .*xenon backup now/);
  const { name } = await scene.backUp();
  const advice = `${await warningsIn(scene)}\n${await verify()}`;
  assert.doesNotMatch(advice, /lifecycle|backup now/);
  assert.match(advice, new RegExp(`xenon backup verify.*${name} is intact`, "s"));
  await scene.maintain({ keepCount: 2, keepDays: 7, keepMonths: 12 });
  assert.equal(await warningsIn(scene), "");
  assert.match(await verify(), /all intact/);
});

test("the advice for other damage depends on the object and the storage", async (scene) => {
  const repository = await scene.open();
  const advice = async (storage: "directory" | "s3") => {
    const catalog = await readCatalog(repository);
    const results = await Array.fromAsync(verifyObjects(repository, catalog));
    return damageAdvice(catalog, results.filter(({ problem }) => problem !== null), storage);
  };
  await scene.primary.addPieces(repository, 1);
  const segment = (await readCatalog(repository)).segments.at(-1)!;
  const piece = keys.piece(segment, segment.pieces - 1);
  await corrupt(repository, piece);
  assert.match(await advice("s3"), /^[^;]*xenon backup now/);
  await repository.store.remove(repository.partKey(piece, 0));
  assert.match(await advice("s3"), /lifecycle rule.*xenon backup now/);
  assert.match(await advice("directory"), /^[^;]*xenon backup now/);
  const { name } = await scene.backUp();
  assert.match(await advice("directory"), naming(name));
  assert.doesNotMatch(await advice("directory"), /xenon backup now/);
  await repository.store.put(keys.backupRecord(await scene.backUp()), new Uint8Array(1));
  assert.match(await advice("directory"), /^delete the records/);
});

test("damaged changes and hashes leave the base usable", async (scene, base) => {
  const repository = await scene.open();
  await corrupt(repository, keys.backupData(await scene.backUp()));
  await corrupt(repository, keys.blockHashes(base));
  assert.match(await problemsIn(repository), /hashes\.zst\.age.*\n.*changes\.zst\.age/);
  assert.equal((await plan(repository, latest)).backup.name, base.name);
  await scene.backUp();
  await scene.maintain({ keepCount: 2, keepDays: 0 });
  assert.equal(await problemsIn(repository), "");
});

test("changes that are applied to another base fail the checksums", async (scene) => {
  const backup = await scene.backUp();
  scene.files.get("shop/orders")![0]! ^= 1;
  const other = await scene.backUp({ full: true });
  await (await scene.open()).write(keys.backupRecord(backup), { ...backup, base: other.name });
  await assert.rejects(scene.assertRestores(backup.name), {
    name: "DamagedObject",
    key: keys.backupData(backup),
    message: /manifest/,
  });
});

test("another attempt downloads neither the base nor the changes again", async (scene) => {
  const { name } = await scene.backUp();
  using cache = new TemporaryDirectory();
  await scene.assertRestores(name, { cache: cache.path });
  await Deno.remove(`${scene.directory}/repository/backups`, { recursive: true });
  await scene.assertRestores(name, { cache: cache.path });
});

test("a scheduled backup is stored once, whatever its kind", async (scene) => {
  const { name } = await scene.backUp();
  await assert.rejects(scene.backUp({ name, full: true }), /exists/);
});

for (const object of ["/base.", "/changes.", "/differentials/"]) {
  test(
    `a new primary backs up and applies retention before ${object} is written`,
    async (scene, base) => {
      const repository = beforeChanges(await scene.open(), async (key) => {
        if (!key.includes(object)) return;
        await scene.backUp({ source: "b" });
        await scene.maintain(keepOne);
      });
      const backup = await scene.backUp({}, repository);
      assert.equal(backup.base, object === "/base." ? undefined : base.name);
      await scene.assertRestores(backup.name);
    },
  );
}

test("an abandoned upload keeps its base for a day", async (scene, base) => {
  let changes = 0;
  const repository = beforeChanges(await scene.open(), () => assert.ok(++changes < 3, "killed"));
  await assert.rejects(scene.backUp({}, repository), /killed/);
  const { directory } = await scene.backUp({ full: true });
  assert.deepEqual(await scene.maintain(keepOne), []);
  scene.primary.now += 2 * dayMs;
  assert.deepEqual(await scene.maintain(keepOne), [base.name]);
  for await (const { key } of repository.store.list("backups/")) assert.ok(key.includes(directory));
});

test("an abandoned upload does not keep a damaged base", async (scene, base) => {
  let changes = 0;
  const repository = beforeChanges(await scene.open(), () => assert.ok(++changes < 3, "killed"));
  await assert.rejects(scene.backUp({}, repository), /killed/);
  await corrupt(await scene.open(), keys.backupData(base));
  assert.match(await problemsIn(await scene.open()), /checksum is wrong/);
  await scene.backUp();
  await scene.maintain({ keepCount: 2, keepDays: 7 });
  assert.equal(await problemsIn(await scene.open()), "");
});

test("a differential backup with a damaged record does not stop retention", async (scene, base) => {
  await (await scene.open()).store.put(keys.backupRecord(await scene.backUp()), new Uint8Array(1));
  await scene.backUp({ full: true });
  scene.primary.now += 2 * dayMs;
  assert.deepEqual(await scene.maintain(keepOne), [base.name]);
});

test("differential backups stay off when repository.json is written again", async (scene) => {
  await scene.backUp();
  await (await scene.open()).setDifferentials(false);
  await scene.backUp();
  await (await scene.open()).store.remove(markerKey);
  assert.equal((await Repository.open(scene.settings, { create: true })).wantsDifferentials, false);
});

test(
  "backup differential changes the kind of later backups, and needs no agent",
  async (scene, base) => {
    const { name } = await scene.backUp();
    assert.match(await backupCommand(scene, "list"), new RegExp(`differential +\\| ${base.name}`));
    assert.match(await backupCommand(scene, "differential", "off"), /are off/);
    await maintainAt(await scene.open(), 0);
    assert.equal((await scene.open()).format, 2);
    assert.match((await scene.backUp()).fullReason!, /xenon backup differential on/);
    await scene.assertRestores(name);
    assert.match(await backupCommand(scene, "differential", "on"), /are on/);
    // deno-lint-ignore xenon/no-prose-pattern -- the reasons for a full backup have no names
    assert.match((await scene.backUp()).fullReason!, /has no block hashes/);
    assert.ok((await scene.backUp()).base);
  },
);
