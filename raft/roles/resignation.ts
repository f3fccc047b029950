/** The end of a leadership: the resignation, and the fence of the server. */
import type { Effect } from "../model/effect.ts";
import { type Fencing, hasMarker, type Leader, type State } from "../model/state.ts";
import type { Config, Durable, Millis } from "../model/types.ts";
import { sinceElection } from "../data/resigned.ts";
import { hasAnswered } from "./peer_status.ts";
import {
  commonOf,
  persisting,
  persistingInBackground,
  type Step,
  toAll,
  verdict,
} from "./common.ts";
import { otherVoters } from "../model/quorum.ts";
import type { Reason } from "../model/reason.ts";
import { reasonMessage } from "../model/reason_messages.ts";
import { successionMs } from "../model/timing.ts";

/**
 * Resigns and starts looking for a successor. The resignation is persisted before it is announced,
 * so this node never leads the term again.
 */
export function resign(
  config: Config,
  state: Leader,
  how: { readonly at: Millis; readonly why: Reason },
): Step {
  const { term } = state.durable;
  const durable: Durable = { ...state.durable, resigned: term };
  if (staysLeaderInPause(state)) {
    const [demoting, effects] = fenceServer({ ...state, durable }, how.why);
    return [demoting, [persisting(durable), ...effects]];
  }
  const others = otherVoters(durable.membership, config.id);
  const unreachable = others.filter((id) => !hasAnswered(config, state, { id, at: how.at }));
  // An interim leader counts too: it waited until no host had the virtual IP.
  const writable = hasMarker(state);
  const decideAt = how.at + successionMs(config);
  const yielded = how.why.name === "successor_sooner" &&
    { yielded: { to: how.why.node, vipReleased: state.vipReleased === true } };
  const succession = { term, replies: {}, decideAt, unreachable, writable, ...yielded };
  const resigned: Leader = { ...state, durable, succession };
  const [next, effects] = fenceServer(resigned, how.why);
  const announcements = toAll(others, {
    kind: "resign",
    term,
    executed: sinceElection(config, state),
  });
  // The fence of a healthy server starts first, while the replicas acknowledge its last commits.
  const ordered = isOrderly(how.why)
    ? [...effects, ...announcements]
    : [...announcements, ...effects];
  return [next, [persisting(durable), ...ordered]];
}

/** Whether a leader that resigns for this reason has a healthy server and connected replicas. */
export function isOrderly({ name }: Pick<Reason, "name">): boolean {
  return name === "successor_missing" || name === "virtual_ip_unreachable";
}

/** During a pause no successor is named: the leader is elected again once its server is back. */
export function staysLeaderInPause({ paused, stage, transfer, pendingRequest }: Leader): boolean {
  return paused && stage === "leading" && transfer === null && pendingRequest?.kind !== "leave";
}

/** Fences the server. Until that is done, the node grants no vote and follows no leader. */
export function fenceServer(state: State, why: Reason): Step {
  const op = state.op + 1;
  const pending = state.role === "leader" ? pendingRequests(state, why) : [];
  // The next agent process must finish this fence. A resignation is on disk already, and has that effect.
  const { resumable, ...rest } = state.durable;
  const revokes = resumable?.term === rest.term && rest.resigned < rest.term;
  const written = revokes ? [persistingInBackground(rest)] : [];
  const next: Fencing = {
    ...commonOf(state),
    durable: revokes ? rest : state.durable,
    op,
    receiverStopped: null,
    following: null,
    role: "fencing",
    fenceOp: op,
    pollDeadline: null,
    vipReleased: false,
    reason: why,
    why,
  };
  // Do not log a retry for the same reason.
  const again = state.role === "fencing" && reasonMessage(state.reason) === reasonMessage(why);
  const logged = { kind: "log", message: `fencing MySQL: ${reasonMessage(why)}` } as const;
  return [next, [
    { kind: "fence", op, reason: why },
    ...(again ? [] : [logged]),
    ...pending,
    ...written,
  ]];
}

/** Refuses the requests that are waiting for this leader. */
function pendingRequests(state: Leader, reason: Reason): readonly Effect[] {
  const refused = { name: "leader_resigned", cause: reason } as const;
  const effects: Effect[] = [];
  if (state.transfer?.takeover) {
    const message = verdict(state, refused);
    effects.push({ kind: "reply", request: state.transfer.takeover, message });
  }
  if (state.change?.request) {
    effects.push({ kind: "answer", request: state.change.request, refused });
  }
  return effects;
}
