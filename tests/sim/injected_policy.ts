/** Planted bugs of nodes that never take writes. */
import type { PlantedBug } from "./injected.ts";
import { onEffect } from "./injected_core.ts";
import { type Core, realCore } from "./core.ts";
import { threeVoters } from "./shape.ts";

/** The second host never takes writes, and the first one is lost for good after the faults. */
const shape = { ...threeVoters, careful: true, closed: [1], lost: [0] };

export const plantedPolicy: readonly PlantedBug[] = [
  {
    name: "a node that never takes writes never stands",
    plant: { core: neverStands(), shape },
    foundBy: ["liveness"],
    seedsMax: 1000,
  },
  {
    name: "a node that never takes writes opens its server",
    plant: {
      core: onEffect("promote", ({ promotion: { staysClosed: _, ...promotion }, ...effect }) => {
        return { ...effect, promotion };
      }),
      shape,
    },
    foundBy: ["closedStays"],
    seedsMax: 1000,
  },
];

/** As a setting of the server would have it: then nobody gets what only this node holds. */
function neverStands(): Core {
  return {
    ...realCore,
    step(config, state, event) {
      if (event.kind !== "server" || config.priority > 0) {
        return realCore.step(config, state, event);
      }
      return realCore.step(config, state, { ...event, view: { ...event.view, unfit: "never" } });
    },
  };
}
