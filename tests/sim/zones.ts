/** Two zones of one or two servers each, and a witness in a third; see raft/membership/reduction.ts. */
import type { Fault, FaultKind } from "./faults.ts";
import { fault } from "./injected_faults.ts";
import type { Random } from "./random.ts";
import { plainShape, type Shape } from "./shape.ts";

/** The witness is the last of the initial members. */
export function zoneShape(serversPerZone: number) {
  const witness = 2 * serversPerZone;
  const founders = witness + 1;
  const minAcknowledgements = Math.min(1, serversPerZone - 1);
  return { ...plainShape, hosts: founders, founders, witness, idle: [], minAcknowledgements };
}

/** Some clusters have a further host, and operators who change the members. */
export function drawZoneShape(random: Random, drawn: Shape): Shape {
  const shape = zoneShape(random.pick([1, 1, 1, 1, 2, 2, 2, 2, 3]));
  const changes = random.chance(0.35);
  return { ...drawn, ...shape, hosts: shape.hosts + Number(changes), changes };
}

/** The servers of zone 0 or 1. */
export function zoneOf(witness: number, zone: number): readonly number[] {
  return Array.from({ length: witness / 2 }, (_, place) => 2 * place + zone);
}

type Period = { readonly at: number; readonly forMs: number };

/** Cuts all links between two groups of hosts. */
export function partition(
  ones: readonly number[],
  others: readonly number[],
  period: Period,
): Fault[] {
  const cut = (node: number, other: number) => ({
    ...fault("cutOneWay", { ...period, node }),
    other,
  });
  return ones.flatMap((one) => others.flatMap((other) => [cut(one, other), cut(other, one)]));
}

const zoneFaults = ["power", "isolated", "split", "servers", "planned"] as const;

/** Zones fail, also in turn. The witness restarts, and rarely a member loses its state file. */
export function drawZoneFaults(random: Random, witness: number, untilMs: number): readonly Fault[] {
  const period = () => ({
    at: random.between(1500, untilMs - 1500),
    forMs: random.between(300, random.pick([1500, 3000, 7000])),
  });
  const ofZones = Array.from({ length: 1 + random.below(4) }, () => {
    const zone = random.below(2);
    const here = zoneOf(witness, zone);
    const there = zoneOf(witness, 1 - zone);
    const during = period();
    const each = (kind: FaultKind, at = during.at) =>
      here.map((node) => fault(kind, { ...during, at, node }));
    switch (random.pick(zoneFaults)) {
      case "power":
        return each("powerLoss");
      case "isolated":
        return partition(here, [...there, witness], during);
      case "split":
        return partition(here, there, during);
      case "servers":
        return each("serverCrash");
      case "planned":
        return [...each("planStop", during.at - 300), ...each("serverCrash")];
    }
  });
  const restarts = Array.from(
    { length: random.below(3) },
    () =>
      fault(random.pick(["agentCrash", "powerLoss"]), {
        ...period(),
        forMs: random.between(10, 900),
        node: witness,
      }),
  );
  const node = random.pick([witness, random.below(witness)]);
  const lost = random.chance(0.1) ? [fault("stateLost", { ...period(), forMs: 100, node })] : [];
  return [...ofZones.flat(), ...restarts, ...lost];
}
