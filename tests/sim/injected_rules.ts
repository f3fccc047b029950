/**
 * Injected bugs in the rules for votes, membership, roles and switchovers; `injected.ts` has the
 * others.
 */
import { EMPTY_POSITION } from "../../raft/model/types.ts";
import type { InjectedBug } from "./injected.ts";
import {
  majorityOffByOne,
  movesVoteFirst,
  onEffect,
  onMessage,
  withDisk,
  withEvents,
  withoutWaitAfterRestart,
  withState,
} from "./injected_core.ts";
import {
  briefLeader,
  briefPowerLoss,
  deadRemoval,
  disabledElection,
  emptiedInFreeze,
  emptiedReceipt,
  forgottenReceipt,
  givenUpHandover,
  idleOnly,
  localCommits,
  looseReceipt,
  quickRestarts,
  renamedReceipt,
  restartedLeader,
  restartWithBacklog,
  returnOfTheOldList,
  slowGrowth,
  splitGrowth,
  twoFounders,
} from "./injected_faults.ts";
import { policyBugs } from "./injected_policy.ts";
import { threeVoters } from "./shape.ts";
import { compactPositions } from "./transactions.ts";

export const ruleBugs: readonly InjectedBug[] = [
  ...policyBugs,
  {
    name: "a rewound server keeps its UUID",
    options: { rewinds: true, flaws: { rewindKeepsUuid: true } },
    foundBy: ["numberedOnce", "acknowledgedIsKept"],
    seedsMax: 300,
  },
  {
    name: "a former leader rewinds before a later leader is known",
    options: {
      rewinds: true,
      flaws: { rewindsEarly: true },
      shape: threeVoters,
      aim: quickRestarts,
    },
    // Transactions that InnoDB has committed survive a rewind. The bug harms replicas that received
    // the rest and cannot follow.
    foundBy: ["acknowledgedIsKept", "liveness"],
    leavesGap: true,
    seedsMax: 300,
  },
  {
    name: "an election is won with one vote less than a majority",
    options: { core: majorityOffByOne },
    foundBy: ["acknowledgedIsKept", "oneLeaderATerm", "oneAcknowledger", "liveness"],
    seedsMax: 300,
  },
  {
    name: "a transfer grant counts as a vote",
    options: {
      core: onMessage("transferGrant", (grant) => ({
        ...grant,
        vote: grant.vote ?? {
          kind: "voteReply",
          term: grant.term + 1,
          granted: "yes",
          refused: null,
          termOfVoter: grant.term + 1,
          position: grant.until,
          membership: null,
          leaderSilentMs: 0,
        },
      })),
    },
    foundBy: ["acknowledgedIsKept", "oneLeaderATerm", "oneAcknowledger", "invariant"],
    seedsMax: 900,
  },
  {
    name: "an uncertain voter grants freely",
    options: {
      core: onEffect("reply", (effect) => {
        const { message } = effect;
        if (message.kind !== "voteReply" || message.granted !== "conditional") return effect;
        return { ...effect, message: { ...message, granted: "yes" } };
      }),
      forgetful: true,
      aim: forgottenReceipt,
    },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 1000,
  },
  {
    name: "a restart is judged by the settings of the new run",
    options: {
      core: withDisk((durable) => ({ ...durable, forgets: { process: null, host: null } })),
      aim: looseReceipt,
      shape: { ...threeVoters, careful: true },
    },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 1000,
  },
  {
    name: "a renamed relay log counts as the old one",
    options: {
      core: withEvents((event) => {
        if (event.kind !== "server") return event;
        return { ...event, view: { ...event.view, relayLog: null, relayLogLost: null } };
      }),
      flaws: { emptiesFreely: true },
      aim: renamedReceipt,
      shape: { ...threeVoters, careful: true },
    },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 1000,
  },
  {
    name: "an outdated GTID set counts as current",
    options: {
      core: withEvents((event, state) => {
        if (event.kind !== "server") return event;
        const position = compactPositions.union(state.server.position, event.view.position);
        const { received } = state.server;
        return { ...event, view: { ...event.view, position, received, relayLog: null } };
      }),
      flaws: { freezeTrustsEmptied: true },
      aim: emptiedReceipt,
      shape: { ...threeVoters, careful: true },
    },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 1000,
  },
  {
    name: "freezeTrustsEmptied",
    options: {
      flaws: { freezeTrustsEmptied: true },
      aim: emptiedInFreeze,
      shape: { ...threeVoters, careful: true },
    },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 1000,
  },
  {
    name: "the reset of replication in a promotion counts as a loss",
    options: {
      core: withState((state, event) => {
        const { durable, server, role } = state;
        const led = durable.relayLog === null && server.received !== EMPTY_POSITION;
        if (event.kind !== "server" || role === "leader" || !led) return state;
        return { ...state, durable: { ...durable, relayLog: { name: "relay1", file: 1 } } };
      }),
      aim: briefLeader,
      shape: { ...threeVoters, careful: true, lost: [2] },
    },
    foundBy: ["liveness"],
    seedsMax: 300,
  },
  {
    name: "a leader waits forever for a marker that no replica can receive",
    options: {
      core: onMessage("heartbeatReply", (reply) => ({ ...reply, position: EMPTY_POSITION })),
      aim: () => [],
      shape: { ...threeVoters, careful: true, rivals: true },
    },
    foundBy: ["liveness"],
    seedsMax: 20,
  },
  {
    name: "an idle node acknowledges",
    options: {
      core: onEffect("follow", (effect) => {
        const { following } = effect;
        if (following === null) return effect;
        return { ...effect, following: { ...following, acknowledge: true } };
      }),
      aim: idleOnly,
      shape: { hosts: 5, founders: 3, idle: [3, 4] },
    },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 600,
  },
  {
    name: "a disabled node votes",
    options: {
      core: withState((state, event) =>
        event.kind === "disable" || event.kind === "enable"
          ? state
          : { ...state, durable: { ...state.durable, disabled: false } }
      ),
      aim: disabledElection,
      shape: threeVoters,
    },
    foundBy: ["disabledNeverVotes"],
    seedsMax: 300,
  },
  {
    name: "a restart forgets that the node is disabled",
    options: {
      core: withDisk((durable) => ({ ...durable, disabled: false })),
      aim: disabledElection,
      shape: threeVoters,
    },
    foundBy: ["disabledNeverVotes"],
    seedsMax: 600,
  },
  {
    name: "a request for a vote under an older member list is granted",
    options: {
      core: withoutWaitAfterRestart(withEvents((event, state) => {
        if (event.kind !== "received") return event;
        const { message } = event.envelope;
        if (message.kind !== "vote" && message.kind !== "preVote") return event;
        const membership = state.durable.membership ?? message.membership;
        return { ...event, envelope: { ...event.envelope, message: { ...message, membership } } };
      })),
      aim: returnOfTheOldList,
      shape: { hosts: 5, founders: 3, idle: [] },
    },
    foundBy: ["acknowledgedIsKept", "oneLeaderATerm", "oneAcknowledger", "leaderStays"],
    seedsMax: 600,
  },
  {
    name: "a new voter acknowledges before the list that made it one is settled",
    options: {
      core: withState((state) => {
        const { membership } = state.durable;
        if (membership?.newVoter === undefined) return state;
        const { newVoter: _, ...list } = membership;
        return { ...state, durable: { ...state.durable, membership: list } };
      }),
      aim: splitGrowth,
      shape: { hosts: 4, founders: 3, idle: [] },
    },
    foundBy: ["acknowledgedIsKept", "oneAcknowledger"],
    seedsMax: 1500,
  },
  {
    name: "the vote changes before the verifying commit",
    options: {
      core: movesVoteFirst,
      aim: slowGrowth,
      shape: { hosts: 3, founders: 2, idle: [], minAcknowledgements: 0 },
    },
    foundBy: ["acknowledgedIsKept", "oneAcknowledger"],
    seedsMax: 1500,
  },
  {
    name: "a witness votes before the other server must acknowledge",
    options: {
      core: movesVoteFirst,
      aim: (random) => slowGrowth(random, "addWitness"),
      shape: { hosts: 3, founders: 2, idle: [], minAcknowledgements: 0, lateWitnesses: [2] },
    },
    foundBy: ["acknowledgedIsKept", "oneAcknowledger"],
    seedsMax: 1500,
  },
  {
    name: "a node is reserved for two bootstraps",
    options: {
      core: withState((state, event) => {
        if (event.kind !== "received") return state;
        const { message } = event.envelope;
        if (message.kind === "bootstrapReserve") {
          return { ...state, durable: { ...state.durable, bootstrap: null } };
        }
        if (message.kind !== "bootstrapStore" || state.durable.membership !== null) return state;
        const { cluster, members } = message.membership;
        const { from: coordinator } = event.envelope;
        const bootstrap = { cluster, coordinator, members: members.map(({ id }) => id) };
        return { ...state, durable: { ...state.durable, bootstrap } };
      }),
      aim: twoFounders,
      shape: { hosts: 5, founders: 5, idle: [], fresh: true },
    },
    foundBy: ["oneCluster"],
    seedsMax: 600,
  },
  {
    name: "a leader whose server was restarted keeps leading",
    options: {
      aim: restartedLeader,
      core: withEvents((event, state) => {
        if (event.kind !== "server" || state.role !== "leader") return event;
        const { incarnation } = state.durable;
        const seen = { incarnation, open: true, writable: true, health: "alive" as const };
        return { ...event, view: { ...event.view, ...seen } };
      }),
    },
    foundBy: ["liveness", "oneAcknowledger", "acknowledgedIsKept"],
    seedsMax: 300,
  },
  {
    name: "extra transactions are judged again with every heartbeat",
    options: {
      core: withState((state, event) =>
        event.kind === "received" && event.envelope.message.kind === "heartbeat"
          ? { ...state, durable: { ...state.durable, lastLeader: null }, following: null }
          : state
      ),
    },
    foundBy: ["liveness"],
    seedsMax: 400,
  },
  {
    name: "binlogUnsynced",
    options: { flaws: { binlogUnsynced: true }, aim: briefPowerLoss },
    foundBy: ["numberedOnce", "acknowledgedIsKept"],
    seedsMax: 300,
  },
  {
    name: "errantCounts",
    options: { flaws: { errantCounts: true }, aim: localCommits, shape: threeVoters },
    foundBy: ["liveness"],
    seedsMax: 100,
  },
  {
    name: "a node does not report its errant transactions",
    options: {
      core: onEffect("reply", (effect) => {
        const { message } = effect;
        if (message.kind !== "heartbeatReply") return effect;
        return { ...effect, message: { ...message, errant: false } };
      }),
      aim: givenUpHandover,
      shape: threeVoters,
    },
    foundBy: ["liveness"],
    seedsMax: 600,
  },
  {
    name: "fenceLies",
    options: { flaws: { fenceLies: true } },
    foundBy: ["oneAcknowledger", "acknowledgedIsKept", "liveness"],
    seedsMax: 100,
  },
  {
    name: "opensHalf",
    options: { flaws: { opensHalf: true } },
    foundBy: ["liveness"],
    seedsMax: 3,
  },
  {
    name: "changesBesideStopped",
    options: {
      flaws: { changesBesideStopped: true },
      aim: restartWithBacklog,
      shape: { ...threeVoters, careful: true, lost: [0] },
    },
    foundBy: ["acknowledgedIsKept", "liveness"],
    seedsMax: 300,
  },
  {
    name: "arrangesNothing",
    options: {
      flaws: { arrangesNothing: true },
      aim: slowGrowth,
      shape: { hosts: 3, founders: 2, idle: [], minAcknowledgements: 0 },
    },
    foundBy: ["acknowledgedIsKept", "oneAcknowledger"],
    seedsMax: 1000,
  },
  {
    name: "a removal does not lock the account",
    options: {
      flaws: { removesWithoutLock: true },
      aim: deadRemoval,
      shape: { hosts: 4, founders: 4, idle: [] },
    },
    foundBy: ["acknowledgedIsKept"],
    seedsMax: 1500,
  },
];
