/** The virtual IP stays up while xenon adopts a primary that has it, and after `xenon cluster release`. */
import assert from "node:assert/strict";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { workloadSchema } from "../../../sandbox/workload.ts";
import { pause } from "../../../lib/real_clock.ts";
import { testWithHosts } from "../support/hosts.ts";
import { refusalOf, waitMs } from "./adoption_checks.ts";
import { startApplication } from "../support/existing_topology.ts";
import { hostInterface } from "../../lab/hosts/network.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { naming } from "../support/reports.ts";

/** Longer than the lease of the address during a pause. */
const leasesMs = 12_000;

await testWithHosts("clients on the virtual IP notice no adoption and no release", async (test) => {
  await using cluster = await startCluster({ hosts: "namespace", bootstrap: false });
  const adopted =
    await test.step("a virtual IP on the primary is adopted without a gap, and fails over", () =>
      adopt(cluster));
  if (!adopted) return;
  await test.step("it stays after a switchover and a release, whatever happens to the agents", () =>
    release(cluster));
});

/** An operator has added the address by hand. */
async function adopt(cluster: NamespaceCluster): Promise<void> {
  const [db1, primary, db3] = cluster.nodes;
  assert.ok(db1 !== undefined && primary !== undefined && db3 !== undefined);
  const ip = async ({ host }: NamespaceNode, ...words: string[]) =>
    outputOf(await host.run(["ip", "-oneline", "addr", ...words], { deadlineMs: waitMs }));
  const vip = [`${cluster.vip}/24`, "dev", hostInterface, "label", `${hostInterface}:1`];

  const add = () => db3.xenon(["cluster", "add", `${db1.id},${primary.id}`]);
  await primary.sql("SET GLOBAL read_only = OFF");
  await primary.sql(...workloadSchema(cluster.account));
  await ip(db1, "add", ...vip);
  await cluster.startAgents();
  assert.match(
    refusalOf(await add()),
    naming(`${cluster.vip}`, db1.id, primary.id, "[vip] address"),
  );
  await ip(db1, "del", ...vip);
  await ip(primary, "add", ...vip);
  await using writer = await startApplication(cluster, cluster.vipEndpoint);

  await primary.stopAgent("SIGTERM");
  await cluster.startAgents([primary]);
  assert.match(await ip(primary, "show", "to", cluster.vip), /\/24 .*valid_lft forever/);
  outputOf(await add());
  await waitFor(async () => {
    return /^[^\n]*\/32 .*valid_lft \d+sec[^\n]*\n$/.test(
      await ip(primary, "show", "to", cluster.vip),
    );
  }, "the address is a lease");
  await cluster.waitHealthy();
  await writer.stop();
  assert.deepEqual(writer.errors, []);

  await primary.signalServer("SIGKILL");
  const next = await cluster.waitForPrimary({ except: primary });
  assert.deepEqual([await next.host.has(cluster.vip), await primary.host.has(cluster.vip)], [
    true,
    false,
  ]);
  await cluster.waitHealthy();
  await assertSameData([next, ...cluster.nodes]);
}

async function release(cluster: NamespaceCluster): Promise<void> {
  const former = await cluster.waitForPrimary();
  await former.xenonOk("cluster", "status", "--wait");
  await former.xenonOk("cluster", "switchover");
  await former.xenonOk("cluster", "status", "--wait");
  const primary = await cluster.waitForPrimary({ except: former });
  await using writer = await startApplication(cluster, cluster.vipEndpoint);

  assert.match(
    await former.xenonOk("cluster", "release"),
    naming(`${cluster.vip}/24`, hostInterface),
  );
  for (const signal of ["SIGKILL", "SIGTERM"] as const) {
    await primary.startAgent();
    await waitFor(() => primary.isWritable());
    primary.signalAgent(signal);
    await primary.agentGone();
  }
  await pause(leasesMs);

  const listed = await primary.host.run(["ip", "-oneline", "addr"], { deadlineMs: waitMs });
  assert.match(listed.stdoutTail, new RegExp(`${cluster.vip}/.*valid_lft forever`));
  await writer.stop();
  assert.deepEqual(writer.errors, []);
  const accounts = await primary.sql("SELECT User FROM mysql.user WHERE User LIKE 'repl%'");
  assert.deepEqual(accounts, [{ User: "repl" }]);
  await assertSameData(cluster.nodes);
}
