/** Injected bugs in the rules that keep a later term from deposing a leader that has a quorum. */
import { campaign } from "../../raft/roles/candidate.ts";
import { toFollower } from "../../raft/roles/common.ts";
import type { Event } from "../../raft/model/event.ts";
import { type Core, realCore } from "./core.ts";
import type { InjectedBug } from "./injected.ts";
import { withState } from "./injected_core.ts";
import { profiles } from "./profiles.ts";

const deposed = { foundBy: ["leaderStays"], seedsMax: 5_000 } as const;

const skipsPreVote: Core = {
  ...realCore,
  step(config, state, event) {
    const [next, effects] = realCore.step(config, state, event);
    const answers = effects.some((one) => one.kind === "reply" && one.message.kind === "voteReply");
    if (!answers || state.role !== "follower" || next.role !== "candidate") return [next, effects];
    const { at } = event;
    const voter = toFollower(config, next, { at, why: { name: "vote_interrupted" } });
    const [candidate, requests] = campaign(config, voter, { at, ask: false });
    return [candidate, [...effects.filter(({ kind }) => kind !== "send"), ...requests]];
  },
};

const forgetsPreVote: Core = {
  ...realCore,
  step(config, state, event) {
    const [next, effects] = realCore.step(config, state, event);
    const isLater = state.role !== "candidate" || preVoteTerm(event) > state.term;
    if (preVoteTerm(event) === 0 || !isLater || state.role === "leader") return [next, effects];
    return [state, effects.filter(({ kind }) => kind === "reply")];
  },
};

export const electionBugs: readonly InjectedBug[] = [
  {
    name: "a voter with more data than the candidate campaigns without a pre-vote",
    options: { ...profiles.returnInElection, core: skipsPreVote },
    ...deposed,
  },
  {
    name: "a voter grants a pre-vote while its candidate may still win",
    options: { core: withState((state) => ({ ...state, awaitsWinnerUntil: -Infinity })) },
    ...deposed,
  },
  {
    name: "a node takes part in an earlier term after granting a pre-vote",
    options: { core: forgetsPreVote },
    ...deposed,
  },
];

/** 0 for any other event. */
function preVoteTerm(event: Event): number {
  if (event.kind !== "received") return 0;
  const { message } = event.envelope;
  return message.kind === "preVote" ? message.term : 0;
}
