/** What operators (and a stop signal) ask of a node: stand, leave, be switched off and on again. */
import type { OperatorRequest } from "./event.ts";
import type { Follower, Leader, State } from "./state.ts";
import type { Config } from "./types.ts";
import { campaign, yieldToRival } from "./candidate.ts";
import { changeMember } from "./change.ts";
import { finishRequest, persisting, pointAt, type Step, toAll } from "./common.ts";
import { beginTransfer, leaveDemoted, transferCandidate } from "./transfer.ts";
import { onPauseRequest } from "./pause.ts";
import { divergedBy } from "./errant.ts";
import { readOnlyPolicy } from "./priority.ts";
import type { Reason } from "./reason.ts";
import { keepsLeading } from "./resume.ts";

/** Takes up a wish. Each is answered exactly once, now or when it came true or did not. */
export function onOperatorRequest(config: Config, state: State, event: OperatorRequest): Step {
  const { request } = event;
  switch (event.kind) {
    case "stand":
      return stand(config, state, event);
    case "leave":
      return leave(config, state, event);
    case "changeMember":
      if (state.role === "leader") return changeMember(config, state, event);
      return refuse(state, request, { name: "not_leading", role: state.role });
    case "pause":
      return onPauseRequest(config, state, event);
    case "disable":
      return disable(config, state, event);
    case "enable":
      return switched(config, state, { disabled: false, request });
  }
}

function refuse(state: State, request: number, refused: Reason): Step {
  return [state, [{ kind: "answer", request, refused }]];
}

/**
 * Neither votes nor acknowledges any more. A leader hands over first and is switched off once its
 * successor is open; when nobody can take over it stays what it is.
 */
function disable(config: Config, state: State, event: OperatorRequest): Step {
  const { request, at } = event;
  if (state.role === "candidate") {
    const [follower, answers] = yieldToRival(config, state, { at, why: { name: "disabled" } });
    const [next, effects] = switched(config, follower, { disabled: true, request });
    return [next, [...answers, ...effects]];
  }
  if (state.role !== "leader") return switched(config, state, { disabled: true, request });
  if (state.wish !== null) return refuse(state, request, { name: "request_pending" });
  const found = transferCandidate(config, state, at);
  if ("because" in found) {
    const { because } = found;
    return refuse(state, request, { name: "successor_missing", because, wish: "disable" });
  }
  const wish = { kind: "disable", request, giveUpAt: at + 2 * config.handoverMs } as const;
  return beginTransfer(config, { ...state, wish }, { candidate: found.id, takeover: null, at });
}

/** The switch is on disk before it is answered; a switched acknowledgement restarts the receiver. */
function switched(
  config: Config,
  state: State,
  to: { readonly disabled: boolean; readonly request: number },
): Step {
  const { disabled, request } = to;
  const durable = { ...state.durable, disabled };
  const next: State = { ...state, durable };
  const [pointed, effects] = next.following === null
    ? [next, []]
    : pointAt(config, next, next.following);
  return [pointed, [persisting(durable), ...effects, { kind: "answer", request, refused: null }]];
}

/** Somebody else leads and is open: a leader that waited for that may leave, or be switched off. */
export function onSuccessorReady(config: Config, state: State): Step {
  if (state.wish?.kind !== "disable") {
    return finishRequest(state, { kind: "leave", refused: null });
  }
  const { request } = state.wish;
  return switched(config, { ...state, wish: null }, { disabled: true, request });
}

/** This node had to close its server, or leads again: whoever waited for a hand-over is told. */
export function onTransferFailed(state: State): Step {
  const refused = { name: "successor_not_found" } as const;
  const [left, answers] = finishRequest(state, { kind: "leave", refused });
  const [next, more] = finishRequest(left, {
    kind: "disable",
    refused: { name: "handover_failed" },
  });
  return [next, [...answers, ...more]];
}

/** "Try to become leader": through the present leader when there is one, else by an election. */
function stand(config: Config, state: State, event: OperatorRequest): Step {
  const { request, at } = event;
  const closed = divergedBy(config, state.server) ?? readOnlyPolicy(config);
  if (state.role === "leader") {
    const refused = state.stage === "leading" ? null : closed;
    return [state, [{ kind: "answer", request, refused }]];
  }
  if (state.role === "fencing") return refuse(state, request, { name: "server_closing" });
  if (state.role === "candidate") return refuse(state, request, { name: "election_pending" });
  if (state.wish !== null) return refuse(state, request, { name: "request_pending" });
  // Where nobody leads, its data may be what the others need; see interim.ts.
  if (closed !== null && state.leader !== null) return refuse(state, request, closed);
  const wish = { kind: "stand", request, giveUpAt: at + 2 * config.handoverMs } as const;
  const wishing: Follower = { ...state, wish };
  if (state.leader === null) return campaign(config, wishing, { at, ask: true });
  const takeover = { kind: "takeover", term: state.leader.term } as const;
  return [wishing, toAll([state.leader.id], takeover)];
}

/** The agent is told to stop: a leader hands over first, but in a pause, where it will lead on. */
function leave(config: Config, state: State, event: OperatorRequest & { kind: "leave" }): Step {
  const { request, at } = event;
  if (event.serverStays && keepsLeading(state)) {
    return [state, [{ kind: "answer", request, refused: null }]];
  }
  const wish = { kind: "leave", request, giveUpAt: at + config.handoverMs } as const;
  const refused = { name: "agent_stopping" } as const;
  const [free, told] = state.wish === null
    ? [state, []] as const
    : finishRequest(state, { kind: state.wish.kind, refused });
  if (free.role === "fencing") return [{ ...free, wish }, told];
  if (free.role !== "leader") return [free, [...told, { kind: "answer", request, refused: null }]];
  const leaving: Leader = { ...free, wish };
  // A hand-over that is under way is as good; where it is given up, the server is closed.
  if (free.handover !== null) return [leaving, told];
  const found = transferCandidate(config, free, at);
  const [next, effects] = "because" in found
    ? leaveDemoted(config, leaving, { at, because: found.because })
    : beginTransfer(config, leaving, { candidate: found.id, takeover: null, at });
  return [next, [...told, ...effects]];
}
