/** Statements of the manual about whose acknowledgements count, and how many are needed. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

function acknowledges({ mysql }: Member): boolean {
  return mysql.server?.channels.get("")?.acknowledges === true;
}

function setUuid({ mysql: { storage } }: Member, uuid: string): void {
  Object.assign(storage, { uuid });
  Deno.writeTextFileSync(`${storage.directory}/auto.cnf`, `[auto]\nserver-uuid=${uuid}\n`);
}

async function outsiders(primary: Member) {
  await pause(20_000);
  return (await primary.status())?.troubles.filter(({ name }) => name === "outsider_acknowledges");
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

clusterTest("semi-sync on an idle member lasts only while its agent is down", async (cluster) => {
  const { primary, replicas, startHost, retire, write } = cluster;
  const idle = await startHost();
  retire(idle);
  await primary.xenon(`cluster addidle ${idle.id} --wait`);
  await idle.waitForStatus(({ mysql }) => mysql.receiverRunning);
  await idle.stopAgent();
  await idle.sql(
    "STOP REPLICA",
    "SET GLOBAL rpl_semi_sync_replica_enabled = ON",
    "START REPLICA",
  );
  for (const member of replicas) await member.sql("STOP REPLICA");
  await write();
  assert.deepEqual(await outsiders(primary), []);
  for (const member of replicas) await member.sql("START REPLICA");

  await idle.startAgent();
  await waitFor(() => !acknowledges(idle), "the agent leaves semi-sync on");
  await primary.xenon(`cluster remove ${idle.id} --wait`);
});

clusterTest(
  "a clone acknowledges as its original, until it gets its own identity",
  async (cluster) => {
    const { primary, replica, replicas, startHost, write } = cluster;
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
    await clone.sql("SET GLOBAL rpl_semi_sync_replica_enabled = ON", "START REPLICA");
    for (const member of replicas) await member.sql("STOP REPLICA");
    await write();
    assert.deepEqual(await outsiders(primary), []);
    assert.equal((await primary.status())?.members.length, 3);
    for (const member of replicas) await member.sql("START REPLICA");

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
