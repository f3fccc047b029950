/**
 * A machine backup freezes the primary's disk. That causes a failover, except during a pause or for
 * the third time in a row.
 */
import assert from "node:assert/strict";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { probesName } from "../../../sandbox/workload.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { pause } from "../../../lib/real_clock.ts";

const patienceMs = 90_000;
/** Longer than the timeout for an unresponsive server, on the slowest machine. */
const frozenMs = 12_000;
/** Longer than the usual timeout, and shorter than the timeout during a cooldown. */
const stalledMs = 5_000;

/** Each step builds on the failovers of the previous ones. */
export async function frozenDisk(test: Deno.TestContext, cluster: NamespaceCluster): Promise<void> {
  await test.step("during a pause the commit waits for the disk, and the term is unchanged", async () => {
    const leader = await cluster.waitHealthy();
    await report(leader, ["cluster", "pause", "--for", "5m", "--reason", "backup"]);
    await leadsThrough(leader, frozenMs, () => report(leader, ["cluster", "resume"]));
  });

  await test.step("without a pause the cluster fails over, twice", async () => {
    for (let round = 0; round < 2; round++) {
      const leader = await cluster.waitHealthy();
      await writeFrozen(leader, () => cluster.waitForPrimary({ except: leader }));
    }
  });

  await test.step("the third primary waits for its disk, and reports the cooldown", async () => {
    const leader = await cluster.waitHealthy();
    await waitFor(async () => (await leader.status())?.cooldown ?? null);
    await leadsThrough(leader, stalledMs);
    for (const words of [["why"], ["cluster", "status"]]) {
      assert.match(await report(leader, words), /cooldown\s+for\s+another\s+\d+\s+min/i);
    }
  });

  await test.step("a dead primary is still replaced, and an operator ends the cooldown", async () => {
    const leader = await cluster.waitHealthy();
    await leader.signalServer("SIGKILL");
    const next = await cluster.waitForPrimary({ except: leader });
    await next.waitForStatus(({ cooldown }) => cooldown);
    await next.xenonOk("cluster", "resume");
    assert.equal((await next.status())?.cooldown, null);
  });
}

async function leadsThrough(
  leader: NamespaceNode,
  ms: number,
  then?: () => Promise<unknown>,
): Promise<void> {
  const before = await leader.status();
  assert.ok(await writeFrozen(leader, () => pause(ms)), leader.logTail());
  await then?.();
  const after = await leader.status();
  assert.deepEqual([after?.role, after?.term], ["LEADER", before?.term], leader.logTail());
}

/** Whether a commit that starts during the freeze succeeds afterwards. */
async function writeFrozen(
  leader: NamespaceNode,
  meanwhile: () => Promise<unknown>,
): Promise<boolean> {
  await using root = await leader.root();
  const sql = `INSERT INTO ${probesName} () VALUES ()`;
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

async function report(node: NamespaceNode, words: readonly string[]): Promise<string> {
  const result = await node.xenon(words);
  assert.ok(succeeded(result), describeResult(result));
  return result.stdoutTail;
}
