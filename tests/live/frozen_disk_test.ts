/**
 * A backup of the machine freezes the leader's disk. Usually another node leads then; not in a pause, and not for the
 * third time in a row.
 */
import assert from "node:assert/strict";
import { poll } from "../../lab/lab.ts";
import { tableName } from "../../lab/workload.ts";
import { describeResult, succeeded } from "../../lib/process.ts";
import { pause } from "../../lib/real_clock.ts";
import { testWithHosts } from "./hosts.ts";
import { whyNoBreaking } from "./hosts_disk.ts";
import { HostsLab } from "./hosts_lab.ts";
import type { HostNode } from "./hosts_lab_node.ts";

const patienceMs = 90_000;
/** Longer than a silent server is waited for, on the slowest machine. */
const frozenMs = 12_000;
/** Longer than one is usually waited for, and shorter than in a cooldown. */
const stalledMs = 5_000;
let number = 1;

await testWithHosts("a frozen disk costs no leader in a pause or a cooldown", async (test) => {
  await using lab = await HostsLab.open();
  const settled = async () => {
    assert.ok(await lab.whole(patienceMs), await lab.sentences());
    return await lab.leader(patienceMs);
  };

  await test.step("in a pause the commit waits for the disk, and the same term goes on", async () => {
    const leader = await settled();
    await say(leader, ["cluster", "pause", "--for", "5m", "--reason", "backup"]);
    await leadsThrough(leader, frozenMs, () => say(leader, ["cluster", "resume"]));
  });

  await test.step("without one another node leads, twice", async () => {
    for (let round = 0; round < 2; round++) {
      const leader = await settled();
      await writeFrozen(leader, () => lab.leader(patienceMs, leader));
    }
  });

  await test.step("the third leader waits for its disk, and says for how long it will", async () => {
    const leader = await settled();
    assert.ok(await poll(patienceMs, async () => (await leader.status())?.cooldown ?? null));
    await leadsThrough(leader, stalledMs);
    for (const words of [["why"], ["cluster", "status"]]) {
      assert.match(await say(leader, words), /cooldown\s+for\s+another\s+\d+\s+min/);
    }
  });

  await test.step("a dead one is replaced all the same, and an operator ends the cooldown", async () => {
    const leader = await settled();
    await leader.signalServer("SIGKILL");
    const next = await lab.leader(patienceMs, leader);
    assert.match(await say(next, ["cluster", "resume"]), /^The cooldown has ended/);
    assert.equal((await next.status())?.cooldown, null);
  });
}, await whyNoBreaking());

async function leadsThrough(
  leader: HostNode,
  ms: number,
  then?: () => Promise<unknown>,
): Promise<void> {
  const before = await leader.status();
  assert.ok(await writeFrozen(leader, () => pause(ms)), leader.lastWords());
  await then?.();
  const after = await leader.status();
  assert.deepEqual([after?.role, after?.term], ["LEADER", before?.term], leader.lastWords());
}

/** A commit that begins in the freeze: does it get through after that? */
async function writeFrozen(leader: HostNode, meanwhile: () => Promise<unknown>): Promise<boolean> {
  await using root = await leader.root(patienceMs);
  const sql = `INSERT INTO ${tableName} (number) VALUES (${number++})`;
  const { disk } = leader;
  assert.ok(disk !== null);
  let ended = false;
  let written: Promise<boolean>;
  {
    await using _frozen = await disk.freeze();
    written = root.query(sql, { deadlineMs: patienceMs }).then(() => true, () => false);
    written.then(() => ended = true);
    await meanwhile();
    assert.ok(!ended || !await written, "no commit gets through a frozen disk");
  }
  return await written;
}

async function say(node: HostNode, words: readonly string[]): Promise<string> {
  const result = await node.xenon(words, patienceMs);
  assert.ok(succeeded(result), describeResult(result));
  return result.stdoutTail;
}
