/** Runs with the standard timing, whose faults must not change the primary. */
import assert from "node:assert/strict";
import { parseConfig } from "../../agent/config/config.ts";
import { protocolConfig } from "../../agent/config/running_config.ts";
import { standardTiming } from "../../agent/config/timing.ts";
import type { Fault } from "./faults.ts";
import { fault, passing } from "./injected_faults.ts";
import type { Random } from "./random.ts";
import type { RunOptions } from "./world.ts";

/** The first election is over by then. */
const stableFromMs = 6_500;
/** Leaves room for the slowest restart. */
const faultsEndMs = 15_000;

const timing = standardTimers();

/** The timers that an agent derives from the standard election timeout. */
function standardTimers() {
  const read = parseConfig(`[raft]\nelection-timeout = ${standardTiming.electionMs}`);
  assert.ok(read.kind === "config");
  const { heartbeatMs, electionMs, leaseMs, graceMs, restartMs, requestMs } = protocolConfig(
    read.config,
  );
  return { heartbeatMs, electionMs, leaseMs, graceMs, restartMs, requestMs };
}

type Disturbance = (random: Random, nodes: readonly number[]) => readonly Fault[];

export function stableRun(disturbance: Disturbance, voters = 3): RunOptions {
  const nodes = Array.from({ length: voters }, (_, index) => index);
  return {
    shape: { hosts: voters, founders: voters, idle: [] },
    priorities: false,
    forcesFailover: false,
    timing,
    stableFromMs,
    faultsEndMs,
    aim: (random) => disturbance(random, nodes),
  };
}

/** Any links or agents fail for up to 2 s, twice. */
export const shortDisturbances: Disturbance = (random, nodes) =>
  [stableFromMs, stableFromMs + 3_300].flatMap((at) => {
    const kind = random.pick(["isolate", "isolateAgent", "agentPause", "agentCrash"] as const);
    return nodes.filter(() => random.chance(0.6))
      .map((node) =>
        fault(kind, { at, node, forMs: random.pick([random.between(50, 2_000), 2_000]) })
      );
  });

/** The leader's agent needs longer than the election timeout to return. */
export const slowRestart: Disturbance = (random) => [
  fault(random.pick(["restart", "agentCrash"]), {
    at: stableFromMs,
    node: "leader",
    forMs: random.between(4_000, 7_000),
  }),
];

/** No two agents have contact for longer than the election timeout, so none can be elected. */
export const totalOutage: Disturbance = (random, nodes) => {
  const kind = random.pick(["isolate", "isolateAgent", "agentPause", "restart"] as const);
  const forMs = random.between(4_200, 5_400);
  return nodes.map((node) => fault(kind, { at: stableFromMs, node, forMs }));
};

/** The leader is frozen during a renewal of the virtual IP, until just after its lease has ended. */
export const lateRenewal: Disturbance = (random) => {
  const when = { on: "address", at: stableFromMs, count: 1 } as const;
  return [passing("agentPause", when, timing.leaseMs + random.between(0, 200))];
};
