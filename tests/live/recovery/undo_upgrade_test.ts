/** An undo with the archives and the markers of earlier releases. */
import assert from "node:assert/strict";
import { piecesPerSegment } from "../../../backup/repository/catalog.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import type { Undo } from "../../../backup/undo/undo.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { cacheDirectory, findMysqld } from "../../lab/checkout.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { skippable } from "../../programs.ts";
import { type ReleasedVersion, unpackRelease, whyReleaseMissing } from "../support/releases.ts";
import { createTable, inserts, RecoveryLab } from "./recovery_lab.ts";
import { find } from "./synthetic_archive.ts";
import { commit, contentOf, optionsFor, undo } from "./undo_steps.ts";

Deno.test({
  ...skippable("an archive of 0.6.0 suffices for an undo", await whyReleaseMissing("0.6.0")),
  async fn() {
    await using lab = new RecoveryLab(await findMysqld());
    const { directory, mysqld } = lab;
    await unpackRelease("0.6.0", `${directory}/old`);
    const old: { Repository: typeof Repository; ArchivedServer: typeof ArchivedServer } = {
      ...await import(`${directory}/old/backup/repository/repository.ts`),
      ...await import(`${directory}/old/tests/lab/archived_server.ts`),
    };
    const path = await Deno.makeTempDir({ dir: directory });
    const settings = {
      location: { kind: "directory", path },
      keyFile: null,
      bytesPerSecond: 0,
    } as const;
    const written = await old.Repository.open(settings, { create: true });
    await using server = await old.ArchivedServer.start({ mysqld, cacheDirectory, serverId: 1 });
    await server.sql(...createTable, ...inserts(3));
    await server.archive(written);
    const before = await server.sql("SELECT * FROM shop.orders");
    const gtid = await commit(server, "UPDATE shop.orders SET note = ''");
    for (const insert of inserts(piecesPerSegment + 1)) {
      await server.sql(insert);
      await server.archive(written);
    }
    const logs = await server.sql("FLUSH BINARY LOGS", "SHOW BINARY LOGS");
    await server.sql(`PURGE BINARY LOGS TO '${logs.at(-1)?.Log_name}'`);

    const repository = await Repository.open(settings);
    const { matches } = await find(repository, { table: "shop.orders", minRows: 2 });
    assert.deepEqual(matches.map(({ gtid, rows }) => [gtid, rows.updated]), [[gtid, 3]]);
    await undo(lab, server, gtid, { repository });
    assert.deepEqual(await server.sql("SELECT * FROM shop.orders WHERE id <= 3"), before);
  },
});

for (const release of ["0.7.0", "0.8.0"] as const) {
  const name = `${release} and this version continue each other's undo`;
  Deno.test(skippable(name, await whyReleaseMissing(release)), () => undoInTurns(release));
}

async function undoInTurns(release: ReleasedVersion): Promise<void> {
  await using lab = new RecoveryLab(await findMysqld());
  await unpackRelease(release, `${lab.directory}/old`);
  const old = await import(`${lab.directory}/old/backup/undo/undo.ts`);
  const server = await lab.server();
  await server.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.t (id INT PRIMARY KEY, a INT)",
    `INSERT INTO shop.t SELECT n, n FROM ${sequence(4)} WHERE n < 1500`,
  );
  const before = await contentOf(server, "shop");
  const gtid = await commit(
    server,
    "USE shop",
    "INSERT INTO t SELECT id + 5000, 0 FROM t",
    "DELETE FROM t WHERE id < 20",
    "INSERT INTO t VALUES (7, 0)",
    "UPDATE t SET id = -id WHERE id IN (30, 31)",
    "UPDATE t SET id = 61 + id WHERE id < 0",
    "UPDATE t SET a = -1 ORDER BY CRC32(id)",
  );
  const afterOneBatch = () => {
    let batches = 0;
    return () => batches++ === 0 ? Promise.resolve() : Promise.reject(new Error("Ctrl-C"));
  };
  const runOld = async () => {
    await using prepared: Undo = await old.Undo.prepare({
      ...await optionsFor(lab, server, gtid),
      gtid,
    });
    await prepared.apply(afterOneBatch());
  };
  await assert.rejects(runOld(), /Ctrl-C/);
  await server.sql("UPDATE shop.t SET a = -1 WHERE id = 1");
  await assert.rejects(undo(lab, server, gtid, { pace: afterOneBatch() }), /Ctrl-C/);
  await runOld();
  const { tables: [table] } = await undo(lab, server, gtid);
  assert.deepEqual([table?.alreadyRestored, table?.restored, table?.conflicts], [3_000, 0, 0]);
  await server.sql("UPDATE shop.t SET a = -a WHERE id = 1");
  assert.deepEqual(await contentOf(server, "shop"), before);
}
