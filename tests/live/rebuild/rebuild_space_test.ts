/** Small disks: binary logs that are kept for an absent member, and a rebuild without room for two copies. */
import assert from "node:assert/strict";
import { statfsSync } from "node:fs";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { must, unmount } from "../../lab/hosts/cleanup.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyNotRealRoot } from "../../programs.ts";
import { assertRecovered, leftovers } from "./rebuild_jobs.ts";

Deno.test(
  skippable("a member is given up and rebuilt on small disks", whyNotRealRoot()),
  async (t) => {
    const edit = (config: string) =>
      config.replace("purge-binlog-disabled = true", "purge-binlog-interval = 1000");
    await using cluster = await startCluster({ edit, prepare: moveToOwnDisk });
    for (const { sandbox } of cluster.nodes) {
      cluster.resources.defer(() => unmount(sandbox.dataDirectory));
    }
    const { primary, replica, other: absent } = await cluster.roles();
    await cluster.startWorkload({ everyMs: 200 }).waitForWrites();
    await absent.sql("SET PERSIST max_connect_errors = 777");
    const logs = async (node: ClusterNode) => (await node.sql("SHOW BINARY LOGS")).length;
    const warns = (pattern: RegExp) =>
      primary.waitForStatus(({ troubles }) =>
        pattern.test(troubles.find(({ name }) => name === "binlog_space")?.sentence ?? "")
      );

    await t.step(
      "the status has the time left, and the logs are purged before the disk fills",
      async () => {
        await absent.kill();
        await primary.sql("CREATE TABLE xenon_demo.blobs (id INT PRIMARY KEY, body LONGBLOB)");
        for (const id of [1, 2, 3, 4]) {
          await primary.sql(
            `INSERT INTO xenon_demo.blobs VALUES (${id}, REPEAT('x', 1e6))`,
            "FLUSH BINARY LOGS",
          );
        }
        await warns(new RegExp(`${absent.id} .*about \\d+`));
        assert.ok(await logs(primary) > 4);
        await primary.xenonOk("raft", "disablepurgebinlog");
        await leaveFree(primary, (used) => 0.07 * used);
        await warns(/xenon raft enablepurgebinlog/);
        assert.ok(await logs(primary) > 4);
        await primary.xenonOk("raft", "enablepurgebinlog");
        await warns(/no longer kept/);
        await cluster.waitFor(async () => await logs(primary) === 2);
        await leaveFree(primary, () => 2 ** 30);
        await absent.startAgent();
        await absent.waitForStatus(({ sentence }) => sentence.includes("rebuildme"));
        await warns(/can be kept/);
      },
    );

    await t.step("the refusal names --discard-old, which rebuilds the member", async () => {
      await leaveFree(absent, () => 530 * 2 ** 20);
      const refused = await absent.xenon(["mysql", "rebuildme"]);
      const [, advice = ""] = /"xenon (mysql rebuildme --discard-old)"/.exec(refused.stderrTail) ??
        [];
      assert.notEqual(advice, "", refused.stderrTail);
      const output = await absent.xenonOk(...advice.split(" "));
      // deno-lint-ignore xenon/no-prose-pattern -- only the output shows the order of these steps
      assert.ok(output.includes(`Deleted the old data\nCopying data from ${replica.id}`), output);
      assert.deepEqual(leftovers(absent), []);
      assert.deepEqual(await absent.sql("SELECT @@max_connect_errors AS kept"), [{ kept: "777" }]);
    });
    await warns(/^$/);
    await assertRecovered(cluster);
    assert.equal(await cluster.primary(), primary);
  },
);

async function moveToOwnDisk(node: ClusterNode): Promise<void> {
  const { dataDirectory, server } = node.sandbox;
  await server.shutdown({ termMs: 60_000 });
  Deno.renameSync(dataDirectory, `${dataDirectory}.first`);
  Deno.mkdirSync(dataDirectory);
  await must(["mount", "-t", "tmpfs", "-o", "size=1g,mode=0700", "xenon", dataDirectory]);
  await must(["cp", "-a", `${dataDirectory}.first/.`, dataDirectory]);
}

async function leaveFree(
  { sandbox: { dataDirectory } }: ClusterNode,
  bytes: (used: number) => number,
): Promise<void> {
  const { blocks, bfree, bsize } = statfsSync(dataDirectory);
  const used = (blocks - bfree) * bsize;
  await must(["mount", "-o", `remount,size=${Math.round(used + bytes(used))}`, dataDirectory]);
}
