/** Planned work under writes, where only a witness completes the quorum once a server has stopped. */
import assert from "node:assert/strict";
import { type AssembledCluster, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";

/** Commands print this only if the count was lowered while the replica still acknowledged. */
const announcement = /continues alone|only 1 acknowledgement/g;
/** Enough for a switchover. */
const gapMsMax = 5_000;

layoutTest("2+witness", "an upgrade lowers the wait count for each server", async (cluster) => {
  await underWrites(cluster, async () => {
    await xenon(cluster.replica, "cluster restart --upgrade", 2);
    await assertCount(cluster, 1, { isLowered: false });
  });
}, () => ({ "raft.min-acknowledgements": 0, "mysql.upgrade-command": "true" }));

layoutTest("2+witness", "raft disable on the primary", async (cluster) => {
  await underWrites(cluster, async (writes) => {
    await xenon(cluster.primary, "raft disable", 1);
    await writes();
    await xenon(cluster.primary, "raft enable", 0);
  });
}, () => ({ "raft.min-acknowledgements": 0 }));

layoutTest("4+witness", "a restart and a switchover while servers are down", async (cluster) => {
  const { primary: first, servers, writable } = cluster;
  const second = await underWrites(cluster, async (writes) => {
    await stopServer(cluster, first, 0);
    await assertCount(cluster, 2, { isLowered: false });

    await xenon(await writable(), `cluster restart --skip ${first.id}`, 3);
    await assertCount(cluster, 2, { isLowered: false });
    await writes();

    const primary = await writable();
    const second = servers.find((one) => one !== first && one !== primary)!;
    await stopServer(cluster, second, 1);
    for (const { host } of [first, second]) host.killAll();
    await xenon(primary, "cluster switchover", 0);
    await writable(servers.filter((one) => one !== primary));
    await assertCount(cluster, 1, { isLowered: true });
    assert.match(await primary.refusal("mysql restart"), /Writes stop .* --force/);
    return second;
  });
  for (const member of [first, second]) {
    await member.startAgent({ waitsForServer: false });
    await member.xenon("mysql start");
  }
});

/** The work must not stop the writers. */
async function underWrites<T>(
  cluster: AssembledCluster,
  work: (writes: () => Promise<void>) => Promise<T>,
): Promise<T> {
  const workload = await cluster.startWorkload();
  const fromAt = performance.now();
  const result = await work(workload.writes);
  await workload.writes();
  const gapMs = workload.longestGapMs(fromAt);
  assert.ok(gapMs < gapMsMax, `No write completed for ${Math.round(gapMs)} ms`);
  return result;
}

/** The command must succeed, lower the count that often, and warn of no stop of writes. */
async function xenon(member: Member, line: string, lowerings: number): Promise<void> {
  const { code, stdout, stderr } = await member.run(line);
  const output = stdout + stderr;
  assert.equal(code, 0, output);
  assert.equal(output.match(announcement)?.length ?? 0, lowerings, output);
  assert.doesNotMatch(output, /writes (stop|are blocked)/i);
}

/** Also waits for the heartbeat reply from which the leader learns that the server is down. */
async function stopServer(cluster: AssembledCluster, member: Member, lowerings: number) {
  await xenon(member, "mysql stop", lowerings);
  await (await cluster.writable()).waitForStatus(({ margin }) =>
    margin.reasons.some(({ node, name }) => node === member.id && name === "server_unfit")
  );
}

async function assertCount(
  { writable }: AssembledCluster,
  count: number,
  { isLowered }: { readonly isLowered: boolean },
): Promise<void> {
  const primary = await writable();
  assert.equal(await primary.waitCount(), count);
  assert.equal(Boolean((await primary.status())?.reduced), isLowered);
}
