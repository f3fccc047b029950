/** Repositories that xenon 0.3.0 has written, or still uses. */
import assert from "node:assert/strict";
import { piecesOf } from "../../../backup/archive/pieces.ts";
import { listedRanges } from "../../../backup/restore/ranges.ts";
import { readCatalog, verifyObjects } from "../../../backup/repository/catalog_reader.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { cacheDirectory, findMysqld, program } from "../../lab/checkout.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { run } from "../../../lib/process.ts";
import { count } from "../../../mysql/gtid.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { releasedProgram, unpackRelease, whyReleaseMissing } from "../support/releases.ts";
import { switchOverTo } from "../support/switchover.ts";
import {
  createTable,
  inserts,
  latest,
  RecoveryLab,
  requestFor,
  restoredAt,
} from "./recovery_lab.ts";
import {
  repositorySection,
  restoreOn,
  shell,
  untilBackups,
  untilRepository,
  writeArchived,
} from "./repository_steps.ts";
import { find, maintainAt, mergeAll } from "./synthetic_archive.ts";

const missing = await whyReleaseMissing("0.3.0") ?? whyMissing("age");

async function importRelease(
  directory: string,
): Promise<{ Repository: typeof Repository; ArchivedServer: typeof ArchivedServer }> {
  await unpackRelease("0.3.0", directory);
  return {
    ...await import(`${directory}/backup/repository/repository.ts`),
    ...await import(`${directory}/lab/archived_server.ts`),
  };
}

for (const encrypted of [false, true]) {
  Deno.test({
    ...skippable(
      `${encrypted ? "an encrypted" : "a plain"} repository of 0.3.0 opens whole`,
      missing,
    ),
    fn: () => upgrade(encrypted),
  });
}

async function upgrade(encrypted: boolean): Promise<void> {
  await using lab = new RecoveryLab(await findMysqld());
  const { directory, mysqld } = lab;
  const old = await importRelease(`${directory}/old`);
  await shell(`cd ${directory}; mkdir repository; age-keygen -o a; age-keygen -o b; cp a key`, "");
  const location = { kind: "directory", path: `${directory}/repository` } as const;
  const settings = { location, keyFile: encrypted ? `${directory}/key` : null, bytesPerSecond: 0 };
  const written = await old.Repository.open(settings, { create: true });
  await using server = await old.ArchivedServer.start({ mysqld, cacheDirectory, serverId: 1 });
  const write = async (repository: Repository, ...statements: readonly string[]) => {
    await server.sql(...statements);
    await server.archive(repository);
  };
  await write(written, ...createTable, "ALTER TABLE shop.orders MODIFY note LONGTEXT");
  await server.backUp(written);
  for (let piece = 0; piece < 20; piece++) {
    if (piece === 12) await server.sql("FLUSH BINARY LOGS");
    await write(
      written,
      `INSERT INTO shop.orders (note) VALUES (REPEAT(HEX(RANDOM_BYTES(1024)), ${50 * piece}))`,
    );
  }
  const repository = await Repository.open(settings);
  await maintainAt(repository, 0, { membersFormat: 1 });
  // A member with the old release still archives, and does not notice a replaced key file.
  const reopened = await old.Repository.open(settings);
  await shell(`cd ${directory}; cp b key`, "");
  await write(reopened, ...inserts(2));
  await shell(`cd ${directory}; cp a key`, "");
  const catalog = await readCatalog(repository);
  const problems = async () =>
    (await Array.fromAsync(verifyObjects(repository, catalog))).filter(({ problem }) => problem)
      .length;
  assert.equal(await problems(), encrypted ? 1 : 0);
  await shell(`cd ${directory}; cat b >> key`, "");
  assert.equal(await problems(), 0);

  const found = await find(repository, { table: "shop.orders" });
  assert.equal(found.matches.length, 22);
  await mergeAll(repository);
  assert.deepEqual(await find(repository, { table: "shop.orders" }), found);
  assert.deepEqual(listedRanges(await readCatalog(repository)), listedRanges(catalog));
  // A reader with the earlier catalog finds the merged pieces.
  const pieces = await Array.fromAsync(piecesOf(repository, catalog.segments));
  assert.deepEqual(pieces.map(({ gtids }) => count(gtids)), [12n, 8n, 2n]);
  const request = requestFor(latest);
  const clientFile = await lab.run({ repository, request, directory: lab.restoreDirectory() });
  assert.deepEqual(
    await tableChecksums(restoredAt(clientFile!)),
    await tableChecksums(server.sandbox),
  );
  await assert.rejects(old.Repository.open(settings), /has format 2 .* upgrade xenon/);
}

Deno.test({
  ...skippable("agents of 0.3.0 and of this version share a repository", missing),
  fn: mixAgents,
});

async function mixAgents(t: Deno.TestContext): Promise<void> {
  using repository = new TemporaryDirectory();
  const old = await releasedProgram("0.3.0");
  const edit = (config: string) => config + repositorySection(repository.path);
  await using cluster = await startCluster({ edit, timing: "guide", bootstrap: false });
  const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  first.agentProgram = old;
  await cluster.startAgents();
  await first.xenonOk("cluster", "add", `${second.id},${third.id}`);
  const promote = async (node: ClusterNode) => {
    if (await cluster.waitHealthy() !== node) await switchOverTo(cluster, node);
  };
  const replaceAgent = async (next: readonly string[]) => {
    await first.stopAgent("SIGTERM");
    await first.startAgent(next);
    return await cluster.waitHealthy();
  };
  const format = () =>
    JSON.parse(Deno.readTextFileSync(`${repository.path}/repository.json`)).format;
  const verifyWithOld = () =>
    run([...old, "--config", first.configPath, "backup", "verify"], { deadlineMs: 60_000 });

  await t.step("both versions archive in turn, and the format stays 1", async () => {
    await promote(first);
    await untilBackups(first, 1);
    await writeArchived(first, ...createTable, ...inserts(2));
    await promote(second);
    await writeArchived(second, ...inserts(2));
    await untilRepository(second, ({ maintenance }) => maintenance?.error === null);
    await promote(first);
    await writeArchived(first, ...inserts(2));
    assert.equal(format(), 1);
    assert.match((await verifyWithOld()).stdoutTail, /all intact/);
  });

  await t.step("after the last upgrade, an old primary changes nothing in format 2", async () => {
    await writeArchived(await replaceAgent(program), ...inserts(2));
    await cluster.waitFor(() => format() === 2);
    await replaceAgent(old);
    await promote(first);
    await untilRepository(first, ({ error }) => /has format 2 .* upgrade xenon/.test(error ?? ""));
    const files = () => shell(`find ${repository.path} -type f -exec md5sum {} + | sort`, "");
    const before = await files();
    await first.sql(...inserts(2));
    assert.match((await first.xenon(["backup", "now"])).stderrTail, /has format 2/);
    assert.match((await verifyWithOld()).stderrTail, /has format 2/);
    assert.equal(await files(), before);
  });

  await t.step("the writes under every primary are restored", async () => {
    await promote(second);
    await writeArchived(second, ...inserts(2));
    assert.deepEqual((await restoreOn(third, "--latest")).checksums, await tableChecksums(second));
  });
}
