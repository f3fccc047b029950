/**
 * Clone rebuilds between namespace hosts: the network fails during one, and the next one succeeds.
 */
import assert from "node:assert/strict";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { sampleCommandLines } from "../support/command_lines.ts";
import { holdCopy } from "./held_copy.ts";
import { parted } from "../../lab/hosts/network_faults.ts";
import { assertNothingTold } from "../support/secret_scan.ts";
import { assertRolledBack } from "./rebuild_jobs.ts";

const patienceMs = 90_000;

/** The cluster must not have run a job yet. */
export async function cloneOverFailingLink(
  test: Deno.TestContext,
  cluster: NamespaceCluster,
): Promise<void> {
  const leader = await cluster.waitHealthy();
  const [joiner, donor] = cluster.nodes.filter((node) => node !== leader);
  assert.ok(joiner !== undefined && donor !== undefined);
  const stop = new AbortController();
  const commandLines = sampleCommandLines(stop.signal);
  await test.step("a network failure rolls a rebuild by clone back", () =>
    breakLink(cluster, { joiner, donor }));
  await test.step("the rebuild succeeds once the network is back", async () => {
    const words = ["mysql", "rebuildme", "--method=clone", `--from=${donor.id}`];
    // Packets of old connections arrive for seconds after the link is restored.
    await cluster.waitFor(async () => {
      return succeeded(await joiner.xenon([...words, "--dry-run"]));
    });
    await joiner.xenonOk(...words);
    await cluster.waitHealthy();
  });
  stop.abort();
  const seen = [...await commandLines];
  await test.step("no password was in a command line, a log, a table or an error", async () => {
    assert.ok(seen.some((line) => line.includes("clone-valid-donor-list")), "the copies were seen");
    await assertNothingTold(cluster, seen);
  });
}

async function breakLink(
  cluster: NamespaceCluster,
  { joiner, donor }: { readonly joiner: NamespaceNode; readonly donor: NamespaceNode },
): Promise<void> {
  const before = (await joiner.status())?.mysql.serverUuid;
  const words = ["mysql", "rebuildme", "--method=clone", `--from=${donor.id}`];
  const running = joiner.xenon(words);
  // Holds this node's first job; otherwise the copy might finish before the link is cut.
  const goOn = await holdCopy({ dataDirectory: joiner.sandbox.dataDirectory, job: 1, patienceMs });
  await cluster.waitFor(async () => {
    return (await joiner.status())?.sentence.includes("(copying data)");
  });
  await cluster.network.fault(parted([joiner.host.name], [donor.host.name]));
  goOn();
  const result = await running;
  assert.deepEqual(result.ended, { how: "exit", code: 1 }, describeResult(result));
  await assertRolledBack(joiner);
  await cluster.network.heal();
  await cluster.waitHealthy();
  assert.equal((await joiner.status())?.mysql.serverUuid, before);
}
