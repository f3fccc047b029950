/** Runs in which some members have the standard timing and the others the fast one. */
import assert from "node:assert/strict";
import { readConfigText } from "../../agent/config/config.ts";
import { protocolConfig, RunningConfig } from "../../agent/config/running_config.ts";
import { fastTiming, type MemberTiming, standardTiming } from "../../agent/config/timing.ts";
import { fault } from "./injected_faults.ts";
import { threeVoters } from "./shape.ts";
import type { HostTiming, RunOptions } from "./world.ts";

const fast = { ...standardTiming, ...fastTiming, electionMs: fastTiming.electionMsWithVip };

/** What an agent derives from its own timing and that of the voters. */
function hostTiming(own: MemberTiming, voters: readonly MemberTiming[]): HostTiming {
  const read = readConfigText(`raft.election-timeout = ${own.electionMs}
vip = { address = "192.0.2.9", interface = "eth0" }`);
  assert.ok(read.kind === "config");
  const config = new RunningConfig(read);
  config.adaptTo(voters);
  const { heartbeatMs, electionMs, leaseMs, requestMs } = protocolConfig(config);
  return {
    timers: { heartbeatMs, electionMs, leaseMs, requestMs },
    addressMs: config.vip!.leaseMs,
    addressWaitMs: config.configured.vip!.leaseMs,
  };
}

/** The general mix of faults. */
export const mixedTimings: RunOptions = {
  // After a pause, a new leader waits for five leases of the virtual IP.
  extraRecoveryMs: 5 * standardTiming.vipLeaseMs,
  timings(random, hosts, flaws) {
    const voters = Array.from({ length: hosts }, () => random.pick([standardTiming, fast]));
    return voters.map((own) => ({
      ...hostTiming(own, voters),
      ...flaws.leaseIgnoresVoters && { timers: hostTiming(own, []).timers },
      ...flaws.addressIgnoresVoters && { addressMs: hostTiming(own, []).addressMs },
    }));
  },
};

/** A switchover makes any member the primary, which is then isolated. */
export const isolatedAmongFaster: RunOptions = {
  ...mixedTimings,
  shape: threeVoters,
  aim: (random) => [
    fault("takeover", { at: 4_000, node: random.below(3), forMs: 0 }),
    fault("isolate", { at: 7_000, node: "leader", forMs: 5_000 }),
  ],
};
