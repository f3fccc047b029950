/** A point-in-time restore onto a host with separate redo and undo directories. */
import assert from "node:assert/strict";
import { realDirectories } from "../../../backup/files/real_directories.ts";
import { ArchivedServer, labRestoreHost } from "../../lab/archived_server.ts";
import { cacheDirectory, findMysqld } from "../../lab/checkout.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { naming } from "../support/reports.ts";
import { createTable, inserts, latest, RecoveryLab, requestFor } from "./recovery_lab.ts";

Deno.test("a restored data directory uses the host's redo and undo directories", async () => {
  await using lab = new RecoveryLab(await findMysqld());
  const repository = await lab.repository();
  const source = await lab.server();
  await source.sql(...createTable);
  await source.archive(repository);
  await source.backUp(repository);
  await source.sql(...inserts(3));
  await source.archive(repository);

  // Files for another file system are staged there first.
  const redo = Deno.makeTempDirSync({ dir: "/dev/shm", prefix: "xenon-redo-" });
  using _redo = { [Symbol.dispose]: () => Deno.removeSync(redo, { recursive: true }) };
  const undo = `${lab.directory}/later/undo`;
  const settings = Object.entries({ innodb_log_group_home_dir: redo, innodb_undo_directory: undo });
  const extraLines = settings.map(([name, value]) => `${name} = ${value}`);
  const { mysqld, variables } = await labRestoreHost(lab.mysqld);
  const options = { mysqld, cacheDirectory, serverId: 9, extraLines };
  await using restored = await ArchivedServer.start(options, async (directory) => {
    const host = {
      mysqld,
      variables: new Map([...variables, ...settings, ["datadir", directory]]),
    };
    const restore = () =>
      lab.run({ repository, request: requestFor(latest), result: "datadir", directory, host });
    await Deno.remove(directory, { recursive: true });
    await Deno.writeTextFile(`${redo}/ib_logfile0`, "of earlier data");
    await assert.rejects(restore(), /is not empty \(ib_logfile0\)/);
    await Deno.remove(`${redo}/ib_logfile0`);
    // The missing parent directory interrupts the installation, and the next run completes it.
    await assert.rejects(restore(), naming(`"${undo}"`));
    await Deno.mkdir(`${lab.directory}/later`);
    await restore();
    assert.doesNotMatch(
      String(await realDirectories.list(directory)),
      /redo|ib_logfile|undo|\.xenon/,
    );
    assert.match(String(await realDirectories.list(redo)), /^(#innodb_redo|ib_logfile0,.*)$/);
  });
  assert.deepEqual(await tableChecksums(restored.sandbox), await tableChecksums(source.sandbox));
});
