/** Answers the requests that had to wait until the replication receiver was stopped. */
import type { Effect } from "./effect.ts";
import type { OperationDone } from "./event.ts";
import type { Ballot, Follower } from "./state.ts";
import type { Config, Millis, Position } from "./types.ts";
import { lagField, type Policy, policyField } from "./priority.ts";
import type { Reason } from "./reason.ts";
import { reportedIneligibility } from "./reason_messages.ts";
import { failureOf, refuseVote, type Step, withWhy } from "./common.ts";
import { checkAgainstLeader } from "./heartbeat.ts";
import { binding } from "./held.ts";
import { ineligibleReason } from "./eligibility.ts";
import { isFrozen } from "./restart.ts";
import { decideVote } from "./voting.ts";

/** Answers the waiting request after the receiver has stopped, or has failed to stop. */
export function ballotFrozen(config: Config, state: Follower, event: OperationDone): Step {
  const ballot = state.ballot;
  if (ballot === null || ballot.op !== event.op) return [state, []];
  const idle: Follower = { ...state, ballot: null };
  if (!isFrozen(state, event)) {
    return answerUnfrozen(idle, ballot, { name: "freeze_failed", because: failureOf(event) });
  }
  const frozen = { held: event.held, incarnation: event.incarnation };
  const known: Follower = { ...idle, frozen };
  if (ballot.asked.kind === "vote") {
    const { from, vote } = ballot.asked;
    const request = ballot.request ?? 0;
    return decideVote(config, known, { from, vote, request, at: event.at });
  }
  if (ballot.asked.kind === "follow") {
    const { heartbeat, from } = ballot.asked;
    return checkAgainstLeader(config, known, { heartbeat, from, request: null, at: event.at });
  }
  return answerResigned(config, known, { ballot, at: event.at });
}

/**
 * Reports the GTID set to a resigned leader, then decides any vote request that arrived meanwhile.
 */
function answerResigned(
  config: Config,
  known: Follower,
  waiting: { readonly ballot: Ballot; readonly at: Millis },
): Step {
  const { ballot, at } = waiting;
  const reply = resignReply(known, ballot, {
    ...policyField(config, known.server),
    held: binding(config, known, known.frozen?.held ?? known.server.held),
    unfit: ineligibleReason(config, known),
  });
  if (ballot.next === null) return [known, reply];
  const [after, effects] = decideVote(config, known, { ...ballot.next, at });
  return [after, [...reply, ...effects]];
}

function resignReply(
  state: Follower,
  ballot: Ballot,
  report: Policy & {
    readonly held: Position | undefined;
    readonly unfit: Reason | null;
  },
): readonly Effect[] {
  if (ballot.asked.kind !== "resign" || ballot.request === null) return [];
  const { term } = ballot.asked;
  const { held = state.server.held, unfit, ...preference } = report;
  const { trouble } = state.server;
  const waiting = {
    term,
    held,
    ...lagField(state.server),
    ...preference,
    trouble,
    ...reportedIneligibility(unfit),
  };
  const message = { kind: "resignReply", ...waiting } as const;
  return [{ kind: "reply", request: ballot.request, message }];
}

/**
 * The receiver could not be stopped, so votes are refused and the node reports itself ineligible.
 */
function answerUnfrozen(
  state: Follower,
  ballot: Ballot,
  because: Reason,
): Step {
  const effects: Effect[] = [
    ...resignReply(state, ballot, { held: undefined, unfit: because }),
  ];
  const { asked, request, next } = ballot;
  const first = asked.kind === "vote" && request !== null ? { vote: asked.vote, request } : null;
  for (const ask of [first, next]) {
    if (ask === null) continue;
    const refusal = { request: ask.request, term: ask.vote.term, refused: because };
    effects.push(refuseVote(state, refusal));
  }
  return [withWhy(state, because), effects];
}
