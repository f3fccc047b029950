/** The primary's host is lost, and only a member that cannot be promoted has the last writes. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { priorityZero, withPriorityZero } from "./priority_steps.ts";
import { failedApplier, serverCannotStart } from "./takeover_steps.ts";

/** Relay logs then rotate inside transactions too. */
const serverLines = ["max_relay_log_size=1M"];

Deno.test("the last writes are taken from a replica that never becomes writable", async (test) => {
  await using cluster = await startCluster({ serverLines, edit: withPriorityZero });
  if (!await test.step("it has priority 0", (test) => priorityZero(test, cluster))) return;
  if (!await test.step("its MySQL cannot start", () => serverCannotStart(cluster))) return;
  await readmitFormerPrimary(cluster);
  await test.step("its applier has failed", (test) => failedApplier(test, cluster));
});

/** Restores three healthy members without the schema, which each case creates. */
async function readmitFormerPrimary(cluster: Cluster): Promise<void> {
  const primary = await cluster.waitForPrimary();
  const former = cluster.nodes.find((node) => !node.agentAlive) ?? assert.fail("All agents run");
  await former.startAgent();
  await former.waitForStatus(({ reasons: [first] }) =>
    first?.name === "left_out" && first.transactions !== null
  );
  await former.xenonOk("mysql", "rebuildme", `--from=${primary.id}`, "--force");
  await primary.xenonOk("cluster", "add", former.id, "--wait");
  await primary.sql("DROP DATABASE shop");
  // Only this node has logged a fetch so far, so the next case must start with it as the primary.
  assert.equal(await cluster.waitHealthy(), primary);
}
