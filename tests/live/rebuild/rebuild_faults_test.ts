/**
 * After any fault during a rebuild, the node is rolled back or rebuilt, and the cluster is healthy.
 */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { cancelOnce, cancels, lockReplicas } from "./rebuild_cancels.ts";
import { copyWriteEveryMs } from "../support/thorough.ts";
import { naming } from "../support/reports.ts";
import { losePrimary, losePrimaryAndRelayLog } from "./rebuild_failover.ts";
import {
  assertRecovered,
  assertRolledBack,
  leftovers,
  pauseCopy,
  startUnderLoad,
  submitRebuild,
  uuidOf,
  waitForJob,
  waitForOutput,
  waitForStep,
} from "./rebuild_jobs.ts";

/** Copying a data directory on a busy machine is slow. */
const mountMs = 120_000;
const megabyte = new Uint8Array(1 << 20);

Deno.test("a fault during a rebuild loses nothing and leaves nothing behind", async (test) => {
  await using cluster = await startUnderLoad();

  for (const [where, cancel] of Object.entries(cancels)) {
    await test.step(`canceled ${where}`, () => cancelOnce(cluster, cancel));
  }
  await test.step("the recipient's agent is killed during the copy: rollback", () =>
    killAgentInCopy(cluster));
  await test.step("the recipient's agent is killed after the copy: resume", () =>
    killAgentAfterCopy(cluster));
  await test.step("the donor crashes: rollback", () => loseDonor(cluster));
  await test.step("the primary changes meanwhile: the rebuild succeeds", () =>
    changeLeader(cluster));
  await test.step("the disk fills up: rollback", () => fillDisk(cluster));
  await assertRecovered(cluster);

  cluster.startWorkload({ everyMs: copyWriteEveryMs });
  await test.step("the primary is lost meanwhile: the other replica is promoted", () =>
    losePrimary(cluster));
  await test.step("if no election is provably lossless, status says so, and its advice works", () =>
    losePrimaryAndRelayLog(cluster));
});

async function killAgentInCopy(cluster: Cluster): Promise<void> {
  const { replica: joiner } = await cluster.roles();
  const before = await uuidOf(joiner);
  const job = await submitRebuild(joiner);
  await pauseCopy(joiner, job);
  await waitForOutput(joiner, job, /^Copying data/);
  await joiner.stopAgent("SIGKILL");
  await joiner.startAgent();
  const { job: ended, lines } = await waitForJob(joiner, job);
  assert.equal(ended.state, "failed");
  assert.match(lines.join("\n"), /phase "copying"/);
  await assertRolledBack(joiner);
  await asBefore(cluster, joiner, before);
}

async function killAgentAfterCopy(cluster: Cluster): Promise<void> {
  const roles = await cluster.roles();
  const { replica: joiner } = roles;
  const before = await uuidOf(joiner);
  let job = 0;
  {
    // Keeps the job from finishing before the kill.
    await using held = await lockReplicas(roles);
    void held;
    job = await submitRebuild(joiner);
    await waitForStep(joiner, "S11");
    await joiner.stopAgent("SIGKILL");
  }
  await joiner.startAgent();
  const { job: ended, lines } = await waitForJob(joiner, job);
  assert.equal(ended.state, "done", ended.sentence);
  assert.match(lines.join("\n"), /phase "(placing|starting|following)"/);
  await cluster.waitHealthy();
  assert.notEqual(await uuidOf(joiner), before);
  assert.deepEqual(leftovers(joiner), []);
}

async function loseDonor(cluster: Cluster): Promise<void> {
  const { replica: joiner, other: donor } = await cluster.roles();
  const before = await uuidOf(joiner);
  const job = await submitRebuild(joiner);
  const goOn = await pauseCopy(joiner, job);
  await waitForOutput(joiner, job, /^Copying data/);
  // Otherwise its agent would restart it.
  donor.signalAgent("SIGSTOP");
  await donor.signalServer("SIGKILL");
  goOn();
  const { job: ended } = await waitForJob(joiner, job);
  donor.signalAgent("SIGCONT");
  assert.equal(ended.state, "failed");
  assert.match(ended.sentence, naming(`bring ${donor.id} back`));
  await assertRolledBack(joiner);
  await asBefore(cluster, joiner, before);
}

async function changeLeader(cluster: Cluster): Promise<void> {
  const { replica: joiner, other: donor } = await cluster.roles();
  const job = await submitRebuild(joiner, { from: donor.id });
  const goOn = await pauseCopy(joiner, job);
  await waitForStep(joiner, "S9");
  await donor.xenonOk("raft", "trytoleader");
  goOn();
  const { job: ended } = await waitForJob(joiner, job);
  assert.equal(ended.state, "done", ended.sentence);
  await cluster.waitHealthy();
}

async function fillDisk(cluster: Cluster): Promise<void> {
  const { replica: joiner } = await cluster.roles();
  await using disk = await smallDisk(joiner);
  await cluster.waitHealthy();
  const before = await uuidOf(joiner);
  const job = await submitRebuild(joiner);
  const goOn = await pauseCopy(joiner, job);
  await waitForStep(joiner, "S9");
  disk.fill();
  goOn();
  const { job: ended } = await waitForJob(joiner, job);
  disk.empty();
  assert.equal(ended.state, "failed");
  await assertRolledBack(joiner);
  await asBefore(cluster, joiner, before);
}

async function asBefore(cluster: Cluster, node: ClusterNode, uuid: string): Promise<void> {
  await cluster.waitHealthy();
  assert.equal(await uuidOf(node), uuid);
  assert.deepEqual(leftovers(node), []);
}

/**
 * Moves the node's data to its own file system, so that it can fill up. This also tests a mount
 * point.
 */
async function smallDisk(node: ClusterNode) {
  const { dataDirectory } = node.sandbox;
  const filler = `${dataDirectory}/.xenon-filler`;
  await node.kill();
  Deno.renameSync(dataDirectory, `${dataDirectory}.away`);
  Deno.mkdirSync(dataDirectory);
  await command("mount", "-t", "tmpfs", "-o", "size=1200m,mode=0750", "tmpfs", dataDirectory);
  await command("cp", "-a", `${dataDirectory}.away/.`, dataDirectory);
  Deno.removeSync(`${dataDirectory}.away`, { recursive: true });
  await node.startAgent();
  return {
    fill: () => {
      using file = Deno.openSync(filler, { create: true, write: true });
      try {
        for (;;) file.writeSync(megabyte);
      } catch {
        // The disk is full, as intended.
      }
    },
    empty: () => Deno.removeSync(filler),
    [Symbol.asyncDispose]: async () => {
      await node.kill();
      await command("cp", "-a", dataDirectory, `${dataDirectory}.away`);
      // A process that was just killed may still be exiting.
      await command("umount", "--lazy", dataDirectory);
      Deno.removeSync(dataDirectory);
      Deno.renameSync(`${dataDirectory}.away`, dataDirectory);
      await node.startAgent();
    },
  };
}

async function command(...words: readonly string[]): Promise<void> {
  const result = await run(words, { deadlineMs: mountMs });
  assert.ok(succeeded(result), describeResult(result));
}
