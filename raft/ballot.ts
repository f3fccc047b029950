/** Questions that wait for the frozen server, and their answers. */
import type { Effect } from "./effect.ts";
import type { OperationDone } from "./event.ts";
import type { Ballot, Follower } from "./state.ts";
import type { Config, Millis, Position } from "./types.ts";
import { type Policy, policyField } from "./priority.ts";
import type { Reason } from "./reason.ts";
import { reportedIneligibility } from "./reason_messages.ts";
import { failureOf, refuseVote, type Step, withWhy } from "./common.ts";
import { checkAgainstLeader } from "./heartbeat.ts";
import { binding } from "./held.ts";
import { ineligibleReason } from "./eligibility.ts";
import { isFrozen } from "./restart.ts";
import { decideVote } from "./voting.ts";

/** The server is frozen (or could not be): the waiting question gets its answer. */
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
  return tellResigned(config, known, { ballot, at: event.at });
}

/** Tells a resigned leader what is held here; a vote that came in meanwhile is decided after it. */
function tellResigned(
  config: Config,
  known: Follower,
  told: { readonly ballot: Ballot; readonly at: Millis },
): Step {
  const { ballot, at } = told;
  const reply = resignReply(known, ballot, {
    ...policyField(config),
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
  what: Policy & {
    readonly held: Position | undefined;
    readonly unfit: Reason | null;
  },
): readonly Effect[] {
  if (ballot.asked.kind !== "resign" || ballot.request === null) return [];
  const { term } = ballot.asked;
  const { held = state.server.held, unfit, ...preference } = what;
  const { unapplied, trouble } = state.server;
  const told = { term, held, unapplied, ...preference, trouble, ...reportedIneligibility(unfit) };
  const message = { kind: "resignReply", ...told } as const;
  return [{ kind: "reply", request: ballot.request, message }];
}

/** The server could not be frozen: no vote, and nothing known. */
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
    const no = { request: ask.request, term: ask.vote.term, refused: because };
    effects.push(refuseVote(state, no));
  }
  return [withWhy(state, because), effects];
}
