/**
 * After any fault during a rebuild, the node is rolled back or rebuilt, and the cluster is healthy.
 */
import assert from "node:assert/strict";
import type { LabNode } from "../../../lab/lab_node.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { cancelOnce, cancels, lockReplicas } from "./rebuild_cancels.ts";
import { leftovers, RebuildLab, uuidOf } from "./rebuild_lab.ts";

/** Copying a data directory on a busy machine is slow. */
const mountMs = 120_000;
const megabyte = new Uint8Array(1 << 20);

Deno.test("a fault during a rebuild loses nothing and leaves nothing behind", async (test) => {
  await using ward = await RebuildLab.open();

  for (const [where, cancel] of Object.entries(cancels)) {
    await test.step(`canceled ${where}`, () => cancelOnce(ward, cancel));
  }
  await test.step("the recipient's agent is killed during the copy: rollback", () =>
    killAgentInCopy(ward));
  await test.step("the recipient's agent is killed after the copy: resume", () =>
    killAgentAfterCopy(ward));
  await test.step("the donor crashes: rollback", () => loseDonor(ward));
  await test.step("the primary changes meanwhile: the rebuild succeeds", () => changeLeader(ward));
  await test.step("the disk fills up: rollback", () => fillDisk(ward));
  await ward.verdict();
});

async function killAgentInCopy(ward: RebuildLab): Promise<void> {
  const { joiner } = await ward.cast();
  const before = await uuidOf(joiner);
  const job = await ward.begin(joiner);
  await ward.holdCopy(joiner, job);
  await ward.said(joiner, job, /^Copying data/);
  joiner.signalAgent("SIGKILL");
  await joiner.agentGone();
  await joiner.startAgent();
  const { job: ended, lines } = await ward.ended(joiner, job);
  assert.equal(ended.state, "failed");
  assert.match(lines.join("\n"), /restarted in the rebuild phase "copying": rolling back/);
  await asBefore(ward, joiner, before);
}

async function killAgentAfterCopy(ward: RebuildLab): Promise<void> {
  const cast = await ward.cast();
  const { joiner } = cast;
  const before = await uuidOf(joiner);
  let job = 0;
  {
    // Keeps the job from finishing before the kill.
    await using held = await lockReplicas(cast);
    void held;
    job = await ward.begin(joiner);
    await ward.reached(joiner, "S11");
    joiner.signalAgent("SIGKILL");
    await joiner.agentGone();
  }
  await joiner.startAgent();
  const { job: ended, lines } = await ward.ended(joiner, job);
  assert.equal(ended.state, "done", ended.sentence);
  assert.match(
    lines.join("\n"),
    /restarted in the rebuild phase "(placing|starting|following)": resuming/,
  );
  await ward.whole();
  assert.notEqual(await uuidOf(joiner), before);
  assert.deepEqual(leftovers(joiner), []);
}

async function loseDonor(ward: RebuildLab): Promise<void> {
  const { joiner, other: donor } = await ward.cast();
  const before = await uuidOf(joiner);
  const job = await ward.begin(joiner, { from: donor.id });
  const goOn = await ward.holdCopy(joiner, job);
  await ward.said(joiner, job, /^Copying data/);
  // Otherwise its agent would restart it.
  donor.signalAgent("SIGSTOP");
  await donor.signalServer("SIGKILL");
  goOn();
  const { job: ended } = await ward.ended(joiner, job);
  donor.signalAgent("SIGCONT");
  assert.equal(ended.state, "failed");
  assert.match(ended.sentence, /rolled back to the old data, nothing was lost/);
  await asBefore(ward, joiner, before);
}

async function changeLeader(ward: RebuildLab): Promise<void> {
  const { joiner, other: donor } = await ward.cast();
  const job = await ward.begin(joiner, { from: donor.id });
  const goOn = await ward.holdCopy(joiner, job);
  await ward.reached(joiner, "S9");
  const result = await ward.lab.xenon(donor, ["raft", "trytoleader"]);
  assert.ok(succeeded(result), describeResult(result));
  goOn();
  const { job: ended } = await ward.ended(joiner, job);
  assert.equal(ended.state, "done", ended.sentence);
  await ward.whole();
}

async function fillDisk(ward: RebuildLab): Promise<void> {
  const { joiner } = await ward.cast();
  await using disk = await smallDisk(joiner);
  await ward.whole();
  const before = await uuidOf(joiner);
  const job = await ward.begin(joiner);
  const goOn = await ward.holdCopy(joiner, job);
  await ward.reached(joiner, "S9");
  disk.fill();
  goOn();
  const { job: ended } = await ward.ended(joiner, job);
  disk.empty();
  assert.equal(ended.state, "failed");
  assert.match(ended.sentence, /rolled back to the old data, nothing was lost/);
  await asBefore(ward, joiner, before);
}

async function asBefore(ward: RebuildLab, node: LabNode, uuid: string): Promise<void> {
  await ward.whole();
  assert.equal(await uuidOf(node), uuid);
  assert.deepEqual(leftovers(node), []);
}

/**
 * Moves the node's data to its own file system, so that it can fill up. This also tests a mount
 * point.
 */
async function smallDisk(node: LabNode) {
  const { dataDirectory } = node.sandbox;
  const filler = `${dataDirectory}/.xenon-filler`;
  await node.end();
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
      await node.end();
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
