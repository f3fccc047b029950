/** The primary has the rows of a dump that was loaded with sql_log_bin = 0. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { decodeState, encodeState } from "../../agent/state/codec.ts";
import { STATE_VERSION } from "../../agent/schemas/envelope.ts";
import { type AssembledCluster, clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

function load(...members: readonly Member[]): void {
  for (const { mysql: { server, storage } } of members) {
    storage.hasDump = true;
    server!.dumpLoadedAt = Date.now() / 1_000;
  }
}

async function loadOnPrimary({ primary, replicas }: AssembledCluster): Promise<void> {
  load(primary);
  for (const replica of replicas) {
    if (!replica.isWitness) await replica.waitForStatus(({ lacksUnlogged }) => lacksUnlogged);
  }
}

async function assertNoPrimary(members: readonly Member[]): Promise<void> {
  for (let seconds = 0; seconds < 15; seconds++) {
    await pause(1_000);
    for (const member of members) assert.notEqual((await member.status())?.role, "LEADER");
  }
}

/** Kills the primary's server, and returns the next primary's id. */
async function crash({ writable }: AssembledCluster, primary: Member): Promise<string> {
  const { term = 0 } = await primary.status() ?? {};
  primary.signalServer("SIGKILL");
  await primary.waitForStatus((status) => status.term > term);
  return (await writable()).id;
}

function warns(member: Member, expected = true) {
  return member.waitForStatus(({ troubles }) =>
    troubles.some(({ name }) => name === "unlogged_writes") === expected
  );
}

clusterTest("unlogged rows: every kind of switchover is refused", async (cluster) => {
  const { primary, replica, servers, writable, advised } = cluster;
  load(primary);
  assert.match(await primary.refusal("cluster switchover"), /no\s+binary\s+log/);
  assert.match(await replica.refusal("raft trytoleader"), /no\s+binary\s+log/);
  for (const command of ["raft disable", "mysql stop", "cluster restart"]) {
    await primary.refusal(command);
  }
  assert.equal((await advised(replica, "unlogged_missing")).fix, "xenon mysql rebuildme");
  assert.equal((await replica.get("/replica")).status, 503);
  assert.doesNotMatch((await primary.run("status")).stdout, /3\/3/);
  assert.equal((await writable()).id, primary.id);
  load(...servers);
});

for (const layout of ["3", "2+witness", "5"] as const) {
  layoutTest(layout, "unlogged rows: the same server returns after a crash", async (cluster) => {
    const { primary, servers } = cluster;
    await loadOnPrimary(cluster);
    const version = async () => (await primary.status())?.unlogged?.changedAt;
    const before = await version();
    const crashedAt = Date.now();
    assert.equal(await crash(cluster, primary), primary.id);
    assert.ok(Date.now() - crashedAt < 6_000, "its start waits for another primary");
    await pause(16_000);
    assert.equal(await version(), before, "a running rebuild would not count");
    load(...servers);
  });
}

clusterTest("unlogged rows: no partition, stop or restart promotes a replica", async (cluster) => {
  const { primary, replicas, servers, members, writable, partition, heal } = cluster;
  await loadOnPrimary(cluster);
  partition([primary]);
  await assertNoPrimary(replicas);
  heal();
  assert.equal((await writable()).id, primary.id);
  await primary.stopAgent();
  await assertNoPrimary(replicas);
  for (const { host } of members) host.losePower();
  await Promise.all(replicas.map((member) => member.startAgent()));
  await assertNoPrimary(replicas);
  await primary.startAgent();
  assert.equal((await writable()).id, primary.id);
  load(...servers);
});

for (const layout of ["2", "2+witness"] as const) {
  layoutTest(layout, "unlogged rows: the advice makes a rebuild possible", async (cluster) => {
    const { primary, replica, servers, advised } = cluster;
    await loadOnPrimary(cluster);
    const { message } = await advised(replica, "unlogged_missing");
    const [, command = ""] = /"(xenon config set .*?)"/.exec(message) ?? assert.fail(message);
    await primary.xenon(`${command} --yes`);
    await waitFor(
      async () => (await advised(replica, "unlogged_missing")).fix,
      "it stays deferred",
    );
    await primary.xenon(`${command.replace(" 0 ", " 1 ")} --yes`);
    load(...servers);
  });
}

clusterTest("unlogged rows: a replica that has them takes over", async (cluster) => {
  const { primary, other, servers } = cluster;
  await loadOnPrimary(cluster);
  await pause(1_000);
  load(other);
  await other.waitForStatus(({ lacksUnlogged }) => !lacksUnlogged);
  assert.equal(await crash(cluster, primary), other.id);
  load(...servers);
});

clusterTest("unlogged rows: only force gives them up, and they are kept", async (cluster) => {
  const { primary, replica, servers, advised, follow, writable } = cluster;
  await loadOnPrimary(cluster);
  primary.host.losePower();
  assert.match((await advised(primary, "unlogged_elsewhere")).message, /shop\.item/);
  assert.match(await replica.refusal(`cluster failover --to ${replica.id}`), /shop\.item/);
  assert.match((await follow(replica, "forced_failover")).message, /LOSES .*shop\.item/);
  assert.equal((await writable()).id, replica.id);
  await primary.startAgent();
  await follow(primary, "left_out");
  await warns(primary);
  load(...servers);
});

clusterTest("unlogged rows: a crash before the comparison fails over", async (cluster) => {
  const { primary, replicas, servers, writable } = cluster;
  await pause(1_000);
  load(primary);
  primary.host.losePower();
  const next = await writable(replicas);
  await primary.startAgent();
  await warns(primary);
  // The rows are missing already, so the next failover is not prevented.
  await primary.waitForStatus(({ unfit }) => unfit === null);
  assert.notEqual(await crash(cluster, next), next.id);
  load(...servers);
});

clusterTest("unlogged rows: the record of 0.9.0 counts for its own server", async (cluster) => {
  const { primary, replica, other, servers } = cluster;
  await primary.xenon("cluster pause");
  for (
    const [member, serverUuid] of [[primary, primary.mysql.storage.uuid], [other, "old"]] as const
  ) {
    await member.stopAgent();
    const path = `${member.stateDirectory}/state.json`;
    const state = decodeState(Deno.readTextFileSync(path));
    assert.equal(state.kind, "intact");
    const payload = JSON.parse(JSON.stringify(state.payload));
    payload.memory.unlogged = { serverUuid, changedAt: 1, tables: ["shop.item"] };
    Deno.writeTextFileSync(path, encodeState(payload, STATE_VERSION));
    primary.mysql.storage.hasDump = true;
    await member.startAgent();
  }
  await primary.xenon("cluster resume");
  await replica.waitForStatus(({ lacksUnlogged }) => lacksUnlogged);
  await warns(other, false);
  load(...servers);
});
