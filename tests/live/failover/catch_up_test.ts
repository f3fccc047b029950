/** The replica of two servers and a witness returns, and receives more slowly than the primary writes alone. */
import assert from "node:assert/strict";
import { assertSameData } from "../../../sandbox/safety.ts";
import { count, parse, union } from "../../../mysql/gtid.ts";
import { throttleMicros } from "../../../mysql/plans/plan_throttle.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts, whyNoBreaking } from "../support/hosts.ts";

const catchUpMs = 300_000;

await testWithHosts(
  "redundancy returns under writes that a replica cannot follow",
  async (test) => {
    await using cluster = await startCluster({
      ...{ hosts: "namespace", size: 2, spareHosts: 1, ownDisks: true },
      edit: (config) => config.replace("[raft]\n", "$&min-acknowledgements = 0\n"),
    });
    const witness = await cluster.startNode({ witness: true });
    const primary = await cluster.waitForPrimary();
    const replica = cluster.nodes.find((node) => node !== primary)!;
    await primary.xenonOk("cluster", "add", witness.id, "--wait");
    await replica.sql("SET PERSIST sync_relay_log = 1");
    const workload = cluster.startWorkload({ writers: 24, everyMs: 1, timeoutMs: 30_000 });
    const delay = async () =>
      Number((await primary.sql("SELECT @@binlog_group_commit_sync_delay AS micros"))[0]?.micros);

    const isRedundant = async () => (await primary.status())?.margin.losses === 1;
    const received = async (node: NamespaceNode) => {
      const { mysql } = await node.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
      return Number(count(union(parse(mysql.executed), parse(mysql.received))));
    };

    await replica.xenonOk("mysql", "stop");
    await workload.waitForWrites();
    await replica.xenonOk("mysql", "start");
    await replica.waitForStatus(({ mysql }) => mysql.receiverRunning);

    // On a slow disk, even the longest delay of the throttle is not enough.
    await test.step("the replica gains, or is reported after the throttle's last step", async () => {
      let largest = 0;
      let longestDelay = 0;
      await cluster.waitFor(
        async () => {
          const backlog = await received(primary) - await received(replica);
          largest = Math.max(largest, backlog);
          longestDelay = Math.max(longestDelay, await delay());
          const warnings = (await primary.status())?.troubles ?? [];
          const isReported = warnings.some(({ name }) => name === "replica_falling_behind");
          return backlog < 0.9 * largest || isReported && longestDelay === throttleMicros ||
            await isRedundant();
        },
        "the backlog keeps growing, and no warning says so",
        catchUpMs,
      );
    });

    await test.step("it catches up with the advised setting, and the throttle ends", async () => {
      await replica.sql("SET GLOBAL sync_relay_log = 10000");
      await cluster.waitFor(isRedundant, "redundancy has not returned", catchUpMs);
      await cluster.waitFor(async () => await delay() === 0, "commits are still delayed");
      assert.deepEqual(workload.errors, []);
    });
    await cluster.assertNothingLost();
    await assertSameData(cluster.nodes);
  },
  await whyNoBreaking(),
);
