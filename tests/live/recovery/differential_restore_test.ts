/** Restores and drills that start from a differential backup of a real server. */
import assert from "node:assert/strict";
import { contentsOf } from "../../../agent/operations/backup/overview.ts";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { keys } from "../../../backup/repository/records.ts";
import { runDrill } from "../../../backup/restore/drill.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { run } from "../../../lib/process.ts";
import { labRestoreHost } from "../../lab/archived_server.ts";
import { findMysqld, program } from "../../lab/checkout.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { createTable, inserts, latest, RecoveryLab } from "./recovery_lab.ts";
import { patienceMs } from "./repository_steps.ts";

Deno.test("a differential backup of a server restores, and a drill and a restore handle damage", async () => {
  await using lab = new RecoveryLab(await findMysqld());
  const repository = await lab.repository();
  await repository.setDifferentials(true);
  const server = await lab.server();
  await server.sql(
    ...createTable,
    `INSERT INTO shop.orders (note) SELECT HEX(RANDOM_BYTES(1000)) FROM ${sequence(4)}`,
    "CREATE TABLE shop.old LIKE shop.orders",
  );
  await server.archive(repository);
  await server.backUp(repository);
  await server.sql(...inserts(3), "RENAME TABLE shop.old TO shop.new");
  await server.backUp(repository);
  await server.sql(...inserts(3));
  const { catalog: { backups: [base, backup] } } = await server.archive(repository);
  assert.equal(backup!.base, base!.name, backup!.fullReason);
  {
    await using restored = await lab.restore(repository, latest);
    await assertSameData([server.sandbox, restored]);
  }

  const damagedAfterDrill = async (name: string) => {
    await runDrill({
      name,
      repository,
      node: "lab",
      history: 1,
      checksums: null,
      directory: lab.restoreDirectory(),
      host: await labRestoreHost(lab.mysqld),
      memoryBytes: 2 ** 26,
      signal: new AbortController().signal,
      reporter: { report() {}, progress() {} },
    });
    return contentsOf(await readCatalog(repository)).backups.map(({ damaged }) => damaged);
  };
  const key = repository.partKey(keys.backupData(base!), 0);
  const content = (await repository.store.get(key))!;
  await repository.store.put(key, content.with(100, content[100]! ^ 1));
  assert.deepEqual(await damagedAfterDrill("first"), [true, true]);
  await repository.store.put(key, content);
  assert.deepEqual(await damagedAfterDrill("second"), [false, false]);

  const directory = lab.restoreDirectory();
  const restore = (...more: readonly string[]) => {
    const options = [
      "--repository",
      repository.location,
      "--mysqld",
      lab.mysqld,
      "--dir",
      directory,
    ];
    return run([...program, "restore", "--latest", ...options, ...more], {
      deadlineMs: patienceMs,
    });
  };
  // With differential backups off, the next backup is a full one.
  await repository.setDifferentials(false);
  await server.backUp(repository);
  const newest = (await readCatalog(repository)).backups.at(-1)!;
  const newestKey = repository.partKey(keys.backupData(newest), 0);
  await repository.store.put(newestKey, (await repository.store.get(newestKey))!.reverse());
  assert.match((await restore()).stderrTail, new RegExp(`with --backup ${backup!.name}`));
  const restored = await restore("--backup", backup!.name);
  assert.deepEqual(restored.ended, { how: "exit", code: 0 }, restored.stderrTail);
});
