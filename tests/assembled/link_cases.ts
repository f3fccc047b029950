/** Links that lose packets, and the delays that must not be taken for them. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { type AssembledCluster, clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

clusterTest(
  "a primary with a lossy link switches over, once within the cooldown",
  async (cluster) => {
    const { primary, replicas, losePackets, writable, healthy } = cluster;
    losePackets([primary]);
    await warned(primary);
    const next = await writable(replicas);
    losePackets([]);
    await healthy();
    assert.match(await next.xenon("history"), /its link was losing packets/);
    losePackets([next]);
    await staysReported(next);
    await assertStays(next, /\[raft\] cooldown.*"xenon cluster switchover"/);
    losePackets([]);
    assert.equal((await healthy()).id, next.id);
  },
);

clusterTest("a lossy link is reported steadily, and moves nothing in a pause", async (cluster) => {
  const { primary, losePackets, writable, replicas } = cluster;
  await primary.xenon("cluster pause --for 10m");
  losePackets([primary]);
  await staysReported(primary);
  await assertStays(primary, /failovers are paused.*"xenon cluster switchover"/);
  assert.match((await primary.status())?.margin.sentence ?? "", /^[012]\/3 voters healthy/);
  await waitFor(async () => (await primary.run("cluster resume")).code === 0, "it stays paused");
  await writable(replicas);
  losePackets([]);
});

clusterTest("a primary keeps its role while a clone may be filling its link", async (cluster) => {
  const { primary, losePackets, writable, replicas } = cluster;
  const clone = await primary.connect();
  primary.mysql.server!.sessions.get(clone.id)!.command = "clone";
  losePackets([primary]);
  await staysReported(primary);
  await assertStays(primary, /a copy or backup may be filling its link$/);
  await clone[Symbol.asyncDispose]();
  await writable(replicas);
  losePackets([]);
});

clusterTest("a replica's lossy link, or loss on every link, moves nothing", async (cluster) => {
  const { primary, replica, members, losePackets } = cluster;
  losePackets([replica]);
  await staysReported(replica);
  assert.deepEqual((await primary.status())?.troubles, []);
  losePackets(members);
  await staysReported(primary);
  losePackets([]);
  assert.equal((await cluster.healthy()).id, primary.id);
});

clusterTest("late heartbeats of a loaded host are no lossy link", async (cluster) => {
  const { primary, replica } = cluster;
  for (let round = 0; round < 12; round++) {
    await stall(round % 3 === 0 ? replica : primary, cluster);
  }
  assert.equal((await primary.status())?.term, 1);
});

async function stall({ agent }: Member, { members }: AssembledCluster): Promise<void> {
  agent.signal("SIGSTOP");
  await pause(1_200);
  agent.signal("SIGCONT");
  await pause(1_500);
  for (const member of members) assert.equal(await hasWarning(member), false);
}

async function hasWarning(member: Member): Promise<boolean> {
  const { troubles } = await member.waitForStatus(Boolean);
  return troubles.some(({ name }) => name.endsWith("link_lossy"));
}

async function assertStays(primary: Member, explanation: RegExp): Promise<void> {
  const { role, troubles } = await primary.waitForStatus(Boolean);
  assert.equal(role, "LEADER");
  assert.match(troubles.find(({ name }) => name === "link_lossy")?.sentence ?? "", explanation);
}

function warned(member: Member): Promise<unknown> {
  return waitFor(() => hasWarning(member), `${member.id} does not report its link`);
}

/** For longer than a switchover would take to begin. */
async function staysReported(member: Member): Promise<void> {
  await warned(member);
  for (let seconds = 0; seconds < 30; seconds += 2) {
    await pause(2_000);
    assert.ok(await hasWarning(member));
  }
}
