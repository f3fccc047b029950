/** Faults of the agent's own process, which show nothing about its server. */
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { must } from "../../lab/hosts/cleanup.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";

/** The runtime installs its handler half a second after the start. */
const handlerMs = 1_000;
const withoutFilesMs = 15_000;

async function assertIgnoresSignal(node: NamespaceNode, pid: number): Promise<void> {
  Deno.kill(pid, "SIGUSR1");
  await delay(handlerMs);
  assert.doesNotMatch(await must(node.host.command(["ss", "-Hltn"])), /:9229\b/);
  assert.match(Deno.readTextFileSync(`/proc/${pid}/status`), /^State:\s+[RSD]/m);
}

/** Connections arrive meanwhile, which the agent cannot accept. */
async function takeFileDescriptors(nodes: readonly NamespaceNode[]): Promise<void> {
  const setLimit = (limit: number) =>
    Promise.all(
      nodes.map((node) => must(["prlimit", `--pid=${node.agentPid}`, `--nofile=${limit}:`])),
    );
  await setLimit(3);
  for (const { address } of nodes) {
    using _ = await Deno.connect({ hostname: address.host, port: address.agentPort });
  }
  await delay(withoutFilesMs);
  await setLimit(4_096);
}

await testWithHosts("a fault of an agent does not touch its server", async (test) => {
  await using cluster = await startCluster({ hosts: "namespace", vip: false });
  const { primary, replica } = await cluster.roles();
  const workload = cluster.startWorkload({ endpoint: primary.mysql, everyMs: 50 });

  await test.step("SIGUSR1 opens no debugger port, and mysqld still gets it", async () => {
    await assertIgnoresSignal(primary, primary.agentPid!);
    const [program = "", ...args] = primary.host.command([
      ...primary.agentProgram,
      "__backup-worker",
    ]);
    await using worker = new Deno.Command(program, { args, stdin: "piped" }).spawn();
    await delay(5 * handlerMs);
    await assertIgnoresSignal(primary, worker.pid);
    await worker.stdin.close();
    await replica.xenonOk("mysql", "restart");
    const status = Deno.readTextFileSync(`/proc/${(await replica.serverProcess())?.pid}/status`);
    assert.equal(BigInt(`0x${/^SigIgn:\s+(\w+)/m.exec(status)?.[1]}`) & 0x200n, 0n);
  });

  await test.step("without file descriptors it kills nothing, and its port returns", async () => {
    await cluster.waitHealthy();
    const processes = () => Promise.all(cluster.nodes.map((node) => node.serverProcess()));
    const before = await processes();
    const term = (await primary.status())!.term;
    const earlier = replica.log().length;
    // The writers' first logins can exceed their 200 ms on a busy host.
    const earlierErrors = workload.errors.length;
    await takeFileDescriptors([primary, replica]);
    for (const node of [primary, replica]) await node.xenonOk("cluster", "status", "--wait");
    assert.equal(await cluster.waitHealthy(), primary);
    assert.deepEqual(await processes(), before);
    const logs = primary.log() + replica.log().slice(earlier);
    assert.doesNotMatch(logs, /Killing the server|has exited|emptied|free space/);
    assert.equal((await primary.status())?.term, term);
    assert.deepEqual(workload.errors.slice(earlierErrors), []);
  });
  await cluster.assertNothingLost();
});
