/**
 * Injected bugs: small mutations of the core, its settings, or the agent's procedures. Finding them
 * shows that the simulator can detect real bugs.
 */
import type { Effect } from "../../raft/model/effect.ts";
import type { Event } from "../../raft/model/event.ts";
import type { Position } from "../../raft/model/types.ts";
import type { CheckerName } from "./checkers.ts";
import type { Flaws } from "./flaws.ts";
import {
  onEffect,
  onMessage,
  withDisk,
  withEffects,
  withEvents,
  withPositions,
} from "./injected_core.ts";
import {
  busyHandover,
  forgottenReceipt,
  restartAfterFreeze,
  restartInPromotion,
  slowFreeze,
  slowPromotion,
} from "./injected_faults.ts";
import type { RunOptions } from "./world.ts";

export interface InjectedBug {
  /** A description of the bug. */
  readonly name: string;
  readonly options: RunOptions;
  /** The checkers that may find it. */
  readonly foundBy: readonly CheckerName[];
  /** The bug may also show as a gap in a server's GTID set, which the model rejects. */
  readonly leavesGap?: boolean;
  /** It must be found within this many seeds. */
  readonly seedsMax: number;
}

export const basicBugs: readonly InjectedBug[] = [
  {
    name: "messages are sent before the state is on disk",
    options: {
      core: withEffects((effects) => [...effects.filter(isMessage), ...effects.filter(isLocal)]),
    },
    foundBy: ["persistBeforeSend"],
    seedsMax: 5,
  },
  {
    name: "a restart forgets the vote",
    options: { core: withDisk((durable) => ({ ...durable, votedFor: null })) },
    foundBy: ["durableNeverGoesBack", "oneVoteATerm", "oneLeaderATerm"],
    seedsMax: 1500,
  },
  {
    name: "a restart forgets the promised set",
    options: { core: withDisk((durable) => ({ ...durable, promised: "" as Position })) },
    foundBy: ["durableNeverGoesBack"],
    seedsMax: 300,
  },
  {
    name: "every position contains every other",
    options: { configure: withPositions({ contains: () => true }) },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 600,
  },
  {
    name: "term markers are ignored",
    options: { configure: withPositions({ markerTerm: () => 0 }) },
    foundBy: ["liveness", "acknowledgedIsKept"],
    seedsMax: 1000,
  },
  {
    name: "a refusal counts as a vote",
    options: {
      core: onMessage("voteReply", (reply) => ({ ...reply, granted: "yes", refused: null })),
    },
    foundBy: ["acknowledgedIsKept", "oneLeaderATerm", "oneAcknowledger", "invariant"],
    seedsMax: 300,
  },
  {
    name: "a conditional vote counts fully",
    options: {
      core: onMessage(
        "voteReply",
        (reply) => reply.granted === "conditional" ? { ...reply, granted: "yes" } : reply,
      ),
      forgetful: true,
      aim: forgottenReceipt,
    },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 1000,
  },
  {
    name: "a restarted server is believed to have kept everything",
    options: { core: withEvents(forgetNothing), forgetful: true, aim: forgottenReceipt },
    foundBy: ["acknowledgedIsKept", "liveness"],
    seedsMax: 1000,
  },
  {
    name: "commits wait for one acknowledgement less than needed",
    options: {
      core: onEffect("promote", (effect) => {
        const { promotion } = effect;
        return { ...effect, promotion: { ...promotion, k: promotion.k - 1 } };
      }),
    },
    foundBy: ["acknowledgedIsKept", "oneAcknowledger"],
    seedsMax: 300,
  },
  flawed("bootsOpen", ["oneAcknowledger", "acknowledgedIsKept"], { seedsMax: 300 }),
  flawed("bootsReplicating", ["oneAcknowledger", "acknowledgedIsKept", "liveness"], {
    seedsMax: 1000,
    aim: restartAfterFreeze,
  }),
  flawed("freezeLeavesReceiver", ["oneAcknowledger", "acknowledgedIsKept", "liveness"], {
    seedsMax: 300,
  }),
  flawed("heldIsExecuted", ["acknowledgedIsKept", "liveness", "invariant"], { seedsMax: 300 }),
  flawed("freezeReadsFirst", ["acknowledgedIsKept", "liveness"], {
    seedsMax: 1000,
    aim: slowFreeze,
  }),
  flawed("fenceReleasesFirst", ["oneAcknowledger", "acknowledgedIsKept"], { seedsMax: 1000 }),
  flawed("fenceStopsCleanly", ["acknowledgedIsKept"], { seedsMax: 1000 }),
  flawed("fenceForgetsLate", ["oneAcknowledger", "acknowledgedIsKept", "liveness"], {
    seedsMax: 1000,
    aim: slowPromotion,
  }),
  flawed("fenceKeepsScope", ["oneAcknowledger", "acknowledgedIsKept", "liveness"], {
    seedsMax: 1000,
  }),
  flawed("opensWithoutSemiSync", ["acknowledgedIsKept", "oneAcknowledger"], { seedsMax: 100 }),
  flawed("opensBeforeApplied", ["acknowledgedIsKept", "liveness"], { seedsMax: 1000 }),
  flawed("closeReadsEarly", ["acknowledgedIsKept", "oneAcknowledger", "liveness"], {
    seedsMax: 1000,
    aim: busyHandover,
  }),
  flawed("neverNudges", ["liveness"], { seedsMax: 1000 }),
  flawed("reconnects", ["oneAcknowledger", "acknowledgedIsKept"], {
    seedsMax: 1000,
    aim: restartInPromotion,
  }),
];

function flawed(
  flaw: keyof Flaws,
  foundBy: readonly CheckerName[],
  found: { readonly seedsMax: number; readonly aim?: RunOptions["aim"] },
): InjectedBug {
  const { seedsMax, aim } = found;
  const flaws = { [flaw]: true };
  return { name: flaw, options: aim ? { flaws, aim } : { flaws }, foundBy, seedsMax };
}

function isMessage(effect: Effect): boolean {
  return effect.kind === "send" || effect.kind === "reply";
}

function isLocal(effect: Effect): boolean {
  return !isMessage(effect);
}

function forgetNothing(event: Event): Event {
  if (event.kind !== "server") return event;
  const nothing = {
    relayLogDiscarded: null,
    processRestartForgets: null,
    hostRestartForgets: null,
  };
  return { ...event, view: { ...event.view, ...nothing } };
}
