/** Injected bugs around a replica that keeps rewound transactions; see raft/data/diverged.ts. */
import type { Random } from "./random.ts";
import type { Fault } from "./faults.ts";
import type { InjectedBug } from "./injected.ts";
import { withEvents } from "./injected_core.ts";
import { fault, passing } from "./injected_faults.ts";
import { threeVoters } from "./shape.ts";
import type { RunOptions } from "./world.ts";

/**
 * A leader's last commits reach only a replica whose agent is down. Later the next leader dies too.
 */
function strayFollower(random: Random): readonly Fault[] {
  const at = random.between(3000, 3500);
  const second = at + random.between(5500, 7500);
  return [
    fault("takeover", { at: 2000, node: 0, forMs: 0 }),
    fault("agentCrash", { at, node: 1, forMs: second - at + random.between(-700, 300) }),
    ...[2, 3, 4].map((node) => fault("isolate", { at, node, forMs: 300 })),
    fault("serverCrash", { at: at + 200, node: 0, forMs: 500 }),
    fault(random.pick(["bothCrash", "powerLoss"]), { at: second, node: "leader", forMs: 3000 }),
    // Often before its marker.
    ...random.chance(0.5)
      ? [
        passing("serverCrash", { on: "promoteStep", at: second, count: 1 + random.below(3) }, 2000),
      ]
      : [],
  ];
}

/** Five voters, one of which diverges. */
export const withStray: RunOptions = {
  aim: strayFollower,
  rewinds: true,
  shape: { ...threeVoters, hosts: 5, founders: 5 },
};

export const divergenceBugs: readonly InjectedBug[] = [{
  name: "a relayed term marker counts like a checked one",
  options: {
    ...withStray,
    core: withEvents((event) => {
      if (event.kind !== "received" || !("checked" in event.envelope.message)) return event;
      const latest = { term: Infinity, id: event.envelope.from, origin: "" };
      const message = { ...event.envelope.message, checked: [latest] };
      return { ...event, envelope: { ...event.envelope, message } };
    }),
  },
  foundBy: ["neverMixed", "liveness"],
  seedsMax: 200,
}];
