/** The local backup and the interrupted undo of earlier releases. */
import assert from "node:assert/strict";
import { connectAsRoot } from "../../../sandbox/sandbox.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { emptyHost } from "../backup/copy_steps.ts";
import { testWithSeries } from "../support/series.ts";
import { RecoveryLab } from "./recovery_lab.ts";
import { shell } from "./repository_steps.ts";
import { factsIn, notesOn, rowsInFirstBackup, storedPassword, unpack } from "./stored.ts";
import { undo } from "./undo_steps.ts";

await testWithSeries(
  "a local backup of 0.1.0 restores",
  { series: ["8.0"] },
  async (_, [mysqld]) => {
    await using cluster = await startCluster({ size: 0, mysqld: mysqld! });
    cluster.writeSecret("root.password", storedPassword);
    await unpack("local-0.1.0", cluster.directory);
    await using host = await emptyHost(cluster);
    await host.node.xenonOk("mysql", "restore", "--from", `${cluster.directory}/backups`);
    const root = connectAsRoot({ ...host.node.sandbox, rootPassword: storedPassword });
    assert.deepEqual(await notesOn(root), rowsInFirstBackup);
  },
);

Deno.test("an interrupted undo of 0.7.0 is continued", async () => {
  await using lab = new RecoveryLab(await findMysqld());
  await unpack("undo-0.7.0", lab.directory);
  const server = await lab.server();
  await shell(
    `mysqlbinlog --no-defaults ${lab.directory}/binlog.000001 | ` +
      `mysql --no-defaults -u root -S ${server.sandbox.socket}`,
    lab.mysqld,
  );
  // The undo has restored this row, so it must not take the new value for that of the mistake.
  await server.sql("UPDATE shop.t SET a = -1 WHERE id = 1");
  const { tables: [table] } = await undo(lab, server, factsIn(lab.directory).mistake);
  assert.deepEqual([table?.alreadyRestored, table?.restored, table?.conflicts], [1_000, 2_000, 0]);
  const rows = await server.sql("SELECT id, a FROM shop.t ORDER BY id");
  assert.deepEqual(
    rows.map(({ id, a }) => [id, a]),
    Array.from({ length: 1_500 }, (_, id) => [id, id === 1 ? -1 : id]),
  );
});
