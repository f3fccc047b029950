/** Two voters obey `min-acknowledgements`, and no command stops the last replica unasked. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { type AssembledCluster, clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

const minimum = (value: number) => `config set raft.min-acknowledgements ${value} --yes`;

/** Starts a write, which must still wait ten seconds later. */
async function waitingWrite({ write }: AssembledCluster): Promise<{ done: Promise<void> }> {
  const done = write();
  assert.equal(await Promise.race([done, pause(10_000).then(() => "waits")]), "waits");
  return { done };
}

async function forceFailover(target: Member): Promise<void> {
  const { cluster } = await target.waitForStatus(({ leader }) => leader === "");
  await target.xenon(`cluster failover --to ${target.id} --allow-data-loss --cluster ${cluster}`);
}

layoutTest("2", "commits wait for the replica under each primary", async (cluster) => {
  const { primary, replica, healthy } = cluster;
  await cluster.startWorkload();
  assert.equal(await primary.waitCount(), 1);
  await primary.xenon("cluster switchover");
  assert.equal(await replica.waitCount(), 1);
  await healthy();
  await replica.stopAgent();
  await cluster.write();
  await replica.startAgent();
  (await healthy()).signalServer("SIGKILL");
  await pause(1_000);
  assert.equal(await (await healthy()).waitCount(), 1);
});

layoutTest("2", "the advice ends the wait for a lost replica", async (cluster) => {
  const { primary, replica } = cluster;
  replica.host.losePower();
  const { done } = await waitingWrite(cluster);
  await primary.refusal("status --wait --timeout 1");
  const [command = ""] = /config set raft.min-\S+ 0/.exec((await primary.run("why")).stdout) ?? [];
  await primary.xenon(`${command} --yes`);
  await done;

  // The count does not rise before the replica can acknowledge.
  await primary.xenon(minimum(1));
  await pause(5_000);
  await cluster.write();
  await replica.startAgent();
  await primary.xenon("status --wait");
  assert.equal(await primary.waitCount(), 1);
});

layoutTest("2", "a lost replica is removed, and the next one is waited for", async (cluster) => {
  const { primary, replica, startHost, retire } = cluster;
  replica.host.losePower();
  retire(replica);
  const { done } = await waitingWrite(cluster);
  assert.ok((await primary.run("why")).stdout.includes("xenon cluster remove "));
  assert.match(await primary.xenon(`cluster remove ${replica.id} --wait`), /wait for no replica/);
  await done;

  const workload = await cluster.startWorkload();
  const fromAt = performance.now();
  await primary.xenon(`cluster add ${(await startHost()).id} --wait`);
  assert.equal(await primary.waitCount(), 1);
  await workload.writes();
  assert.ok(workload.longestGapMs(fromAt) < 2_000);
});

layoutTest("2", "a forced failover to the replica loses no write", async (cluster) => {
  const { primary, replica, retire, partition } = cluster;
  await cluster.startWorkload();
  partition([primary]);
  await pause(2_000);
  primary.host.losePower();
  retire(primary);
  await forceFailover(replica);
  await replica.xenon(`cluster add ${(await cluster.startHost()).id} --wait`);
  assert.equal(await replica.waitCount(), 1);
});

layoutTest("2", "a minimum of 0 is asynchronous, and allows maintenance", async (cluster) => {
  const { primary, replica } = cluster;
  assert.equal(await primary.waitCount(), 0);
  await replica.xenon("mysql stop");
  await cluster.write();
  await replica.xenon("mysql start");
  await primary.xenon("status --wait");
  assert.equal(await primary.waitCount(), 0);
}, () => ({ "raft.min-acknowledgements": 0 }));

layoutTest("2", "a held replica begins to acknowledge when the minimum rises", async (cluster) => {
  const { primary, replica } = cluster;
  await replica.xenon("mysql hold --for 1h --reason test");
  await primary.xenon(`${minimum(1)} --cluster`);
  await waitFor(async () => await primary.waitCount() === 1, "commits do not wait");
  await cluster.write();
  await replica.xenon("mysql release");
}, () => ({ "raft.min-acknowledgements": 0 }));

clusterTest("the removal of a dead third voter never turns semi-sync off", async (cluster) => {
  const { primary, other, retire } = cluster;
  await cluster.startWorkload();
  other.host.losePower();
  retire(other);
  let isDone = false;
  const removal = primary.xenon(`cluster remove ${other.id} --wait`).finally(() => isDone = true);
  for (; !isDone; await pause(10)) assert.equal(await primary.waitCount(), 1);
  assert.match(await removal, /writes stop while either is down/);
  await primary.xenon("status --wait");
  assert.equal(await primary.waitCount(), 1);
});

layoutTest("5", "two survivors of a forced failover use semi-sync at once", async (cluster) => {
  const { members, retire } = cluster;
  const target = members[3]!;
  for (const member of members.slice(0, 3)) {
    member.host.losePower();
    retire(member);
  }
  const forced = forceFailover(target);
  await cluster.writable();
  assert.equal(await target.waitCount(), 1);
  await forced;
});

for (const layout of ["2", "2+witness", "3"] as const) {
  layoutTest(layout, "no command stops writes without --force", async (cluster) => {
    const { primary, replica, servers: [, , spare] } = cluster;
    await spare?.xenon("mysql stop");
    for (const command of ["mysql stop", "raft disable", "mysql restart"]) {
      for (const member of [replica, primary]) {
        assert.match(await member.refusal(command), /too few replicas remain[^]*--force/);
      }
    }
    assert.match(await replica.refusal("mysql kill"), /too few replicas remain[^]*--force/);
    await cluster.write();
    assert.equal((await primary.status())?.leader, primary.id);

    await replica.xenon("raft disable --force");
    await replica.xenon("raft enable");
    await replica.xenon("mysql stop --force");
    await primary.refusal("status --wait --timeout 1");
    for (const member of [replica, spare]) await member?.xenon("mysql start");
  });
}

clusterTest("two replicas cannot be stopped at the same time", async ({ replicas, write }) => {
  const results = await Promise.all(replicas.map((member) => member.run("mysql stop")));
  assert.ok(results.some(({ code }) => code !== 0));
  await write();
  for (const member of replicas) await member.xenon("mysql start");
});
