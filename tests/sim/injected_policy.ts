/** Injected bugs around nodes that must stay read-only. */
import type { InjectedBug } from "./injected.ts";
import { onEffect } from "./injected_core.ts";
import { type Core, realCore } from "./core.ts";
import { threeVoters } from "./shape.ts";

/** The second host must stay read-only, and the first is permanently lost after the faults. */
const shape = { ...threeVoters, careful: true, closed: [1], lost: [0] };

export const policyBugs: readonly InjectedBug[] = [
  {
    name: "a read-only node never campaigns",
    options: { core: neverStands(), shape },
    foundBy: ["liveness"],
    seedsMax: 1000,
  },
  {
    name: "a read-only node is made writable",
    options: {
      core: onEffect("promote", ({ promotion: { staysReadOnly: _, ...promotion }, ...effect }) => {
        return { ...effect, promotion };
      }),
      shape,
    },
    foundBy: ["closedStays"],
    seedsMax: 1000,
  },
];

/** Bars the node from campaigning, so transactions that only it has never reach the others. */
function neverStands(): Core {
  return {
    ...realCore,
    step(config, state, event) {
      if (event.kind !== "server" || config.priority > 0) {
        return realCore.step(config, state, event);
      }
      return realCore.step(config, state, {
        ...event,
        view: { ...event.view, ineligible: "never" },
      });
    },
  };
}
