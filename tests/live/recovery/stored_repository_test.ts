/** This version continues the repository of each stored format, and reads what is special to each. */
import assert from "node:assert/strict";
import { maintain } from "../../../backup/archive/maintenance.ts";
import { backupName, timeOfName } from "../../../backup/local/directory.ts";
import { readCatalog, verifyObjects } from "../../../backup/repository/catalog_reader.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import { readRetention } from "../../../backup/repository/retention_record.ts";
import { listedRanges } from "../../../backup/restore/ranges.ts";
import type { Target } from "../../../backup/restore/target.ts";
import { connectAsRoot } from "../../../sandbox/sandbox.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { latest, requestFor } from "./recovery_lab.ts";
import { repositorySection, shell, untilRepository, writeArchived } from "./repository_steps.ts";
import {
  factsIn,
  latestRows,
  notesOn,
  rowsBeforeMistake,
  rowsInFirstBackup,
  type Stored,
  storedPassword,
  storedReleases,
  testStored,
} from "./stored.ts";
import { dayMs, find, mergeAll } from "./synthetic_archive.ts";
import { undo } from "./undo_steps.ts";

const newOrder = "INSERT INTO shop.orders (note) VALUES ('new')";

async function restoredNotes({ lab, repository }: Stored, target: Target = latest) {
  await using restored = await lab.restore(repository, target);
  return await notesOn(restored.root());
}

/** A line with the checksum of each object and record of a backup. */
async function backupFiles({ location }: Repository): Promise<ReadonlySet<string>> {
  const script =
    `cd ${location}; find . -type f | grep -E "/(backups|differentials)/" | xargs sha256sum`;
  return new Set((await shell(script, "")).split("\n"));
}

async function problemsIn(repository: Repository): Promise<readonly string[]> {
  const results = await Array.fromAsync(verifyObjects(repository, await readCatalog(repository)));
  return results.flatMap(({ problem }) => problem ?? []);
}

/** Restores the newest point into the data directory of a server with the usual empty password. */
function restoredServer({ lab, repository }: Stored): Promise<ArchivedServer> {
  const initFile = `${lab.directory}/init.sql`;
  Deno.writeTextFileSync(
    initFile,
    "SET sql_log_bin = 0;\nSET GLOBAL super_read_only = OFF;\nALTER USER root@localhost IDENTIFIED BY '';\n",
  );
  return lab.server(async (directory) => {
    await Deno.remove(directory, { recursive: true });
    await lab.run({ repository, request: requestFor(latest), result: "datadir", directory });
    await Deno.writeTextFile(`${directory}/../my.cnf`, `init_file=${initFile}\n`, { append: true });
  });
}

for (const release of storedReleases) {
  await testStored(release, "is continued by its own cluster", async (stored) => {
    const { lab, repository } = stored;
    const files = await backupFiles(repository);
    const catalog = await readCatalog(repository);
    const { cluster } = catalog.histories[0]!;
    const found = await find(repository, { table: "shop.orders", minRows: 2 });
    const { mistake } = factsIn(lab.directory);
    assert.deepEqual(found.matches.map(({ gtid, rows }) => [gtid, rows.updated]), [[mistake, 6]]);

    await mergeAll(repository);
    assert.equal(repository.format, release < "0.7.0" ? 2 : 3);
    assert.deepEqual(await find(repository, { table: "shop.orders", minRows: 2 }), found);
    assert.deepEqual(listedRanges(await readCatalog(repository)), listedRanges(catalog));

    // The mistake is only in the archive, because a restored server has new binary logs.
    const server = await restoredServer(stored);
    await undo(lab, server, mistake, { repository });
    await server.sql(newOrder);
    const { history } = await server.archive(repository, { cluster });
    assert.equal(history.number, 1);
    const base = catalog.backups.findLast(({ base }) => base === undefined)!;
    if (repository.wantsDifferentials) {
      // A base is used for a week, which is counted by the names.
      const name = backupName(new Date(timeOfName(base.name) + dayMs));
      await server.backUp(repository, 1, { ...base, name });
      assert.equal((await readCatalog(repository)).backups.at(-1)?.base, base.name);
    }
    await mergeAll(repository, 2);
    assert.deepEqual(await problemsIn(repository), []);
    assert.deepEqual(files.difference(await backupFiles(repository)), new Set());
    const undone = [...rowsBeforeMistake, ...latestRows.slice(6), "new"];
    assert.deepEqual(await restoredNotes(stored), undone);
  });
}

await testStored("0.3.0", "is continued by the agent of a recovered cluster", async (stored) => {
  const { lab, repository } = stored;
  const files = await backupFiles(repository);
  const section = repositorySection(repository.location) +
    `key-file = "${repository.keyFile?.path}"\n`;
  await using cluster = await startCluster({ size: 0, mysqld: lab.mysqld });
  cluster.writeSecret("root.password", storedPassword);
  const node = await cluster.addNode({ edit: (config) => config + section });
  Object.assign(node.sandbox, { rootPassword: storedPassword });
  const { dataDirectory } = node.sandbox;
  await Deno.remove(dataDirectory, { recursive: true });
  await node.xenonOk("restore", "--latest", "--datadir", dataDirectory, "--buffer-pool", "64");
  await node.sandbox.server.start();
  await cluster.startAgents([node]);
  await node.xenonOk("cluster", "add", node.id, "--alone", "--wait");
  await writeArchived(node, newOrder);
  await untilRepository(
    node,
    ({ overview, maintenance, running }) =>
      overview?.backups.at(-1)?.history === 2 && maintenance?.error === null && !running,
  );
  await repository.assertPresent();
  assert.equal(repository.format, 2);
  assert.match(await node.xenonOk("backup", "verify"), /all intact/);
  assert.deepEqual(files.difference(await backupFiles(repository)), new Set());
  assert.deepEqual(await notesOn(connectAsRoot(node.sandbox)), [...latestRows, "new"]);
  assert.deepEqual(await restoredNotes(stored), [...latestRows, "new"]);
});

await testStored("0.3.0", "needs a key that its catalog does not name", async ({ lab }) => {
  const location = { kind: "directory", path: `${lab.directory}/repository` } as const;
  const keyFile = `${lab.directory}/first.key`;
  const repository = await Repository.open({ location, keyFile, bytesPerSecond: 0 });
  assert.equal((await problemsIn(repository)).length, 1);
});

await testStored("0.7.0", "keeps and restores its monthly backup", async (stored) => {
  const { repository } = stored;
  const { backups: [monthly], histories: [history] } = await readCatalog(repository);
  const { leased: policy } = await readRetention(repository, history!.cluster);
  assert.deepEqual(policy, { keepCount: 1, keepDays: 0, keepMonths: 12 });
  const now = monthly!.takenAt + 60 * dayMs;
  const { error, expired } = await maintain(repository, { history: 1, policy: policy!, now });
  assert.deepEqual([error, expired], [null, []]);
  const target = { kind: "time", at: monthly!.takenAt } as const;
  assert.deepEqual(await restoredNotes(stored, target), rowsInFirstBackup);
});

await testStored("0.8.0", "is read with its index and retention record", async ({ repository }) => {
  const { store, location } = repository;
  const get = store.get.bind(store);
  let records = 0;
  store.get = (key, ...rest) => {
    if (key.startsWith("catalog/")) records++;
    return get(key, ...rest);
  };
  const indexed = await readCatalog(repository);
  const withIndex = records;
  await Deno.remove(`${location}/index`, { recursive: true });
  assert.deepEqual(await readCatalog(repository), indexed);
  const withoutIndex = records - withIndex;
  assert.ok(withIndex < withoutIndex, `${withIndex} records instead of ${withoutIndex}`);
  const { record, leased } = await readRetention(repository, indexed.histories[0]!.cluster);
  assert.deepEqual(record?.policy, leased);
});
