/** The primary throttles commits for a lagging candidate, and always removes the throttle. */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { Ledger } from "../../../lab/ledger.ts";
import { FixedLocator } from "../../../lab/locator.ts";
import { tableName, Workload } from "../../../lab/workload.ts";
import { throttleMicros } from "../../../mysql/plans/plan_throttle.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { testWithHosts } from "../support/hosts.ts";
import { HostsLab } from "../support/hosts_lab.ts";
import type { HostNode } from "../support/hosts_lab_node.ts";
import { mysqlPort } from "../support/hosts_member.ts";

const deadlineMs = 60_000;
const backlog = 50;

await testWithHosts("the commit throttle of a switchover is removed", async (test) => {
  await using lab = await HostsLab.open(3, { ownDisks: false });
  const ledger = new Ledger();

  await test.step("when the switchover is abandoned", async () => {
    await using braked = await handOverBehind(lab, ledger);
    assert.ok(!succeeded(await braked.result));
    await delayBecomes(braked.leader, 0);
    assert.equal(await lab.leader(deadlineMs), braked.leader);
  });

  await test.step("when the candidate has caught up and is promoted", async () => {
    await using braked = await handOverBehind(lab, ledger);
    await braked.release();
    const result = await braked.result;
    assert.ok(succeeded(result), describeResult(result));
    await delayBecomes(braked.leader, 0);
  });

  await test.step("before the agent shuts down", async () => {
    await using braked = await handOverBehind(lab, ledger);
    const { leader } = braked;
    leader.signalAgent("SIGTERM");
    await braked.release();
    assert.ok(await leader.agentGone());
    await braked.result;
    await delayBecomes(leader, 0);
    await leader.startAgent();
  });

  await test.step("by the next agent, when this one was killed", async () => {
    await using braked = await handOverBehind(lab, ledger);
    const { leader } = braked;
    leader.signalAgent("SIGKILL");
    assert.ok(await leader.agentGone());
    await braked.release();
    await braked.result;
    await delayBecomes(leader, throttleMicros);
    await leader.startAgent();
    assert.ok(await lab.whole(deadlineMs), await lab.sentences());
    await delayBecomes(leader, 0);
  });
});

/** Starts a switchover to a replica whose applier waits for a lock, and waits for the throttle. */
async function handOverBehind(lab: HostsLab, ledger: Ledger) {
  assert.ok(await lab.whole(deadlineMs), await lab.sentences());
  const leader = await lab.leader(deadlineMs);
  const successor = lab.nodes.find((node) => node !== leader) as HostNode;
  const lock = await successor.root(deadlineMs);
  await lock.query(`LOCK TABLES ${tableName} READ`, { deadlineMs });
  await write(lab, ledger);
  const result = successor.xenon(["raft", "trytoleader"], deadlineMs);
  await delayBecomes(leader, throttleMicros);
  const release = () => lock.close();
  return { leader, result, release, [Symbol.asyncDispose]: release };
}

async function write({ address, account }: HostsLab, ledger: Ledger): Promise<void> {
  const enough = ledger.acknowledged.length + backlog;
  await using locator = new FixedLocator(`${address}:${mysqlPort}`);
  await using workload = new Workload({ locator, ledger, account, writers: 1 });
  workload.start();
  await until("a backlog", () => ledger.acknowledged.length >= enough);
}

async function delayBecomes(node: HostNode, micros: number): Promise<void> {
  await using root = await node.root(deadlineMs);
  await until(`a delay of ${micros}`, async () => {
    const sql = "SELECT @@binlog_group_commit_sync_delay AS delay";
    const [row] = await root.query(sql, { deadlineMs });
    return Number(row?.delay) === micros;
  });
}

async function until(what: string, seen: () => boolean | Promise<boolean>): Promise<void> {
  assert.ok(
    await poll(deadlineMs, async () => await seen() || null),
    `Timed out waiting for ${what}`,
  );
}
