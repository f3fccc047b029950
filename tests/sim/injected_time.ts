/** Injected bugs in the timing rules: late replies, leases and the virtual IP. */
import type { Event } from "../../raft/model/event.ts";
import type { InjectedBug } from "./injected.ts";
import { onEffect, onMessage, withEvents, withoutWaitAfterRestart } from "./injected_core.ts";
import {
  deadAgents,
  deadInTheDark,
  failedSuccessor,
  frozenCommand,
  lateVotes,
  restartedVoter,
  takenInPause,
} from "./injected_time_faults.ts";
import { isolatedAmongFaster } from "./mixed_timings.ts";
import { threeVoters } from "./shape.ts";

export const timingBugs: readonly InjectedBug[] = [
  {
    name: "a vote of an older term counts in the present one",
    options: {
      core: onMessage("voteReply", (reply, { state }) => ({ ...reply, term: state.durable.term })),
      aim: lateVotes,
      shape: threeVoters,
    },
    foundBy: ["oneLeaderATerm", "acknowledgedIsKept", "oneAcknowledger"],
    seedsMax: 600,
  },
  {
    name: "the lease is longer than the election timeout",
    options: { configure: (config) => ({ ...config, leaseMs: 2 * config.electionMs }) },
    foundBy: ["leaseEnds"],
    seedsMax: 300,
  },
  {
    name: "the lease ignores a voter with a shorter timing",
    options: { ...isolatedAmongFaster, flaws: { leaseIgnoresVoters: true } },
    foundBy: ["leaseEnds"],
    seedsMax: 100,
  },
  {
    name: "the virtual IP ignores a voter with a shorter timing",
    options: { ...isolatedAmongFaster, flaws: { addressIgnoresVoters: true } },
    foundBy: ["oneAddress"],
    seedsMax: 100,
  },
  {
    name: "the lease runs from the answers",
    options: { core: withEvents(sentWhenAnswered), aim: lateVotes, shape: threeVoters },
    foundBy: ["leaseEnds", "oneAddress"],
    seedsMax: 600,
  },
  {
    name: "addressKept",
    options: { flaws: { addressKept: true } },
    foundBy: ["oneAddress"],
    seedsMax: 300,
  },
  {
    name: "addressUnverified",
    options: { flaws: { addressUnverified: true }, aim: deadInTheDark },
    foundBy: ["oneAddress"],
    seedsMax: 300,
  },
  {
    name: "addressTakenAtOnce",
    options: { flaws: { addressTakenAtOnce: true }, aim: deadAgents },
    foundBy: ["oneAddress"],
    seedsMax: 300,
  },
  {
    name: "a transfer grant always says that the virtual IP is free",
    options: {
      core: onMessage("transferGrant", (grant) => ({ ...grant, vipReleased: true })),
      aim: failedSuccessor,
      shape: { ...threeVoters, hosts: 5, founders: 5 },
    },
    foundBy: ["oneAddress"],
    seedsMax: 100,
  },
  {
    name: "addressBroughtBack",
    options: { flaws: { addressBroughtBack: true }, aim: frozenCommand },
    foundBy: ["oneAddress"],
    seedsMax: 300,
  },
  {
    name: "a voter that remembers no leader counts as one that heard none for long",
    options: {
      core: withoutWaitAfterRestart(onMessage(
        "voteReply",
        (reply) => ({ ...reply, leaderSilentMs: reply.leaderSilentMs ?? 60_000 }),
      )),
      aim: restartedVoter,
      shape: threeVoters,
    },
    foundBy: ["oneAddress"],
    seedsMax: 300,
  },
  {
    name: "a new leader forgets that the former leader was heard in a pause",
    options: {
      core: onEffect("promote", (effect) => {
        return { ...effect, promotion: { ...effect.promotion, sincePauseMs: null } };
      }),
      aim: takenInPause,
      shape: threeVoters,
    },
    foundBy: ["oneAddress"],
    seedsMax: 300,
  },
];

function sentWhenAnswered(event: Event): Event {
  if (event.kind !== "received" || event.envelope.message.kind !== "heartbeatReply") return event;
  const message = { ...event.envelope.message, sentAt: event.at };
  return { ...event, envelope: { ...event.envelope, message } };
}
