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
import { requiredOfCandidate } from "./held.ts";
import { ineligibleReason } from "./eligibility.ts";
import { isReceiverStopped } from "./restart.ts";
import { decideVote } from "./voting.ts";

/** Answers the waiting request after the receiver has stopped, or has failed to stop. */
export function onBallotReceiverStopped(
  config: Config,
  state: Follower,
  event: OperationDone,
): Step {
  const ballot = state.ballot;
  if (ballot === null || ballot.op !== event.op) return [state, []];
  const idle: Follower = { ...state, ballot: null };
  if (!isReceiverStopped(state, event)) {
    return refuseBallot(idle, ballot, { name: "freeze_failed", because: failureOf(event) });
  }
  const receiverStopped = { position: event.position, incarnation: event.incarnation };
  const known: Follower = { ...idle, receiverStopped };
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
    position: requiredOfCandidate(
      config,
      known,
      known.receiverStopped?.position ?? known.server.position,
    ),
    ineligible: ineligibleReason(config, known),
  });
  if (ballot.next === null) return [known, reply];
  const [after, effects] = decideVote(config, known, { ...ballot.next, at });
  return [after, [...reply, ...effects]];
}

function resignReply(
  state: Follower,
  ballot: Ballot,
  report: Policy & {
    readonly position: Position | undefined;
    readonly ineligible: Reason | null;
  },
): readonly Effect[] {
  if (ballot.asked.kind !== "resign" || ballot.request === null) return [];
  const { term } = ballot.asked;
  const { position = state.server.position, ineligible, ...preference } = report;
  const { healthWarning } = state.server;
  const waiting = {
    term,
    position,
    ...lagField(state.server),
    ...preference,
    healthWarning,
    ...reportedIneligibility(ineligible),
  };
  const message = { kind: "resignReply", ...waiting } as const;
  return [{ kind: "reply", request: ballot.request, message }];
}

/**
 * The receiver could not be stopped, so votes are refused and the node reports itself ineligible.
 */
function refuseBallot(
  state: Follower,
  ballot: Ballot,
  because: Reason,
): Step {
  const effects: Effect[] = [
    ...resignReply(state, ballot, { position: undefined, ineligible: because }),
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
