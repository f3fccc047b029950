/** Statements of the manual about whose acknowledgements count, and how many are needed. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { type AssembledCluster, clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

function acknowledges({ mysql }: Member): boolean {
  return mysql.server?.channels.get("")?.acknowledges === true;
}

function setUuid({ mysql: { storage } }: Member, uuid: string): void {
  Object.assign(storage, { uuid });
  Deno.writeTextFileSync(`${storage.directory}/auto.cnf`, `[auto]\nserver-uuid=${uuid}\n`);
}

/** The session is reported, and its acknowledgements complete no commit while the voters receive nothing. */
async function assertOutsider({ primary, replicas, write }: AssembledCluster): Promise<void> {
  await primary.waitForStatus(({ troubles }) =>
    troubles.some(({ name }) => name === "outsider_acknowledges")
  );
  assert.equal(await primary.waitCount(), 2);
  for (const member of replicas) await member.sql("STOP REPLICA");
  const done = write();
  assert.equal(await Promise.race([done, pause(2_500).then(() => "waits")]), "waits");
  for (const member of replicas) await member.sql("START REPLICA");
  await done;
}

/** An idle member with semi-sync on, whose agent is stopped. */
async function startOutsider({ primary, startHost, retire }: AssembledCluster): Promise<Member> {
  const idle = await startHost();
  retire(idle);
  const full = await primary.waitCount();
  await primary.xenon(`cluster addidle ${idle.id} --wait`);
  await idle.waitForStatus(({ mysql }) => mysql.receiverRunning);
  await idle.stopAgent();
  await idle.sql("STOP REPLICA", "SET GLOBAL rpl_semi_sync_replica_enabled = ON", "START REPLICA");
  await waitFor(async () => await primary.waitCount() === full + 1, "the count does not rise");
  return idle;
}

async function removeOutsider({ primary }: AssembledCluster, idle: Member): Promise<void> {
  await idle.startAgent();
  await waitFor(() => !acknowledges(idle), "the agent leaves semi-sync on");
  await waitFor(async () => await primary.waitCount() === 1, "the count does not fall");
  await primary.xenon(`cluster remove ${idle.id} --wait`);
}

layoutTest("7", "commits wait for three replicas, and survive three failures", async (cluster) => {
  const { primary, members, write, writable } = cluster;
  assert.equal(await primary.waitCount(), 3);
  const lost = members.slice(0, 3);
  for (const member of lost) member.host.losePower();
  assert.equal(await (await writable(members.slice(3))).waitCount(), 3);
  await write();
  for (const member of lost) await member.startAgent();
});

clusterTest("semi-sync on an idle member raises the wait count", async (cluster) => {
  const { primary } = cluster;
  const idle = await startOutsider(cluster);
  await primary.stopAgent("SIGKILL");
  primary.spawnAgent();
  for (let polls = 0; polls < 300; polls++, await pause(10)) {
    assert.equal(await primary.waitCount(), 2);
  }
  await assertOutsider(cluster);
  await primary.waitForStatus(({ margin }) => margin.losses === 1);
  assert.doesNotMatch(primary.log(), /Reverted an external change/);
  await removeOutsider(cluster, idle);
});

clusterTest("an outsider's count stays until the voters have its commits", async (cluster) => {
  const { primary, replicas, write } = cluster;
  const idle = await startOutsider(cluster);
  for (const member of replicas) await member.sql("STOP REPLICA");
  const done = write();
  await pause(500);
  await idle.sql("STOP REPLICA");
  await pause(2_000);
  assert.equal(await primary.waitCount(), 2);
  await replicas[0]!.sql("START REPLICA");
  await done;
  await replicas[1]!.sql("START REPLICA");
  await idle.sql("START REPLICA");
  await removeOutsider(cluster, idle);
});

layoutTest("2", "an outsider that hangs delays writes only briefly", async (cluster) => {
  const idle = await startOutsider(cluster);
  const workload = await cluster.startWorkload();
  const fromAt = performance.now();
  idle.signalServer("SIGSTOP");
  await pause(10_000);
  assert.ok(workload.longestGapMs(fromAt) < 3_000, String(workload.longestGapMs(fromAt)));
  assert.equal(await cluster.primary.waitCount(), 1);
  idle.signalServer("SIGCONT");
  await removeOutsider(cluster, idle);
});

layoutTest("2+2+witness", "a lowered count includes the outsiders", async (cluster) => {
  const { primary, zone, write } = cluster;
  const idle = await startOutsider(cluster);
  for (const { host } of zone("b")) host.losePower();
  await write();
  await pause(5_000);
  assert.equal(await primary.waitCount(), 2);
  await write();
  for (const member of zone("b")) await member.startAgent();
  await waitFor(async () => await primary.waitCount() === 3, "the count does not rise");
  await idle.startAgent();
  await primary.xenon(`cluster remove ${idle.id} --wait`);
});

layoutTest("2", "the shutdown guard covers the raised count", async (cluster) => {
  const { primary, replica, write } = cluster;
  const idle = await startOutsider(cluster);
  const guards = () => primary.mysql.server?.dumps.filter(({ user }) => user === "root").length;
  await replica.sql("STOP REPLICA");
  const done = write();
  await waitFor(() => guards() === 2, "the guard has too few sessions");
  await pause(5_000);
  assert.equal(await primary.waitCount(), 2);
  await replica.sql("START REPLICA");
  await done;
  await removeOutsider(cluster, idle);
});

clusterTest("a promotion counts the outsiders of the new primary", async (cluster) => {
  const { primary, replica } = cluster;
  const idle = await startOutsider(cluster);
  const source = `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${replica.host.address}'`;
  await idle.sql("STOP REPLICA", source, "START REPLICA");
  await primary.xenon(`cluster switchover --to ${replica.id}`);
  assert.match(replica.log(), /require 2 acknowledgements[^]*write the marker/);
  await idle.startAgent();
  await waitFor(async () => await replica.waitCount() === 1, "the count does not fall");
  await primary.xenon(`cluster remove ${idle.id} --wait`);
});

clusterTest("voters that reconnect or fail never raise the wait count", async (cluster) => {
  const { primary, replica, other } = cluster;
  await cluster.startWorkload();
  let isDone = false;
  const faults = (async () => {
    await replica.sql("STOP REPLICA", "START REPLICA");
    await pause(5_000);
    replica.signalServer("SIGKILL");
    await pause(10_000);
    other.host.losePower();
    await pause(10_000);
    await other.startAgent();
    await pause(10_000);
  })().finally(() => isDone = true);
  for (; !isDone; await pause(100)) assert.equal(await primary.waitCount(), 1);
  await faults;
});

clusterTest(
  "a clone raises the wait count, until it gets its own identity",
  async (cluster) => {
    const { primary, replica, startHost } = cluster;
    const clone = await startHost();
    const { storage } = clone.mysql;
    const original = replica.mysql.storage;
    const ownUuid = storage.uuid;
    const stateFile = `${clone.stateDirectory}/state.json`;
    clone.host.losePower();
    Deno.copyFileSync(`${replica.stateDirectory}/state.json`, stateFile);
    setUuid(clone, original.uuid);
    for (const one of original.binaryLog) {
      storage.accounts.apply(one.sql);
      storage.append(one);
    }
    for (const plugin of original.plugins) storage.plugins.add(plugin);
    storage.channels.set("", { options: { ...original.channels.get("")!.options }, relayLog: [] });
    clone.mysql.start();
    await clone.startAgent();
    // MySQL would end the original's session, because both have the same server_uuid.
    await replica.sql("STOP REPLICA");
    await clone.sql("SET GLOBAL rpl_semi_sync_replica_enabled = ON", "START REPLICA");
    await assertOutsider(cluster);
    assert.equal((await primary.status())?.members.length, 3);

    // The steps of docs/snapshots.md. The fake host already has its own address and server_id.
    clone.host.losePower();
    Deno.removeSync(stateFile);
    setUuid(clone, ownUuid);
    clone.mysql.start();
    await waitFor(() => clone.sql("RESET REPLICA ALL").catch(() => null), "MySQL does not start");
    await clone.startAgent();
    await primary.xenon(`cluster add ${clone.id} --wait`);
  },
);
