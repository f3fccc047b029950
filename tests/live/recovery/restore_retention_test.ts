/** Retention runs while a restore reads a backup that has just expired. */
import assert from "node:assert/strict";
import { maintain } from "../../../backup/archive/maintenance.ts";
import { findDamage, readCatalog } from "../../../backup/repository/catalog_reader.ts";
import type { RestoreOptions } from "../../../backup/restore/run_restore.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { findMysqld } from "../../lab/checkout.ts";
import {
  createTable,
  inserts,
  latest,
  RecoveryLab,
  requestFor,
  restoredAt,
} from "./recovery_lab.ts";

const hourMs = 3_600_000;

Deno.test("retention keeps what a running restore needs", async (test) => {
  await using lab = new RecoveryLab(await findMysqld());
  const [server, repository] = await Promise.all([lab.server(), lab.repository()]);
  await repository.setDifferentials(true);
  const write = async () => {
    await server.sql(...inserts(3));
    await server.archive(repository);
  };
  const backupNames = async () => (await readCatalog(repository)).backups.map(({ name }) => name);
  const addFullBackup = async () => {
    await repository.setDifferentials(false);
    await server.backUp(repository);
    await write();
  };
  const expire = async (laterMs = 0) => {
    const policy = { keepCount: 1, keepDays: 0 };
    const now = Date.now() + laterMs;
    const { expired, error } = await maintain(repository, { history: 1, policy, now });
    assert.equal(error, null);
    return expired.toSorted();
  };
  const restore = (options: Partial<RestoreOptions>) =>
    lab.run({
      repository,
      request: requestFor(latest),
      directory: lab.restoreDirectory(),
      ...options,
    });
  await server.sql(...createTable);
  await write();
  for (const _ of ["full", "differential"]) {
    await server.backUp(repository);
    await write();
  }

  await test.step("the backup, its base and the binary logs stay until the restore ends", async () => {
    const expected = await tableChecksums(server.sandbox);
    const needed = await backupNames();
    const clientFile = await restore({
      async checkPlan({ base }) {
        assert.ok(base);
        await addFullBackup();
        assert.deepEqual(await expire(), []);
        assert.deepEqual((await findDamage(repository, await readCatalog(repository))).names, []);
      },
    });
    assert.deepEqual(await tableChecksums(restoredAt(clientFile!)), expected);
    assert.deepEqual(await expire(), needed);
  });

  await test.step("a restore that no longer renews its reservation protects nothing", async () => {
    const needed = await backupNames();
    const restoring = restore({
      async checkPlan() {
        await addFullBackup();
        assert.deepEqual(await expire(2 * hourMs), needed);
      },
    });
    await assert.rejects(restoring, /is missing/);
    const objects = await Array.fromAsync(repository.store.list("backups/"));
    assert.deepEqual(objects.filter(({ key }) => key.includes(needed.join())), []);
  });

  await test.step("a restore with read-only access warns, and succeeds", async () => {
    repository.store.put = () => Promise.reject(new Error("Read-only file system"));
    const lines: string[] = [];
    const reporter = { planned() {}, progress() {}, report: (line: string) => lines.push(line) };
    const clientFile = await restore({ reporter });
    assert.match(lines[0] ?? "", /^Warning: retention .*Read-only file system/);
    const expected = await tableChecksums(server.sandbox);
    assert.deepEqual(await tableChecksums(restoredAt(clientFile!)), expected);
  });
});
