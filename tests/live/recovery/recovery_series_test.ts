/** Backups and restores across an in-place upgrade of MySQL. */
import assert from "node:assert/strict";
import { formatTime } from "../../../backup/restore/target.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { createTable, inserts } from "./recovery_lab.ts";
import {
  bootstrapAlone,
  repositorySection,
  restoreOn,
  untilBackups,
  writeArchived,
} from "./repository_steps.ts";

/** Replaces the node's own mysqld, as a package would, and returns its path. */
function install({ sandbox }: ClusterNode, mysqld: string): string {
  const path = `${sandbox.directory}/mysqld`;
  Deno.writeTextFileSync(`${path}.new`, `#!/bin/sh\nexec "${mysqld}" "$@"\n`, { mode: 0o755 });
  Deno.renameSync(`${path}.new`, path);
  return path;
}

await testWithSeries(
  "points before and after an upgrade from MySQL 8.0 to 8.4 are restored",
  { series: ["8.0", "8.4"] },
  async (t, [older = "", newer = ""]) => {
    using repository = new TemporaryDirectory();
    await using cluster = await startCluster({
      size: 1,
      bootstrap: false,
      mysqld: older,
      edit: (config, node) =>
        config.replace(/^mysqld = .*$/m, `mysqld = "${install(node, older)}"`) +
        repositorySection(unencrypted(repository.path)),
    });
    const node = await bootstrapAlone(cluster);
    await writeArchived(node, ...createTable, ...inserts(2));
    const time = formatTime(Date.now());
    const checksums = await tableChecksums(node);
    await writeArchived(node, ...inserts(2));
    await node.xenonOk("mysql", "shutdown");
    install(node, newer);
    await node.xenonOk("mysql", "start");

    await t.step("a backup starts, and the list names both series", async () => {
      await untilBackups(node, 2);
      assert.match(
        await node.xenonOk("backup", "list"),
        /With MySQL 8\.0:\nRecoverable: .*\nWith MySQL 8\.4:\nRecoverable: /,
      );
    });

    await t.step("both series restore the writes after the upgrade", async () => {
      await writeArchived(
        node,
        "ALTER TABLE shop.orders ADD paid INT",
        "UPDATE shop.orders SET paid = id",
      );
      for (const options of [[], ["--mysqld", older]]) {
        assert.deepEqual(
          (await restoreOn(node, "--latest", ...options)).checksums,
          await tableChecksums(node),
        );
      }
    });

    await t.step("an earlier point needs MySQL 8.0, and the error says so", async () => {
      await assert.rejects(restoreOn(node, "--time", time), /is from MySQL 8\.0.*--mysqld/s);
      assert.deepEqual(
        (await restoreOn(node, "--time", time, "--mysqld", older)).checksums,
        checksums,
      );
    });
  },
);
