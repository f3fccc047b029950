/**
 * Measures the idle cost of agents on hosts with a virtual IP, which the leader renews with every
 * heartbeat round. They run from source, so only CPU time and wake-ups are comparable with
 * `bench/idle.ts`.
 *
 *     deno run -A tests/live/support/idle_bench.ts
 */
import { readMeter, useOf } from "../../../bench/process_use.ts";
import { print } from "../../../cmd/real/print.ts";
import { pause } from "../../../lib/real_clock.ts";
import { HostsLab } from "./hosts_lab.ts";

const settledMs = 45_000;
const measuredMs = 30_000;

await using lab = await HostsLab.open();
const leader = await lab.leader(settledMs);
await pause(settledMs);
const lines = await Promise.all(lab.nodes.map(async (node) => {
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
if (await lab.leader(settledMs) !== leader) {
  throw new Error("The leader changed, so the cluster was not idle");
}
print({ stdout: lines.join(""), stderr: "" });
