/** The members with which an assembled cluster starts. */
import type { Settings } from "./member.ts";

const witness = { "raft.witness": true };
const inZones = (...zones: string[]) => zones.map((zone) => ({ "raft.zone": zone }));
const thirdZone = { ...witness, "raft.zone": "c" };

/** Each member's settings. The first member is the primary, and a witness is the last. */
export const layouts = {
  "2": [{}, {}],
  "3": [{}, {}, {}],
  "4": [{}, {}, {}, {}],
  "5": [{}, {}, {}, {}, {}],
  "7": [{}, {}, {}, {}, {}, {}, {}],
  "2+witness": [{}, {}, witness],
  "4+witness": [{}, {}, {}, {}, witness],
  "1+1+witness": [...inZones("a", "b"), thirdZone]
    .map((settings) => ({ ...settings, "raft.min-acknowledgements": 0 })),
  "2+2+witness": [...inZones("a", "b", "a", "b"), thirdZone],
} as const satisfies Record<string, readonly Settings[]>;

export type Layout = keyof typeof layouts;
