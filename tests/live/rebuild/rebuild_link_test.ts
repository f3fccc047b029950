/**
 * Clone rebuilds between namespace hosts: the network fails during one, and the next one succeeds.
 */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { sampleCommandLines } from "../support/command_lines.ts";
import { holdCopy } from "./held_copy.ts";
import { testWithHosts } from "../support/hosts.ts";
import { parted } from "../support/hosts_faults.ts";
import { HostsLab } from "../support/hosts_lab.ts";
import type { HostNode } from "../support/hosts_lab_node.ts";
import { whyNotNow } from "../support/thorough.ts";
import { assertNothingTold } from "../support/secret_scan.ts";

const patienceMs = 90_000;
const commandMs = 180_000;

await testWithHosts("clone rebuilds between namespace hosts", async (test) => {
  await using lab = await HostsLab.open(3, { ownDisks: false });
  assert.ok(await lab.whole(patienceMs), await lab.sentences());
  const leader = await lab.leader(patienceMs);
  const [joiner, donor] = lab.nodes.filter((node) => node !== leader);
  assert.ok(joiner !== undefined && donor !== undefined);
  const stop = new AbortController();
  const commandLines = sampleCommandLines(stop.signal);
  await test.step("a network failure rolls the rebuild back", () =>
    breakLink(lab, { joiner, donor }));
  await test.step("the rebuild succeeds once the network is back", async () => {
    const words = ["mysql", "rebuildme", "--method=clone", `--from=${donor.id}`];
    // Packets of old connections arrive for seconds after the link is restored.
    const reached = await poll(patienceMs, async () => {
      return succeeded(await joiner.xenon([...words, "--dry-run"], commandMs)) || null;
    });
    assert.ok(reached, await lab.sentences());
    const result = await joiner.xenon(words, commandMs);
    assert.ok(succeeded(result), describeResult(result));
    assert.ok(await lab.whole(patienceMs), await lab.sentences());
  });
  stop.abort();
  const seen = [...await commandLines];
  await test.step("no password was in a command line, a log, a table or an error", async () => {
    assert.ok(seen.some((line) => line.includes("scratch.cnf")), "the copies were seen");
    await assertNothingTold(lab, seen);
  });
}, whyNotNow);

async function breakLink(
  lab: HostsLab,
  { joiner, donor }: { readonly joiner: HostNode; readonly donor: HostNode },
): Promise<void> {
  const before = (await joiner.status())?.mysql.serverUuid;
  const words = ["mysql", "rebuildme", "--method=clone", `--from=${donor.id}`];
  const running = joiner.xenon(words, commandMs);
  // Holds this node's first job; otherwise the copy might finish before the link is cut.
  const goOn = await holdCopy({ dataDirectory: joiner.dataDirectory, job: 1, patienceMs });
  const copying = await poll(patienceMs, async () => {
    return (await joiner.status())?.sentence.includes("(copying data)") ? true : null;
  });
  assert.ok(copying, await lab.sentences());
  await lab.network.fault(parted([joiner.host.name], [donor.host.name]));
  goOn();
  const result = await running;
  assert.match(
    result.stderrTail,
    /rolled back to the old data, nothing was lost/,
    describeResult(result),
  );
  await lab.network.heal();
  assert.ok(await lab.whole(patienceMs), await lab.sentences());
  assert.equal((await joiner.status())?.mysql.serverUuid, before);
}
