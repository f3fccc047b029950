/** Witnesses that operators add to, replace in and remove from a running cluster. */
import type { Random } from "./random.ts";
import type { Fault } from "./faults.ts";
import type { Shape } from "./shape.ts";

type Size = Pick<Shape, "hosts" | "founders" | "witness" | "lateWitnesses">;

const latePart = 0.12;
const changesMax = 8;
const sizes: readonly Size[] = [
  { hosts: 3, founders: 2, witness: null, lateWitnesses: [2] },
  { hosts: 3, founders: 2, witness: null, lateWitnesses: [2] },
  { hosts: 4, founders: 2, witness: null, lateWitnesses: [2, 3] },
  { hosts: 4, founders: 3, witness: 2, lateWitnesses: [3] },
  { hosts: 4, founders: 2, witness: null, lateWitnesses: [3] },
  { hosts: 5, founders: 4, witness: null, lateWitnesses: [4] },
  { hosts: 6, founders: 5, witness: 4, lateWitnesses: [5] },
];

/** Changes the cluster's shape if witnesses join later. */
export function withLateWitnesses(random: Random, shape: Shape, wanted?: boolean): Shape {
  if (!(wanted ?? random.chance(latePart))) return shape;
  const size = random.pick(sizes);
  return { ...shape, ...size, idle: [], lost: [], fresh: false, changes: random.chance(0.5) };
}

/** The operator actions on those witnesses. */
export function drawWitnessChanges(
  random: Random,
  shape: Shape,
  untilMs: number,
): readonly Fault[] {
  const { lateWitnesses, witness } = shape;
  if (lateWitnesses.length === 0) return [];
  const all = witness === null ? lateWitnesses : [witness, ...lateWitnesses];
  const removes = random.pick([0, 0.2, 0.5]);
  return Array.from({ length: 1 + random.below(changesMax) }, (): Fault => {
    const aimed = random.chance(0.3);
    return {
      kind: random.chance(removes) ? "remove" : "addWitness",
      when: {
        at: random.between(300, untilMs - 1000),
        on: aimed ? random.pick(["persist", "role", "promoteStep", "waiting"]) : null,
        count: 1 + random.below(5),
      },
      node: random.pick(all),
      other: 0,
      forMs: 0,
    };
  });
}
