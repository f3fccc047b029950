/** The webhook events about the cluster's health. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { type AssembledCluster, clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

/** Longer than a change must last to cause an event. The clock is simulated. */
const settleMs = 80_000;

/** The member `other` is the witness. `posted` has the types of the health events so far. */
function pairTest(
  name: string,
  healthEvents: boolean,
  test: (cluster: AssembledCluster, posted: string[]) => Promise<void>,
): void {
  clusterTest(`health events: ${name}`, (cluster) => {
    const posted: string[] = [];
    // The fake runtime restores `fetch`.
    globalThis.fetch = (_url, init) => {
      const { type } = JSON.parse(String((init as RequestInit).body));
      if (!type.startsWith("leader")) posted.push(type);
      return Promise.resolve(new Response());
    };
    return test(cluster, posted);
  }, ({ number }) => ({
    "raft.witness": number === 3,
    "raft.min-acknowledgements": 0,
    "webhooks.urls": ["http://127.0.0.1:9/events"],
    ...!healthEvents && { "webhooks.health-events": false },
  }));
}

async function evict({ primary, write }: AssembledCluster): Promise<void> {
  await write();
  await primary.waitForStatus(({ sentence }) => sentence.includes("2 of 3"));
  const command = `cluster failover --to ${primary.id} --allow-data-loss`;
  await primary.xenon(`${command} --cluster ${(await primary.status())?.cluster}`);
}

async function setEvents(member: Member, on: boolean): Promise<void> {
  member.editConfig({ "webhooks.health-events": on });
  await member.xenon("config reload");
}

for (const when of ["before", "after"]) {
  pairTest(`an eviction ${when} the event restores nothing`, true, async (cluster, posted) => {
    const { primary, replica, healthy } = cluster;
    const ofTolerance = () => posted.filter((type) => type.startsWith("tolerance"));
    replica.host.losePower();
    if (when === "after") await pause(settleMs);
    await evict(cluster);
    await pause(settleMs);
    assert.deepEqual(ofTolerance(), ["tolerance_reduced"]);
    Deno.removeSync(replica.stateDirectory, { recursive: true });
    await replica.startAgent();
    await primary.xenon(`cluster add ${replica.id} --wait`);
    await healthy();
    await waitFor(() => ofTolerance().length > 1, "the end was not posted");
    assert.deepEqual(ofTolerance(), ["tolerance_reduced", "tolerance_restored"]);
  });
}

pairTest("nothing is sent about the time when they were off", false, async (cluster, posted) => {
  const { primary, replica, write, healthy } = cluster;
  const turnOn = async () => {
    await replica.startAgent();
    await healthy();
    await pause(10_000);
    await setEvents(primary, true);
    await pause(20_000);
    await primary.restartAgent();
    await healthy();
    await pause(20_000);
  };
  replica.host.losePower();
  await write();
  await turnOn();
  assert.deepEqual(posted.splice(0), []);

  replica.host.losePower();
  await pause(settleMs);
  assert.deepEqual(posted.splice(0), ["redundancy_reduced", "tolerance_reduced"]);
  await setEvents(primary, false);
  await turnOn();
  assert.deepEqual(posted, []);
});
