/** Injected bugs around errant transactions; see raft/data/errant.ts. */
import type { Random } from "./random.ts";
import type { Fault } from "./faults.ts";
import type { InjectedBug } from "./injected.ts";
import { onEffect, withEvents } from "./injected_core.ts";
import { fault } from "./injected_faults.ts";
import { threeVoters } from "./shape.ts";
import type { RunOptions } from "./world.ts";

/** Host 0 leads; host 1 diverges, and alone receives the last writes before the primary's host is lost. */
function divergedAhead(random: Random): readonly Fault[] {
  const at = random.between(4500, 6000);
  return [
    fault("takeover", { at: 2000, node: 0, forMs: 0 }),
    fault("localWrite", { at: 3500, node: 1, forMs: 0 }),
    fault("isolate", { at: at - 400, node: 2, forMs: 600 }),
    fault("powerLoss", { at, node: 0, forMs: 6000 }),
  ];
}

/** The same, but the GTID is accepted as empty while host 2 is away, and a switchover to host 1 is tried. */
function acceptedUnverified(random: Random): readonly Fault[] {
  return [
    fault("takeover", { at: 2000, node: 0, forMs: 0 }),
    fault("localWrite", { at: 3500, node: 1, forMs: 0 }),
    fault("powerLoss", { at: 3600, node: 2, forMs: random.between(2500, 4000) }),
    fault("acceptErrant", { at: 4000, node: 1, forMs: 0 }),
    fault("takeover", { at: 5500, node: 1, forMs: 0 }),
  ];
}

/** Host 2 has the empty transaction, host 1 the later writes, and the primary dies before host 1 knows. */
function acceptedInCrash(random: Random): readonly Fault[] {
  const at = random.between(4500, 6000);
  return [
    fault("takeover", { at: 2000, node: 0, forMs: 0 }),
    fault("localCommit", { at: 3500, node: 1, forMs: 0 }),
    fault("acceptErrant", { at: at - 500, node: 1, forMs: 0 }),
    fault("isolate", { at: at - 300, node: 2, forMs: 500 }),
    fault("powerLoss", { at, node: 0, forMs: 60_000 }),
  ];
}

/** Errant transactions, acceptances and failures in any order. Every server is accepted in the end. */
export function errantMix(random: Random): readonly Fault[] {
  const any = (kinds: readonly Fault["kind"][], count: number) =>
    Array.from({ length: count }, () => ({
      kind: random.pick(kinds),
      at: random.between(2500, 10_000),
      node: random.chance(0.3) ? "leader" as const : random.below(5),
      forMs: random.between(100, 3000),
    }));
  const writes = any(["localWrite", "localWrite", "acceptErrant", "forceErrant"], 6);
  const others = any(
    ["powerLoss", "serverCrash", "bothCrash", "isolate", "takeover", "slowApplier"],
    5,
  );
  // The model lacks the poll that a real agent makes before a switchover.
  const isTooSoon = ({ kind, at }: typeof others[number]) =>
    kind === "takeover" && writes.some((write) => Math.abs(at - write.at) < 300);
  return [
    ...[...writes, ...others.filter((one) => !isTooSoon(one))].map((one) => fault(one.kind, one)),
    ...[0, 1, 2, 3, 4].map((node) => fault("forceErrant", { at: 11_500, node, forMs: 0 })),
  ];
}

const ahead: RunOptions = { aim: divergedAhead, shape: threeVoters };

export const errantBugs: readonly InjectedBug[] = [
  {
    name: "a replica fetches the errant transactions of a leader",
    options: { ...ahead, flaws: { skipsNothing: true } },
    foundBy: ["errantStays"],
    seedsMax: 20,
  },
  {
    name: "a diverged node is made writable",
    options: {
      ...ahead,
      core: onEffect("promote", (effect) => {
        const { staysReadOnly: _, ...promotion } = effect.promotion;
        return { ...effect, promotion };
      }),
    },
    foundBy: ["divergedStaysReadOnly"],
    seedsMax: 20,
  },
  {
    name: "an empty transaction on the primary counts as a repair",
    options: { aim: acceptedUnverified, shape: threeVoters, flaws: { forgetsAccepted: true } },
    foundBy: ["divergedStaysReadOnly", "errantStays"],
    seedsMax: 20,
  },
  {
    name: "a candidate seems to lack its own errant transactions",
    options: {
      aim: acceptedInCrash,
      shape: { ...threeVoters, lost: [0] },
      core: withEvents((event) => {
        if (event.kind !== "received" || !("errantSet" in event.envelope.message)) return event;
        const { errantSet: _, ...message } = event.envelope.message;
        return { ...event, envelope: { ...event.envelope, message } };
      }),
    },
    foundBy: ["liveness"],
    seedsMax: 40,
  },
];
