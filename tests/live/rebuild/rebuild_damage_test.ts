/** A replica with a damaged InnoDB page, and a transaction that no replica can apply. */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { readHint } from "../../../mysql/verify/unlogged_hints.ts";
import { skippable } from "../../programs.ts";
import { createTables, damage, untilCheckpoint, whyNoPageCheck } from "../backup/damaged_page.ts";
import {
  repositorySection,
  restoreOn,
  untilArchived,
  untilBackups,
  untilRepository,
} from "../recovery/repository_steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { naming } from "../support/reports.ts";
import { assertRecovered, leftovers, startUnderLoad, waitForJob } from "./rebuild_jobs.ts";

const test = skippable(
  "damage does not spread through copies",
  await whyNoPageCheck(await findMysqld()),
);

Deno.test(test, async (t) => {
  using directory = new TemporaryDirectory();
  await using cluster = await startUnderLoad({
    everyMs: 200,
    // MySQL misreports the name of this index, which the archive, a check and a rebuild need.
    editServer: (text, { sandbox }) => {
      Deno.mkdirSync(`${sandbox.directory}/logs`);
      Deno.writeTextFileSync(`${sandbox.directory}/logs/list.index`, "");
      return `${text}log_bin=${sandbox.directory}/logs/bin\nlog_bin_index=${sandbox.directory}/logs/list.idx\n`;
    },
    edit: (config) => config + repositorySection(unencrypted(directory.path)),
  });
  const { primary, replica, other } = await cluster.roles();
  const { overview } = await untilBackups(primary, 1);
  // The comparison after a hint of unlogged writes would read the damaged page.
  assert.equal(await readHint((sql) => primary.sql(sql), 1), null, "the backup left a hint");
  await primary.sql(...createTables());
  await replica.catchUp(await primary.executed());
  await replica.sql("FLUSH TABLES shop.plain FOR EXPORT");
  {
    // While any page is dirty, the checkpoint stays about 2 MB behind, so the applier has to wait.
    await using holder = await replica.root();
    await holder.query("FLUSH TABLES WITH READ LOCK", { deadlineMs: 120_000 });
    await untilCheckpoint((sql) => replica.sql(sql));
  }
  damage(`${replica.sandbox.dataDirectory}/shop/plain.ibd`);
  const named = naming(replica.id, "shop/plain.ibd (page 6)");

  await t.step("a rebuild marks the donor and copies another", async () => {
    const output = await other.xenonOk("mysql", "rebuildme");
    assert.match(output, named);
    assert.ok(output.includes(`rebuilt from ${primary.id}`), output);
    assert.doesNotMatch(output, /not checked/i);
    assert.deepEqual(leftovers(other), []);
    await replica.waitForStatus(({ suspect }) => suspect?.damaged);
    assert.match((await primary.xenon(["why"])).stdoutTail, /damaged\s+InnoDB\s+page/);
  });

  await t.step("a donor whose own file is sound is not marked", async () => {
    await primary.call("copy.checked", { damaged: "shop/plain.ibd (page 6)" });
    // deno-lint-ignore xenon/no-prose-pattern -- a check that passes leaves only this line
    await cluster.waitFor(() => primary.log().includes("this file is sound"));
    assert.equal((await primary.status())?.suspect, null);
  });

  await t.step("a backup and a drill fail there, and its server keeps running", async () => {
    const before = await replica.serverProcess();
    for (const kind of ["repository-backup", "restore-drill"]) {
      const wish = { name: "2026-01-01T00-00-00Z", repository: overview?.id, history: 1 };
      await replica.call("jobs.submit", { kind, wish });
      const { job } = await waitForJob(replica, null);
      assert.equal(job.state, "failed");
      assert.match(job.sentence, named);
    }
    assert.deepEqual(await replica.serverProcess(), before);
  });

  await t.step("the advised rebuild repairs it, and a drill passes", async () => {
    await replica.xenonOk("mysql", "rebuildme");
    await replica.waitForStatus(({ suspect }) => suspect === null);
    const output = await primary.xenonOk("backup", "drill");
    assert.match(output, /equal checksums for/);
    assert.doesNotMatch(output, /not checked/i);
    await assertRecovered(cluster);
  });

  await t.step(
    "an applier error ends the range, and a backup follows the repair",
    () => stopAppliers(cluster),
  );
});

async function stopAppliers(cluster: Cluster): Promise<void> {
  const { primary, replicas } = await cluster.roles();
  const unlogged = ["SET sql_log_bin = 0", "INSERT INTO shop.plain VALUES (-1, '')"];
  await primary.sql(...unlogged);
  await primary.sql("UPDATE shop.plain SET body = 'x' WHERE id = -1");
  const failedAt = Date.now();
  await primary.sql("DELETE FROM shop.plain WHERE id = 1");
  await untilWarning(primary, true);
  const { overview } = await untilArchived(primary);
  assert.equal(overview?.applierErrors?.length, 1);
  assert.ok(overview.ranges.every(({ to }) => to <= failedAt));
  assert.match(await primary.xenonOk("backup", "list"), /Warning: .*applier.* [\da-f-]{36}:\d+/);
  for (const node of replicas) {
    await node.stopAgent("SIGKILL");
    await node.sql(
      "SET GLOBAL super_read_only = OFF",
      ...unlogged,
      "SET GLOBAL super_read_only = ON",
      "START REPLICA",
    );
    await node.startAgent();
    await node.waitUntilReady();
  }
  await untilBackups(primary, 2);
  await untilWarning(primary, false);
  await untilRepository(
    primary,
    ({ overview }) => overview?.ranges.some(({ to }) => to > failedAt),
  );
  assert.deepEqual((await restoreOn(primary, "--latest")).checksums, await tableChecksums(primary));
}

function untilWarning(node: ClusterNode, present: boolean) {
  return node.waitForStatus(({ troubles }) =>
    troubles.some(({ name }) => name === "archive_not_replayable") === present
  );
}
