/** The repository on both kinds of storage: parts, encryption, damage, interrupted uploads and wrong settings. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { copyFiles, openManifest } from "../../../backup/local/backup_files.ts";
import { backupName } from "../../../backup/local/directory.ts";
import { downloadBackup, uploadBackup } from "../../../backup/repository/backups.ts";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { maintain } from "../../../backup/archive/maintenance.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import { type RepositoryOptions, settingsOf } from "../../../backup/repository/settings.ts";
import {
  copied,
  mapAhead,
  reusedBlocks,
  throughPrograms,
} from "../../../backup/repository/streams.ts";
import { program } from "../../lab/checkout.ts";
import { run } from "../../../lib/process.ts";
import { findS3Server, S3Server } from "../../lab/s3_server.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { naming } from "../support/reports.ts";
import { latest, plan } from "./recovery_lab.ts";
import { patienceMs, shell } from "./repository_steps.ts";
import { mergeAll, SyntheticArchive } from "./synthetic_archive.ts";

const weed = await findS3Server("seaweedfs");
const minio = await findS3Server("minio");
const data = randomBytes(3.5 * 2 ** 20);
const stream = () => ReadableStream.from([data]);
const keysIn = async ({ store }: Repository, prefix: string) =>
  (await Array.fromAsync(store.list(prefix))).map(({ key }) => key).sort();

async function exercise(t: Deno.TestContext, plain: RepositoryOptions): Promise<void> {
  using keys = new TemporaryDirectory();
  await shell(`age-keygen -o ${keys.path}/right`, "");
  const options = { ...plain, keyFile: `${keys.path}/right`, bandwidthMegabytes: 2 };
  const open = (more = {}, create = false) =>
    Repository.open(settingsOf({ ...options, ...more }), { create });
  await assert.rejects(open(), /has no repository\.json/);
  const repository = await open({}, true);

  await t.step("data returns unchanged, and a damaged or missing part is named", async () => {
    const parts = await repository.upload("x/data", stream());
    const read = async () =>
      Buffer.concat(await Array.fromAsync(repository.download("x/data", parts)));
    assert.deepEqual(await keysIn(repository, "x/"), [
      "x/data.zst.age.000000",
      "x/data.zst.age.000001",
    ]);
    assert.ok((await read()).equals(data));
    await repository.store.put("x/data.zst.age.000001", new Uint8Array(9));
    await assert.rejects(read(), /x\/data\.zst\.age\.000001 is damaged/);
    await repository.store.remove("x/data.zst.age.000000");
    await assert.rejects(read(), /x\/data\.zst\.age\.000000 is missing/);
  });

  await t.step(
    "an interrupted upload has no first part and no record, and is removed a day later",
    async () => {
      const directory = "backups/2026-07-01T02-00-00Z.0123abcd/";
      async function* failing() {
        yield* [data, randomBytes(data.length)];
        throw new Error("killed");
      }
      await assert.rejects(repository.upload(`${directory}data.tar`, failing()), /killed/);
      await repository.store.put("backups/notes.txt", new Uint8Array(1));
      const left = await keysIn(repository, directory);
      assert.ok(left.length > 0 && left.every((key) => !key.endsWith(".000000")), `${left}`);
      assert.deepEqual((await readCatalog(repository)).backups, []);
      const policy = { keepCount: 1, keepDays: 0 };
      await maintain(repository, { history: 1, policy, now: Date.now() });
      assert.deepEqual(await keysIn(repository, directory), left);
      await maintain(repository, { history: 1, policy, now: Date.now() + 2 * 86_400_000 });
      assert.deepEqual(await keysIn(repository, "backups/"), ["backups/notes.txt"]);
    },
  );

  await t.step("an archive is merged, and reads back unchanged", () => mergeAndRead(repository));
  await t.step("backup verify marks a corrupt object", () => markDamage(repository, options));

  await t.step("one of several simultaneous writers creates a record", async () => {
    const won = await Promise.all(
      [1, 2, 3, 4].map((writer) => repository.writeOnce("y/once.json", { writer })),
    );
    assert.equal(won.filter(Boolean).length, 1);
  });

  await t.step("a listing is complete beyond one page", async () => {
    const put = (_: unknown, index: number) =>
      repository.store.put(`many/${index}`, new Uint8Array(1));
    await Array.fromAsync(mapAhead(Array(1_010), 8, put));
    assert.equal(new Set(await keysIn(repository, "many/")).size, 1_010);
  });

  await t.step("a missing key and a newer format are refused", async () => {
    await assert.rejects(open({ keyFile: "" }), /is encrypted: set key-file/);
    await assert.rejects(
      open({ keyFile: `${keys.path}/none` }),
      naming(`key file ${keys.path}/none`),
    );
    await repository.write("repository.json", { format: 4 });
    await assert.rejects(open(), /has format 4 .* upgrade xenon/);
  });
}

Deno.test({
  ...skippable("a repository in a directory", whyMissing("age")),
  fn: async (t) => {
    using directory = new TemporaryDirectory();
    const unset = {
      s3Endpoint: "",
      s3Region: "",
      s3CredentialsFile: "",
      s3CredentialsCommand: "",
      keyFile: "",
    };
    const options = { ...unset, url: directory.path, bandwidthMegabytes: 0 };
    await exercise(t, options);
    await t.step(
      "backups work with and without the zstd program, in any combination",
      () => withoutZstd(options),
    );
    await t.step("a directory that is absent or was unmounted is not written to", async () => {
      const settings = settingsOf({ ...options, url: `${directory.path}/mount` });
      await assert.rejects(Repository.open(settings, { create: true }), /create or mount/);
      await Deno.mkdir(`${directory.path}/mount`);
      const repository = await Repository.open(settings, { create: true });
      await repository.store.remove("repository.json");
      await assert.rejects(repository.upload("x/data", stream()), /create or mount/);
    });
  },
});

Deno.test({
  ...skippable("a repository in S3", weed.missing ?? whyMissing("age")),
  fn: async (t) => {
    await using s3 = await S3Server.start(weed.program);
    await exercise(t, s3.options("a/b"));
    await t.step(
      "wrong credentials and a missing bucket are explained without secrets",
      async () => {
        const open = (more: object) =>
          Repository.open(settingsOf({ ...s3.options("c"), ...more }), { create: true });
        const printing = (SecretAccessKey: string) => {
          const credentials = JSON.stringify({ AccessKeyId: "xenon", SecretAccessKey });
          return { s3CredentialsFile: "", s3CredentialsCommand: `echo '${credentials}'` };
        };
        await open(printing(s3.keys.secretAccessKey));
        await assert.rejects(
          open(printing("hunter2")),
          ({ message }: Error) =>
            /HTTP 403 .* check the S3 credentials/.test(message) && !message.includes("hunter2"),
        );
        await assert.rejects(
          open({ ...printing(""), s3CredentialsCommand: "echo hunter2" }),
          /No S3 credentials/,
        );
        await assert.rejects(open({ url: "s3://absent" }), /create the bucket/);
      },
    );
  },
});

Deno.test({
  ...skippable(
    "a repository on MinIO with versioning and Object Lock",
    minio.missing ?? whyMissing("age"),
  ),
  fn: async (t) => {
    await using s3 = await S3Server.start(minio.program, "minio");
    await exercise(t, s3.options("a/b"));
  },
});

async function withoutZstd(options: RepositoryOptions): Promise<void> {
  using directory = new TemporaryDirectory();
  const { path } = directory;
  await shell(`cd ${path}; mkdir bin repository; ln -s $(command -v cat) bin`, "");
  await Deno.writeFile(`${path}/it's in`, data);
  const repository = await Repository.open(settingsOf({ ...options, url: `${path}/repository` }), {
    create: true,
  });
  const usual = Deno.env.get("PATH") ?? "";
  try {
    for (const [writing, reading] of [[usual, `${path}/bin`], [`${path}/bin`, usual]] as const) {
      Deno.env.set("PATH", writing);
      const upload = (name: string) =>
        repository.uploadLarge(
          "x/data",
          throughPrograms([["cat", `${path}/${name}`]], undefined, reusedBlocks),
          () => {},
        );
      await assert.rejects(upload("none"), /cat.* failed/);
      const parts = await upload("it's in");
      Deno.env.set("PATH", reading);
      const chunks = repository.downloadLarge({ name: "x/data", parts }, () => {});
      assert.ok(data.equals(Buffer.concat(await Array.fromAsync(copied(chunks)))));
    }
  } finally {
    Deno.env.set("PATH", usual);
  }
}

async function mergeAndRead(repository: Repository): Promise<void> {
  await using archive = new SyntheticArchive();
  await archive.primary.addPieces(repository, 1);
  await archive.primary.backUp(repository);
  await archive.primary.addPieces(repository, 17);
  await mergeAll(repository);
  assert.equal((await keysIn(repository, "binlog/")).length, 2);
  await archive.assertRestores(repository);
}

/** Runs `xenon backup` as on a host without a configuration. */
function backupCommand(
  { url, s3Endpoint, s3CredentialsFile, keyFile }: RepositoryOptions,
  ...words: string[]
) {
  const flags = Object.entries({
    "--repository": url,
    "--s3-endpoint": s3Endpoint,
    "--s3-credentials-file": s3CredentialsFile,
    "--key-file": keyFile,
  }).filter(([, value]) => value !== "");
  return run([...program, "backup", ...words, ...flags.flat()], { deadlineMs: patienceMs });
}

/** The changed object keeps its size, so only its checksum reveals it. */
async function markDamage(repository: Repository, options: RepositoryOptions): Promise<void> {
  const list = async () =>
    JSON.parse((await backupCommand(options, "list", "-o", "json")).stdoutTail);
  const objects = await keysIn(repository, "binlog/");
  const key = objects.at(-1)!;
  const content = (await repository.store.get(key))!;
  await repository.store.put(key, content.with(-1, ~content.at(-1)!));
  const before = await list();
  assert.match((await backupCommand(options, "verify")).stderrTail, /1 of 3 objects failed/);
  const marked = await list();
  assert.deepEqual([before.missingObjects, marked.missingObjects], [[], [key]]);
  assert.ok(marked.ranges[0].to < before.ranges[0].to);
  await assert.rejects(plan(repository, latest), naming(key));
  await plan(repository, { kind: "time", at: Date.parse(marked.ranges[0].to) });
  await repository.store.put(key, content);
  assert.match((await backupCommand(options, "verify")).stdoutTail, /all intact/);
  assert.deepEqual(await keysIn(repository, "binlog/"), objects);
  await plan(repository, latest);
}

Deno.test(
  skippable(
    "a backup is one ordinary tar file, with the checksum of every file",
    whyMissing("zstd"),
  ),
  async () => {
    using directory = new TemporaryDirectory();
    const { path } = directory;
    const long = `${"é".repeat(70)}/${"a b".repeat(60)}`;
    const sizes = { empty: 0, block: 512, odd: 513, [long]: 2 ** 20 - 1_024, large: data.length };
    await shell(
      `cd ${path}; mkdir -p in/data/none in/data/${"é".repeat(70)} repository out stock to`,
      "",
    );
    for (const [name, bytes] of Object.entries(sizes)) {
      await Deno.writeFile(`${path}/in/data/${name}`, data.subarray(0, bytes));
    }
    const location = { kind: "directory", path: `${path}/repository` } as const;
    const repository = await Repository.open({ location, keyFile: null, bytesPerSecond: 0 }, {
      create: true,
    });
    const now = new Date().toISOString();
    const facts = {
      format: 1,
      method: "clone",
      serverVersion: "8.4.0",
      source: "a",
      gtids: "",
      startedAt: now,
      endedAt: now,
    } as const;
    const upload = { name: backupName(new Date()), history: 1, onPart() {} };
    const control = { signal: new AbortController().signal, report() {}, progress() {} };
    await uploadBackup(repository, { ...upload, path: `${path}/in`, facts }, control);
    await downloadBackup(repository, { ...upload, into: `${path}/out` });
    await shell(
      `cd ${path}; cat repository/backups/*/data.tar.zst.* | zstd -d | tar -xi -C stock && diff -r in out && diff -r in stock`,
      "",
    );
    const backup = `${path}/out`;
    // This compares each file with the result of sha256sum.
    const copy = { backup, to: `${path}/to`, manifest: await openManifest(backup) };
    assert.equal(await copyFiles(copy, control), Object.keys(sizes).length);
  },
);
