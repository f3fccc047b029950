/** Upgrades clusters of 0.9.0 that have the fast timing, which was its default. */
import assert from "node:assert/strict";
import type { MemberTiming } from "../../../agent/config/timing.ts";
import { run } from "../../../lib/process.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { assertSafe, isWritable } from "../../../sandbox/safety.ts";
import { program } from "../../lab/checkout.ts";
import { AddressSampler } from "../../lab/hosts/address_sampler.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { isolated } from "../../lab/hosts/network_faults.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable } from "../../programs.ts";
import { testWithHosts } from "../support/hosts.ts";
import { releasedProgram, whyReleaseMissing } from "../support/releases.ts";
import { switchOverTo } from "../support/switchover.ts";
import { waitCountOf } from "../support/wait_count.ts";
import { crashPrimary, upgrade, withoutOutage, withoutTiming } from "./upgrade_steps.ts";

const missing = await whyReleaseMissing("0.9.0");

await testWithHosts("mixed timings are safe during an upgrade", async (test) => {
  await using cluster = await startCluster({
    hosts: "namespace",
    program: await releasedProgram("0.9.0"),
    timing: "fast",
    // With this hook, the fence follows the end of the lease without a grace period.
    edit: (config) => config.replace("[raft]\n", '$&leader-stop-command = "true"\n'),
  });
  const { primary, replica: upgraded, other } = await cluster.roles();
  const write = async () => {
    await using workload = cluster.startWorkload({ endpoint: cluster.vipEndpoint });
    await workload.waitForWrites();
  };

  await test.step("an upgraded member can lead, and no member warns", async () => {
    await write();
    await upgradeWithVip(cluster, upgraded);
    await switchOverTo(cluster, upgraded);
    await assertNoWarning(cluster);
  });

  await test.step("isolated, it loses its address and its writes before the election", async () => {
    await using sampler = await AddressSampler.start(cluster.network.hosts, cluster.vip);
    const isolatedAt = performance.now();
    await cluster.network.fault(isolated(upgraded.host.name));
    const successor = await cluster.waitForPrimary({ except: upgraded });
    const isStillWritable = await isWritable(upgraded);
    await cluster.waitFor(() => successor.host.has(cluster.vip));
    await write();
    await cluster.waitFor(async () => !await upgraded.host.has(cluster.vip));
    await cluster.network.heal();
    assertSafe(sampler.overlapMs(isolatedAt) === 0, `two holders: ${sampler.describe(isolatedAt)}`);
    assertSafe(!isStillWritable, "two servers were writable");
  });

  await test.step("after the last upgrade it has the standard lease, without a restart", async () => {
    await cluster.waitHealthy();
    await switchOverTo(cluster, upgraded);
    await upgradeWithVip(cluster, primary);
    await assertNoWarning(cluster);
    assert.ok(await lifetimeSeconds(upgraded, cluster.vip) <= 1);
    await upgradeWithVip(cluster, other);
    await cluster.waitFor(async () => await lifetimeSeconds(upgraded, cluster.vip) === 2);
    await assertNoWarning(cluster);
    await cluster.assertNothingLost();
  });
}, missing);

Deno.test(skippable("unchanged files without a timing get the standard one", missing), async () => {
  const old = await releasedProgram("0.9.0");
  await using cluster = await startCluster({ program: old, edit: withoutTiming });
  const { primary, replicas } = await cluster.roles();
  assert.deepEqual(await electionTimeouts(cluster), [1_000, 1_000, 1_000]);

  await withoutOutage(cluster, async () => {
    for (const node of [...replicas, primary]) await upgrade(cluster, node);
    await cluster.waitFor(async () =>
      (await electionTimeouts(cluster)).every((ms) => ms === 3_000)
    );
  });
  const workload = cluster.startWorkload({ everyMs: 50 });
  await crashPrimary(cluster);
  await workload.waitForWrites(10);
  await cluster.assertNothingLost();
});

Deno.test(
  skippable("a pair stays fast and asynchronous if that is set first", missing),
  async () => {
    const old = await releasedProgram("0.9.0");
    // The file must have the timeout: `config set` of 0.9.0 does not write a value that is its default.
    await using cluster = await startCluster({ size: 2, program: old, timing: "fast" });
    const primary = await cluster.waitForPrimary();
    const replica = cluster.nodes.find((node) => node !== primary)!;
    await primary.xenonOk("config", "set", "raft.min-acknowledgements", "0", "--cluster", "--yes");

    await withoutOutage(cluster, async () => {
      for (const node of [replica, primary]) await upgrade(cluster, node);
    });
    assert.deepEqual(await electionTimeouts(cluster), [1_000, 1_000]);
    assert.equal(await waitCountOf(primary), 0);

    await replica.kill();
    const workload = cluster.startWorkload({ everyMs: 50 });
    await workload.waitForWrites(10);
    await replica.startAgent();
    await cluster.waitHealthy();
    await cluster.assertNothingLost();
  },
);

/** What each running agent uses. */
function electionTimeouts({ nodes }: Cluster): Promise<readonly number[]> {
  return Promise.all(nodes.map(async (node) => {
    const { config } = await node.call("node.introduce") as { config: MemberTiming };
    return config.electionMs;
  }));
}

/** The previous release needs an election timeout for a virtual IP, so that key goes now. */
async function upgradeWithVip(cluster: NamespaceCluster, node: NamespaceNode): Promise<void> {
  await node.stopAgent("SIGTERM");
  const config = Deno.readTextFileSync(node.configPath);
  Deno.writeTextFileSync(node.configPath, withoutTiming(config));
  Object.assign(node.setup, { program });
  await node.startAgent(program);
  await cluster.waitHealthy();
}

/** Waits until each member has compared its settings with those of all others. */
async function assertNoWarning({ nodes }: NamespaceCluster): Promise<void> {
  const now = new Date().toISOString();
  for (const node of nodes) {
    const { troubles } = await node.waitForStatus(({ lastSeen }) =>
      nodes.every(({ id }) => (lastSeen?.[id] ?? "") > now)
    );
    assert.deepEqual(troubles.filter(({ name }) => name === "settings_differ"), []);
  }
}

async function lifetimeSeconds({ host }: NamespaceNode, address: string): Promise<number> {
  const command = ["ip", "-n", host.namespace, "-o", "address", "show", "to", address];
  const { stdoutTail } = await run(command, { deadlineMs: 10_000 });
  return Number(/valid_lft (\d+)sec/.exec(stdoutTail)?.[1]);
}
