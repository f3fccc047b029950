/** A server with priority 0 never becomes writable, even if only it has the last writes. */
import assert from "node:assert/strict";
import type { LabNode } from "../../../lab/lab_node.ts";
import { tableName } from "../../../lab/workload.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import { assertSafe } from "../support/safety.ts";

/** A busy machine is slow. */
const patienceMs = 60_000;
const quick = { deadlineMs: 20_000 } as const;
const writes = 40;

Deno.test("a node with priority 0 passes on the last writes, and never becomes writable", async (test) => {
  const edit = (config: string) =>
    config.includes("node3.log") ? config.replace("[raft]", "[raft]\npriority = 0") : config;
  await using lab = await openAgents(patienceMs, { edit });
  const closed = lab.nodes[2];
  const leader = await lab.leader();
  const other = lab.nodes.find((node) => node !== leader && node !== closed);
  assert.ok(leader !== null && other !== undefined && closed !== undefined);
  assert.notEqual(leader, closed);

  await test.step("an operator cannot make it the leader", async () => {
    for (const words of [["cluster", "switchover", "--to", closed.id], ["raft", "trytoleader"]]) {
      const result = await lab.xenon(closed, words);
      assert.ok(!succeeded(result), describeResult(result));
      assert.match(describeResult(result), /\[raft\] priority = 0 keeps the node read-only/);
    }
    assert.equal(await lab.leader(), leader);
  });

  await test.step("when only it has the last writes and the primary's host dies, the other node is promoted", async () => {
    // A frozen agent does not report the stopped receiver.
    other.signalAgent("SIGSTOP");
    await run(other, "STOP REPLICA IO_THREAD");
    for (let number = 1; number <= writes; number++) {
      await run(leader, `INSERT INTO ${tableName} (number) VALUES (${number})`);
    }
    assert.equal(await rowsOf(other), 0);
    const opened = watchOpened(closed);
    leader.signalAgent("SIGKILL");
    await leader.signalServer("SIGKILL");
    other.signalAgent("SIGCONT");
    await lab.xenon(other, ["mysql", "release"]);
    const next = await lab.waitForLeader(patienceMs);
    assert.equal(next, other, await statusLines(lab));
    assertSafe(await rowsOf(other) === writes, "acknowledged writes are lost");
    assert.equal(await opened.end(), false, "the node with priority 0 was writable");
  });

  await test.step("the writes are kept, and the switchover is reported", async () => {
    await leader.agentGone();
    await leader.startAgent();
    assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
    const { stdoutTail } = await lab.xenon(other, ["history"]);
    assert.match(stdoutTail, new RegExp(`${closed.id} switched over to ${other.id}`));
    assertSafe(await rowsOf(leader) === writes, "acknowledged writes are lost");
  });
});

/** Continuously checks whether clients could write to the node. */
function watchOpened(node: LabNode): { readonly end: () => Promise<boolean> } {
  let [ended, opened] = [false, false];
  const watching = (async () => {
    await using root = await node.root(patienceMs);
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

async function run(node: LabNode, sql: string): Promise<void> {
  await using root = await node.root(patienceMs);
  await root.query(sql, quick);
}

async function rowsOf(node: LabNode): Promise<number> {
  await using root = await node.root(patienceMs);
  const [row] = await root.query(`SELECT COUNT(*) AS count FROM ${tableName}`, quick);
  return Number(row?.["count"]);
}
