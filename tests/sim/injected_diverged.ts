/** Injected bugs around a replica that keeps rewound transactions; see raft/diverged.ts. */
import type { Random } from "./random.ts";
import type { Fault } from "./faults.ts";
import type { PlantedBug } from "./injected.ts";
import { withEvents } from "./injected_core.ts";
import { fault, passing } from "./injected_faults.ts";
import { threeVoters } from "./shape.ts";
import type { RunOptions } from "./world.ts";

/**
 * A leader's last commits reach only a replica whose agent is down. Later the next leader dies too.
 */
function strayFollower(dice: Random): readonly Fault[] {
  const at = dice.between(3000, 3500);
  const second = at + dice.between(5500, 7500);
  return [
    fault("takeover", { at: 2000, node: 0, forMs: 0 }),
    fault("agentCrash", { at, node: 1, forMs: second - at + dice.between(-700, 300) }),
    ...[2, 3, 4].map((node) => fault("isolate", { at, node, forMs: 300 })),
    fault("serverCrash", { at: at + 200, node: 0, forMs: 500 }),
    fault(dice.pick(["bothCrash", "powerLoss"]), { at: second, node: "leader", forMs: 3000 }),
    // Often before its marker.
    ...dice.chance(0.5)
      ? [passing("serverCrash", { on: "promoteStep", at: second, count: 1 + dice.below(3) }, 2000)]
      : [],
  ];
}

/** Five voters, one of which diverges. */
export const withStray: RunOptions = {
  aim: strayFollower,
  takesBack: true,
  shape: { ...threeVoters, hosts: 5, founders: 5 },
};

export const plantedStray: readonly PlantedBug[] = [{
  name: "a relayed term marker counts like a checked one",
  plant: {
    ...withStray,
    core: withEvents((event) => {
      if (event.kind !== "received" || !("checked" in event.envelope.message)) return event;
      const { checked: _, ...message } = event.envelope.message;
      return { ...event, envelope: { ...event.envelope, message } };
    }),
  },
  foundBy: ["neverMixed", "liveness"],
  seedsMax: 200,
}];
