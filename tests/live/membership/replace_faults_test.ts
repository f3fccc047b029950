/** Sequences of `tests/sim/join_test.ts` on real servers: the first advice restores full redundancy. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { why } from "../remedies/steps.ts";
import { Hosts, join, patient } from "./replaced_hosts.ts";

/** The first command of `xenon why`, once the member has learned that it has lost its state file. */
async function firstCommand({ cluster }: Hosts, member: ClusterNode): Promise<readonly string[]> {
  await member.waitForStatus(({ leader }) => leader !== "" && leader !== member.id);
  const fix: string = await cluster.waitFor(async () => {
    const advice: { node: string; fix?: string }[] = (await why(member)).advice;
    const first = advice.find(({ fix }) => fix);
    return first?.node === member.id ? first.fix : null;
  }, "no command is advised");
  assert.match(fix, /^xenon join --replace /);
  return fix.split(" ").slice(2);
}

/** Kills the command once `removed` has left the member list. */
async function interrupt(
  { witness }: Hosts,
  node: ClusterNode,
  { removed, options }: { readonly removed: string; readonly options: readonly string[] },
): Promise<void> {
  const interruption = new AbortController();
  const running = node.xenon(["join", ...options, "--yes"], { signal: interruption.signal });
  const isRemoved = witness.waitForStatus(({ members }) => !members.includes(removed));
  await Promise.race([isRemoved, running.then(({ stderrTail }) => assert.fail(stderrTail))]);
  interruption.abort();
  await running.catch(() => {});
}

Deno.test("a replica returns without its state file, and with data older than the logs", async () => {
  await using hosts = await Hosts.start(2, 1);
  const { cluster } = hosts;
  const primary = await cluster.waitForPrimary();
  const [replica] = await hosts.replicas() as [ClusterNode];
  const { dataDirectory } = replica.sandbox;
  await replica.kill();
  cpSync(dataDirectory, `${dataDirectory}.old`, { recursive: true });
  await cluster.startAgents([replica]);
  await primary.xenonOk("status", "--wait");
  const workload = cluster.startWorkload({ ...patient, endpoint: primary.mysql });
  await workload.waitForWrites();
  await primary.sql("FLUSH LOCAL BINARY LOGS");
  await workload.waitForWrites();
  await primary.sql("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 MINUTE");
  await replica.erase();
  cpSync(`${dataDirectory}.old`, dataDirectory, { recursive: true });
  await cluster.startAgents([replica]);
  await primary.waitForStatus(({ mysqld }) => mysqld.commitsBlocked);

  const options = ["--replace", replica.id];
  const plan = await replica.xenonOk("join", ...options, "--dry-run");
  assert.match(plan, /suspend.*\n.*remove.*\n.*copy.*\n.*add/);
  const { members, readOnly } = await primary.waitForStatus(() => true);
  assert.deepEqual([members.length, readOnly], [3, null]);
  assert.deepEqual(await firstCommand(hosts, replica), options);
  await interrupt(hosts, replica, { removed: replica.id, options });
  await join(replica, ...options);
  await workload.waitForWrites();
  await workload.stop();
  await hosts.assertRedundant();
});

Deno.test("the primary's state file is deleted under writes", async () => {
  await using hosts = await Hosts.start(2, 1);
  const { cluster } = hosts;
  const primary = await cluster.waitForPrimary();
  const workload = cluster.startWorkload({ ...patient, everyMs: 5 });
  await workload.waitForWrites();
  await primary.stopAgent("SIGKILL");
  Deno.removeSync(primary.statePath);
  await primary.startAgent();
  // It cannot rewind without its state, so it is invalid if a commit did not reach the replica.
  await primary.waitForStatus(({ role, mysql, leader }) =>
    role === "INVALID" || mysql.receiverRunning && leader !== ""
  );
  await primary.waitForStatus(({ errant, troubles }) => errant === "" || troubles.length > 0);
  assert.doesNotMatch(primary.log(), /rebuildme --force/);
  const options = await firstCommand(hosts, primary);
  await join(primary, ...options);
  // The command runs twice, and must not copy the data again.
  assert.match(await primary.xenonOk("join", ...options), /nothing was changed/);
  await workload.waitForWrites();
  await workload.stop();
  await hosts.assertRedundant();
});

Deno.test("with a minimum of 0, the new host dies and the old one returns", async () => {
  await using hosts = await Hosts.start(2, 0);
  const { cluster, witness } = hosts;
  const primary = await cluster.waitForPrimary();
  const [replica] = await hosts.replicas() as [ClusterNode];
  await hosts.underWrites(async () => {
    await replica.kill();
    await witness.waitForStatus(({ reduced }) => reduced);
    const first = await hosts.invite(replica);
    await interrupt(hosts, first, { removed: replica.id, options: ["--replace", replica.id] });
    await first.kill();
    await replica.startAgent();
    assert.match(JSON.stringify((await why(primary)).advice), /invite another host/);
    const second = await hosts.invite(replica);
    await join(second);
    hosts.swap(replica, second);
    // The first host may have become a learner before it died.
    const advice: { name: string; fix?: string }[] = (await why(primary)).advice;
    const { fix } = advice.find(({ name }) => name === "host_replacement") ?? {};
    if (fix) await primary.xenonOk(...fix.split(" ").slice(1), "--wait");
    await cluster.waitForPrimary();
  });
});
