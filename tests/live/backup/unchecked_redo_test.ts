/** Recovery of a clone stops at the first redo log block without a checksum, and MySQL starts anyway. */
import assert from "node:assert/strict";
import { assertSameData } from "../../../lab/safety.ts";
import { startCluster } from "../../../lab/start_cluster.ts";
import { refusal, withoutSsh } from "./copy_steps.ts";

const rebuild = ["mysql", "rebuildme", "--force"];

Deno.test("a server that had innodb_log_checksums = OFF is no donor before its checkpoint", async () => {
  await using cluster = await startCluster({
    edit: withoutSsh,
    // The last two lines delay the checkpoint, as the write load of a large server does.
    editServer: (text) =>
      `${text}innodb_log_checksums=OFF\ninnodb_idle_flush_pct=0\ninnodb_adaptive_flushing=OFF\n`,
  });
  const primary = await cluster.waitHealthy();
  const [replica] = cluster.nodes.filter((node) => node !== primary);
  assert.ok(replica !== undefined);
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.t (n INT PRIMARY KEY, body MEDIUMTEXT) SELECT 1 AS n",
  );
  for (const words of [rebuild, ["mysql", "backup", "--to", `${cluster.directory}/backups`]]) {
    assert.match(refusal(await replica.xenon(words)), /cannot be the donor: .*dirty_pages_pct = 0/);
  }

  await primary.sql("SET GLOBAL innodb_max_dirty_pages_pct = 0");
  // Under writes, the checkpoint stays at least 2 MB behind.
  await cluster.waitFor(async () => {
    await primary.sql("UPDATE shop.t SET body = REPEAT(UUID(), 5000)");
    return /no longer needs redo/.test(primary.log());
  });
  await replica.xenonOk(...rebuild);
  await cluster.waitHealthy();
  await assertSameData(cluster.nodes);
});
