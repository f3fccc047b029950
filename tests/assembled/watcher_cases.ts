/** A primary whose agent has ended. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

/** Longer than any watcher waits before a fence. */
const absenceMs = 30_000;

function watchers({ host }: Member): number {
  return [...host.processes.values()].filter(({ command }) => command.includes("__watcher")).length;
}

async function isReadOnly(member: Member): Promise<boolean> {
  const [row] = await member.sql("SELECT @@super_read_only AS fenced").catch(() => []);
  return Number(row?.fenced) === 1;
}

/** Runs `absence` while a client is connected, which must be able to write afterwards. */
async function keepsClient(primary: Member, absence: () => Promise<unknown>): Promise<void> {
  await using client = await primary.connect();
  await absence();
  await client.query("INSERT shop.t VALUES ('kept')", { deadlineMs: absenceMs });
}

clusterTest("the watcher fences a replaced primary, and exits", async (cluster) => {
  const { primary, replicas, writable } = cluster;
  // The watcher keeps the settings that the agent had.
  const undo = primary.editConfig({ "raft.election-timeout": "soon" });
  await primary.stopAgent("SIGKILL");
  await writable(replicas);
  await waitFor(() => isReadOnly(primary), "it is not fenced");
  await waitFor(() => watchers(primary) === 0, "the watcher remains");
  undo();
  await primary.startAgent();
});

clusterTest(
  "each agent has one watcher, which a restart replaces",
  async ({ primary, replica }) => {
    await keepsClient(primary, async () => {
      for (const delayMs of [0, 500, 6_000]) {
        await primary.stopAgent("SIGKILL");
        await pause(delayMs);
        await primary.startAgent();
        await pause(absenceMs);
        assert.equal(watchers(primary), 1);
      }
    });
    await replica.stopAgent("SIGKILL");
    await pause(10);
    assert.equal(watchers(replica), 0);
    await replica.startAgent();
  },
);

clusterTest("an agent replaces a watcher that was killed", async ({ primary }) => {
  for (const process of primary.host.processes.values()) {
    if (process.command.includes("__watcher")) process.signal("SIGKILL");
  }
  assert.equal(watchers(primary), 0);
  await waitFor(() => watchers(primary) === 1, "there is no watcher");
});

clusterTest("a primary whose replicas acknowledge outlives all agents", async (cluster) => {
  await keepsClient(cluster.primary, async () => {
    await Promise.all(cluster.members.map((member) => member.stopAgent("SIGKILL")));
    await pause(absenceMs);
  });
  await Promise.all(cluster.members.map((member) => member.startAgent()));
});

clusterTest("the watcher does not fence during a pause", async (cluster) => {
  const { primary, partition, heal } = cluster;
  await primary.xenon("cluster pause");
  await keepsClient(primary, async () => {
    await primary.stopAgent();
    partition([primary]);
    await pause(absenceMs);
    heal();
  });
  await primary.startAgent();
  await primary.xenon("cluster resume");
});

layoutTest("2", "the watcher does not fence where no failover follows", async (cluster) => {
  const { primary, partition, heal } = cluster;
  await keepsClient(primary, async () => {
    await primary.stopAgent("SIGKILL");
    partition([primary]);
    await pause(absenceMs);
    heal();
  });
  await primary.startAgent();
});
