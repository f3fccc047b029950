/** Finds and undoes a transaction that only an archive of xenon 0.6.0 has. */
import assert from "node:assert/strict";
import { piecesPerSegment } from "../../../backup/repository/catalog.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { cacheDirectory, findMysqld } from "../../lab/checkout.ts";
import { skippable } from "../../programs.ts";
import { unpackRelease, whyReleaseMissing } from "../support/releases.ts";
import { createTable, inserts, RecoveryLab } from "./recovery_lab.ts";
import { find } from "./synthetic_archive.ts";
import { commit, undo } from "./undo_steps.ts";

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
