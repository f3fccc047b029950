/**
 * Changes the replication password as described in docs/security.md, on real servers and agents.
 */
import assert from "node:assert/strict";
import type { Lab } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";

const patienceMs = 60_000;

Deno.test("a new replication password survives every leader change", async (test) => {
  await using lab = await openAgents(patienceMs);
  const former = await lab.leader();
  assert.ok(former !== null);
  const others = lab.nodes.filter((node) => node !== former);

  await test.step("the agents are restarted one after the other, the leader's last", async () => {
    await Deno.writeTextFile(`${lab.directory}/replication.password`, "an entirely new one\n");
    for (const node of others) {
      await restartAgent(node);
      await whole(lab);
    }
    former.signalAgent("SIGTERM");
    await former.agentGone();
    assert.ok(await lab.waitForLeader(patienceMs, [former]), await statusLines(lab));
    await former.startAgent();
    await whole(lab);
  });

  await test.step("a switchover to each node works", async () => {
    for (const node of [...others, former]) {
      if (await lab.leader() === node) continue;
      const result = await lab.xenon(node, ["raft", "trytoleader"]);
      assert.ok(succeeded(result), describeResult(result));
      await whole(lab);
      assert.equal(await lab.leader(), node);
    }
  });
});

async function restartAgent(node: LabNode): Promise<void> {
  node.signalAgent("SIGTERM");
  await node.agentGone();
  await node.startAgent();
}

async function whole(lab: Lab): Promise<void> {
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
}
