/**
 * Measures the idle cost of agents on hosts with a virtual IP, which the leader renews with every
 * heartbeat round. They run from source, so only CPU time and wake-ups are comparable with
 * `bench/idle.ts`.
 *
 *     deno run -A bench/idle_vip.ts
 */
import { startCluster } from "../lab/start_cluster.ts";
import { readMeter, useOf } from "./process_use.ts";
import { print } from "../cmd/real/terminal.ts";
import { pause } from "../lib/real_clock.ts";

const settledMs = 45_000;
const measuredMs = 30_000;

await using cluster = await startCluster({ hosts: "namespace", ownDisks: true });
const leader = await cluster.waitForPrimary();
await pause(settledMs);
const lines = await Promise.all(cluster.nodes.map(async (node) => {
  const pid = node.agentPid;
  if (pid === null) throw new Error("An agent has ended");
  const first = readMeter(pid);
  await pause(measuredMs);
  const { processorPercent, wakeUpsPerSecond } = useOf([first, readMeter(pid)]);
  return `${node === leader ? "leader  " : "follower"}  ${
    processorPercent.toFixed(2)
  } % of a core, ` +
    `${wakeUpsPerSecond.toFixed(0)} wake-ups a second\n`;
}));
if (await cluster.waitForPrimary() !== leader) {
  throw new Error("The leader changed, so the cluster was not idle");
}
print({ stdout: lines.join(""), stderr: "" });
