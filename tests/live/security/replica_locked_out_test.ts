/**
 * MySQL blocks all logins while an account change waits for its acknowledgement. Replicas that must
 * reconnect at that moment deadlock with it, and only a fence of the primary resolves that.
 */
import assert from "node:assert/strict";
import { type Lab, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import { assertSameData } from "../support/safety.ts";

const patienceMs = 60_000;
const limits = { deadlineMs: patienceMs } as const;
const count = "SELECT COUNT(*) AS n FROM mysql.user WHERE User = 'late'";

Deno.test("replicas that disconnect during a CREATE USER cause a failover", async () => {
  await using lab = await openAgents(patienceMs);
  const former = await lab.leader();
  assert.ok(former !== null);
  const acknowledged = await createUserWithoutReplicas(lab, former);
  const leader = acknowledged ? await lab.leader() : await lab.waitForLeader(patienceMs, [former]);
  assert.ok(leader !== null, await statusLines(lab));
  await using open = await leader.root(patienceMs);
  const [row] = await open.query(count, limits);
  assert.equal(Number(row?.["n"]), acknowledged ? 1 : 0);
  await open.query("CREATE USER late_again IDENTIFIED BY 'Wait for 2'", limits);
});

Deno.test("the deadlock also ends if no replica can become the primary", async () => {
  await using lab = await openAgents(patienceMs, { timing: "patient" });
  const primary = await lab.leader();
  assert.ok(primary !== null);
  for (const node of lab.nodes.filter((node) => node !== primary)) {
    const config = Deno.readTextFileSync(node.configPath);
    Deno.writeTextFileSync(node.configPath, config.replace("[raft]", "[raft]\npriority = 0"));
    node.signalAgent("SIGTERM");
    await node.agentGone();
    await node.startAgent();
    const follows = await poll(patienceMs, async () => {
      const status = await node.status();
      return status?.leader === primary.id && status.mysql.receiverRunning || null;
    });
    assert.ok(follows, await statusLines(lab));
  }
  const term = (await primary.status())?.term ?? Infinity;
  await createUserWithoutReplicas(lab, primary);
  const elected = await poll(patienceMs, async () => {
    return ((await primary.status())?.term ?? 0) > term && await primary.open() || null;
  });
  assert.ok(elected, await statusLines(lab));
  await using open = await primary.root(patienceMs);
  await open.query("CREATE USER late_again IDENTIFIED BY 'Wait for 2'", limits);
  await assertSameData(lab.nodes);
});

/** The replicas reconnect while the statement waits. True if it is acknowledged. */
async function createUserWithoutReplicas(lab: Lab, primary: LabNode): Promise<boolean> {
  await using root = await primary.root(patienceMs);
  const replicas = lab.nodes.filter((node) => node !== primary);
  for (const node of replicas) {
    await using replica = await node.root(patienceMs);
    await replica.query("STOP REPLICA IO_THREAD", limits);
  }
  await using watcher = await primary.root(patienceMs);
  const created = root.query("CREATE USER late IDENTIFIED BY 'Wait for 1'", limits)
    .then(() => true, () => false);
  const waits = await poll(patienceMs, async () => {
    const [row] = await watcher.query("SELECT @@GLOBAL.gtid_owned AS owned", limits);
    return row?.["owned"] ? true : null;
  });
  assert.ok(waits);
  await Promise.all(replicas.map((node) => lab.xenon(node, ["mysql", "release"])));
  return await created;
}
