/** A server with priority 0 never becomes writable, even if only it has the last writes. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { reconfigure } from "../remedies/steps.ts";
import { reportOf } from "../support/reports.ts";

const quick = { deadlineMs: 20_000 } as const;
const writes = 40;

/** Gives the third node priority 0 from its first start. */
export function withPriorityZero(config: string): string {
  return config.includes("node3.log") ? config.replace("[raft]", "[raft]\npriority = 0") : config;
}

/** Needs a new cluster with that configuration, and restores the default priority. */
export async function priorityZero(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  const closed = cluster.nodes[2];
  const leader = await cluster.primary();
  const other = cluster.nodes.find((node) => node !== leader && node !== closed);
  assert.ok(leader !== null && other !== undefined && closed !== undefined);
  assert.notEqual(leader, closed);

  await test.step("an operator cannot make it the leader", async () => {
    for (const words of [["cluster", "switchover", "--to", closed.id], ["raft", "trytoleader"]]) {
      const result = await closed.xenon(words);
      assert.ok(!succeeded(result), describeResult(result));
      assert.match(describeResult(result), /\[raft\] priority = 0 keeps the node read-only/);
    }
    assert.equal(await cluster.primary(), leader);
  });

  await test.step("when only it has the last writes and the primary's host dies, the other node is promoted", async () => {
    // A frozen agent does not report the stopped receiver.
    other.signalAgent("SIGSTOP");
    await other.sql("STOP REPLICA IO_THREAD");
    for (let number = 1; number <= writes; number++) {
      await leader.sql(`INSERT INTO ${tableName} (number) VALUES (${number})`);
    }
    assert.equal(await rowsOf(other), 0);
    const opened = watchOpened(closed);
    leader.signalAgent("SIGKILL");
    await leader.signalServer("SIGKILL");
    other.signalAgent("SIGCONT");
    await other.xenon(["mysql", "release"]);
    const next = await cluster.waitForPrimary();
    assert.equal(next, other, await cluster.describe());
    assertSafe(await rowsOf(other) === writes, "acknowledged writes are lost");
    assert.equal(await opened.end(), false, "the node with priority 0 was writable");
  });

  await test.step("the writes are kept, and the switchover is reported", async () => {
    await leader.agentGone();
    await leader.startAgent();
    await cluster.waitHealthy();
    const { changes } = await reportOf(other, "history");
    assert.partialDeepStrictEqual(changes, [{
      before: closed.id,
      leader: other.id,
      cause: { name: "handed_over" },
    }]);
    assertSafe(await rowsOf(leader) === writes, "acknowledged writes are lost");
  });
  await reconfigure(closed, (config) => config.replace("\npriority = 0", ""));
}

/** Continuously checks whether clients could write to the node. */
function watchOpened(node: ClusterNode): { readonly end: () => Promise<boolean> } {
  let ended = false;
  let opened = false;
  const watching = (async () => {
    await using root = await node.root();
    while (!ended) {
      const [row] = await root.query("SELECT @@GLOBAL.read_only AS closed", quick);
      if (Number(row?.["closed"]) !== 1) opened = true;
    }
  })();
  return {
    async end() {
      ended = true;
      await watching;
      return opened;
    },
  };
}

async function rowsOf(node: ClusterNode): Promise<number> {
  await using root = await node.root();
  const [row] = await root.query(`SELECT COUNT(*) AS count FROM ${tableName}`, quick);
  return Number(row?.["count"]);
}
