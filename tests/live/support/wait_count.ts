/** The semi-sync wait count of a server, and commits that must wait for it. */
import { pause } from "../../../lib/real_clock.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";

/** 0 while semi-sync is off. */
export async function waitCountOf(node: ClusterNode): Promise<number> {
  const rows = await node.sql("SHOW GLOBAL VARIABLES LIKE 'rpl_semi_sync_%'");
  const valueOf = (name: RegExp) => rows.find((row) => name.test(String(row.Variable_name)))?.Value;
  return valueOf(/(source|master)_enabled$/) === "ON" ? Number(valueOf(/_count$/)) : 0;
}

export async function untilWaitCount(node: ClusterNode, count: number): Promise<void> {
  await waitFor(async () => await waitCountOf(node) === count, () => node.logTail());
}

/** Sends a statement. `assertWaits` fails if it completes within the next three seconds. */
export async function startCommit(node: ClusterNode, sql: string) {
  const session = await node.root();
  const done = session.query(sql, { deadlineMs: 120_000 }).finally(() => session.destroy());
  const isDone = done.then(() => true, () => true);
  return {
    done,
    async assertWaits() {
      const wasConfirmed = await Promise.race([isDone, pause(3_000)]);
      assertSafe(wasConfirmed !== true, "a commit completed that no other voter has");
    },
  };
}
