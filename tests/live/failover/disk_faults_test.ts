/** Disks that lose their unsynced data, freeze or fill up. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts, whyNoBreaking } from "../support/hosts.ts";
import { frozenDisk } from "./frozen_disk_steps.ts";

await testWithHosts("disk faults", async (test) => {
  await using cluster = await startCluster({ hosts: "namespace", ownDisks: true });
  // The first expects that no server was killed, and the last evicts two members.
  const steps = {
    "writes return after a power cut, in either boot order": powerCuts,
    "a frozen disk causes no failover during a pause or a cooldown": frozenDisk,
    "an agent on a full disk keeps running without a vote, and names the disk": fullDisk,
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, (test) => step(test, cluster))) return;
  }
}, await whyNoBreaking());

/** All hosts lose power, and only the primary and one replica return. */
async function powerCuts(test: Deno.TestContext, cluster: NamespaceCluster): Promise<void> {
  for (const first of ["replica", "primary"]) {
    await test.step(`the ${first} boots first`, async () => {
      const { primary, replica, other } = await cluster.roles();
      const workload = cluster.startWorkload({ everyMs: 20 });
      await workload.waitForWrites();
      await Promise.all(cluster.nodes.map((node) => node.losePower()));

      const [early, late] = first === "primary" ? [primary, replica] : [replica, primary];
      await early.returnPower();
      // A replica campaigns alone. A former primary keeps its server down until it hears another member.
      await early.waitForStatus(({ role, reasons }) =>
        role === "CANDIDATE" || early === primary && reasons[0]?.name === "not_standing"
      );
      await late.returnPower();
      await cluster.waitForPrimary();
      await workload.waitForWrites();

      await other.returnPower();
      await cluster.waitHealthy();
      await cluster.assertNothingLost();
      assert.equal(cluster.serverKills(), 0);
    });
  }
}

/** The disk of both the data and the agent's state fills up. */
async function fullDisk(_: Deno.TestContext, cluster: NamespaceCluster): Promise<void> {
  const { primary: full, replica } = await cluster.roles();
  const workload = cluster.startWorkload({ everyMs: 20 });
  await workload.waitForWrites();
  const { term } = await full.waitForStatus(() => true);
  await full.disk!.fill();
  const primary = await cluster.waitForPrimary({ except: full });
  await workload.waitForWrites();
  // The agent may have freed space meanwhile, by purging binary logs or killing mysqld.
  await full.disk!.fill();
  await assertNamed(full, replica);
  assert.equal(await full.host.has(cluster.vip), false);

  await full.stopAgent("SIGKILL");
  // A killed mysqld frees its temporary files.
  await full.disk!.fill();
  await full.startAgent();
  await assertNamed(full, replica);
  assert.ok((await primary.waitForStatus(({ margin }) => margin.losses === 0)).term > term);

  const pid = full.agentPid;
  full.disk!.empty();
  const replicates = async () => {
    const status = await full.status();
    return status?.leader === primary.id && status.mysql.receiverRunning &&
      status.mysql.applierRunning;
  };
  await cluster.waitFor(replicates, "it does not replicate again", 180_000);
  // A healthy cluster has no lag, and the writers may be faster than the applier.
  await cluster.stopWorkloads();
  assert.equal(await cluster.waitHealthy(180_000), primary);
  assert.equal(full.agentPid, pid);
  await cluster.assertNothingLost();

  // Such a member does not prevent a forced failover.
  const last = cluster.nodes.find((node) => node !== full && node !== primary)!;
  const checksums = await tableChecksums(primary);
  await using _filling = keepFull(full);
  await waitUntilUnwritable(full);
  await primary.losePower();
  const { cluster: id } = await last.waitForStatus(({ leader }) => leader === "");
  await assertNamed(full, last);
  await last.xenonOk("cluster", "failover", "--to", last.id, "--allow-data-loss", "--cluster", id!);
  assert.deepEqual(await tableChecksums(await cluster.waitForPrimary()), checksums);
}

/** A host with a running server frees a few blocks now and then, which is enough for a vote. */
function keepFull({ disk }: NamespaceNode): AsyncDisposable {
  let stopped = false;
  const filling = (async () => {
    while (!stopped) await disk!.fill();
  })();
  return {
    [Symbol.asyncDispose]() {
      stopped = true;
      return filling;
    },
  };
}

async function waitUntilUnwritable(full: ClusterNode): Promise<void> {
  await full.waitForStatus(({ troubles }) =>
    troubles.some(({ name }) => name === "state_unwritable")
  );
}

async function assertNamed(full: ClusterNode, asked: ClusterNode): Promise<void> {
  await waitUntilUnwritable(full);
  const { stdoutTail } = await asked.xenon(["why"]);
  assert.ok(stdoutTail.includes(`"${full.stateDirectory}": No space left on device`), stdoutTail);
  assert.doesNotMatch(stdoutTail, /start (the|its) agent|3\/3/i);
}
