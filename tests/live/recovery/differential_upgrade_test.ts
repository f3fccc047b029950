/** Differential and monthly backups of a real server, through an upgrade and a rollback. */
import assert from "node:assert/strict";
import { maintain } from "../../../backup/archive/maintenance.ts";
import { piecesPerSegment } from "../../../backup/repository/catalog.ts";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import { run } from "../../../lib/process.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { findMysqld, program } from "../../lab/checkout.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { skippable, whyMissing } from "../../programs.ts";
import {
  releasedProgram,
  type ReleasedVersion,
  unpackRelease,
  whyReleaseMissing,
} from "../support/releases.ts";
import { createTable, inserts, RecoveryLab, restoredAt } from "./recovery_lab.ts";
import { clientFileIn, patienceMs, shell } from "./repository_steps.ts";

/** The modules of one version write the repository, and its executable reads it. */
interface Version {
  readonly program: readonly string[];
  readonly server: ArchivedServer;
  readonly Repository: typeof Repository;
  readonly maintain: typeof maintain;
}

const policy = { keepCount: 1, keepDays: 0, keepMonths: 12 };

for (const release of ["0.7.0", "0.8.0"] as const) {
  const missing = await whyReleaseMissing(release) ?? whyMissing("age");
  Deno.test(
    skippable(`${release} and this version use each other's backups`, missing),
    (test) => upgradeAndRollBack(test, release),
  );
}

async function upgradeAndRollBack(test: Deno.TestContext, release: ReleasedVersion): Promise<void> {
  await using lab = new RecoveryLab(await findMysqld());
  await shell(`cd ${lab.directory}; mkdir repository; age-keygen -o key`, "");
  const server = await lab.server();
  const current = { program, server, Repository, maintain };
  const old = await loadReleased(lab, server, release);
  const list = async () => (await readCatalog(await open(lab, current))).backups;
  const kinds = async () =>
    (await list()).map(({ monthly, base }) => monthly ? "monthly" : base ?? "full");

  await server.sql(
    ...createTable,
    `INSERT INTO shop.orders (note) SELECT HEX(RANDOM_BYTES(1000)) FROM ${sequence(4)}`,
  );
  const monthlyData = await tableChecksums(server.sandbox);
  // The first backup gets no block hashes, so the second is a full one too.
  await (await open(lab, old)).setDifferentials(false);
  await backUpAndWrite(lab, old, piecesPerSegment + 1);
  await (await open(lab, old)).setDifferentials(true);
  const base = await backUpAndWrite(lab, old);
  await backUpAndWrite(lab, old);
  assert.deepEqual(await kinds(), ["monthly", "full", base]);
  const monthlyTime = new Date((await list())[0]!.takenAt).toISOString();

  const assertRestores = async (version: Version) => {
    await xenon(lab, version, "backup", "verify");
    assert.deepEqual(await restore(lab, version, "--time", monthlyTime), monthlyData);
    assert.deepEqual(await restore(lab, version, "--latest"), await tableChecksums(server.sandbox));
  };
  // The index of 0.7.0 has another layout, and is ignored.
  if (release !== "0.7.0") {
    await test.step("this version uses the index", async () => {
      await assertIndexIsUsed(await open(lab, current), `${lab.directory}/repository/index`);
    });
  }
  await test.step("this version restores the older backups", () => assertRestores(current));
  await test.step("it continues on their base, and keeps the monthly backup", async () => {
    await backUpAndWrite(lab, current);
    assert.deepEqual(await kinds(), ["monthly", "full", base, base]);
  });
  await test.step("after a rollback, the older version restores and continues", async () => {
    await assertRestores(old);
    await backUpAndWrite(lab, old);
    assert.deepEqual(await kinds(), ["monthly", "full", base, base, base]);
    await xenon(lab, current, "backup", "verify");
  });
}

/** With the index, the same catalog is read from fewer records. */
async function assertIndexIsUsed(repository: Repository, index: string): Promise<void> {
  const { store } = repository;
  const get = store.get.bind(store);
  let records = 0;
  store.get = (key, ...rest) => {
    if (key.startsWith("catalog/")) records++;
    return get(key, ...rest);
  };
  const indexed = await readCatalog(repository);
  const withIndex = records;
  await Deno.rename(index, `${index}-aside`);
  assert.deepEqual(await readCatalog(repository), indexed);
  await Deno.rename(`${index}-aside`, index);
  const withoutIndex = records - withIndex;
  assert.ok(withIndex < withoutIndex, `${withIndex} records instead of ${withoutIndex}`);
}

async function loadReleased(
  lab: RecoveryLab,
  { sandbox }: ArchivedServer,
  release: ReleasedVersion,
): Promise<Version> {
  const sources = `${lab.directory}/old`;
  await unpackRelease(release, sources);
  const { ArchivedServer } = await import(`${sources}/tests/lab/archived_server.ts`);
  return {
    ...await import(`${sources}/backup/repository/repository.ts`),
    ...await import(`${sources}/backup/archive/maintenance.ts`),
    program: await releasedProgram(release),
    server: new ArchivedServer(sandbox),
  };
}

function open({ directory }: RecoveryLab, { Repository }: Version): Promise<Repository> {
  const location = { kind: "directory", path: `${directory}/repository` } as const;
  const settings = { location, keyFile: `${directory}/key`, bytesPerSecond: 0 };
  return Repository.open(settings, { create: true });
}

/** Takes a backup, archives later writes, and applies the retention. Returns the backup's name. */
async function backUpAndWrite(lab: RecoveryLab, version: Version, writes = 2): Promise<string> {
  const { server, maintain } = version;
  const repository = await open(lab, version);
  await server.archive(repository);
  const name = await server.backUp(repository);
  for (const insert of inserts(writes)) {
    await server.sql(insert);
    await server.archive(repository);
  }
  const { error, damage } = await maintain(repository, { history: 1, policy, now: Date.now() });
  assert.deepEqual([error, damage.objects], [null, []]);
  return name;
}

async function xenon({ directory }: RecoveryLab, { program }: Version, ...words: string[]) {
  const access = ["--repository", `${directory}/repository`, "--key-file", `${directory}/key`];
  return outputOf(await run([...program, ...words, ...access], { deadlineMs: patienceMs }));
}

/** Returns the checksums of the restored tables. */
async function restore(lab: RecoveryLab, version: Version, ...target: string[]) {
  const place = ["--mysqld", lab.mysqld, "--dir", lab.restoreDirectory()];
  const printed = await xenon(lab, version, "restore", ...target, ...place);
  const checksums = await tableChecksums(restoredAt(clientFileIn(printed)));
  await xenon(lab, version, "restore", "--stop", ...place);
  return checksums;
}
