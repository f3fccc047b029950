/**
 * The agent of a leader is started anew in a pause. Nobody else was elected meanwhile, or it hears so with the
 * first answers: so it leads its term on, and nothing of its server is closed. An election would have to freeze it.
 */
import type { Event } from "./event.ts";
import type { Fencing, Leader, State } from "./state.ts";
import type { Config, Durable, Millis, NodeId, ServerView } from "./types.ts";
import { commonOf, type Step } from "./common.ts";
import { beginning, fenceServer, heartbeats } from "./leader.ts";
import { sameRun } from "./restart.ts";

/** A server that is not seen for so long after the start is closed, as without a pause. */
const lookMs = 5_000;

/**
 * Did this node lead when its agent ended, and may it go on? `date` is the time by the wall clock. Under a list that
 * is not settled the lists before it may still elect, and nobody remembers them here.
 */
export function mayResume(id: NodeId, durable: Durable, date: Millis): boolean {
  const { pause, lastLeader, term, votedFor, resigned, disabled, membership } = durable;
  const settled = membership !== null && membership.unsettled !== true;
  return pause !== null && date < pause.until && settled && !disabled &&
    lastLeader?.id === id && lastLeader.term === term && votedFor === id && resigned < term;
}

/** Nothing is closed and nothing is promised until the server was looked at. */
export function beginResume(state: State, at: Millis): Step {
  const because = { name: "agent_returns" } as const;
  const waiting: Fencing = {
    ...commonOf(state),
    role: "fencing",
    fenceOp: 0,
    lookBy: at + lookMs,
    released: false,
    because,
    why: because,
  };
  return [waiting, []];
}

/** The first look: an open server of the same run was open all the time, and leads on. */
export function onResumed(
  config: Config,
  state: Fencing,
  { view, at }: Event & { readonly kind: "server" },
): Step {
  if (view.health === "unknown") return [state, []];
  const may = mayResume(config.id, state.durable, at + state.dateAhead);
  if (!may || !isOpenStill(state.durable, view)) return onResumeFailed({ ...state, server: view });
  const leader: Leader = {
    ...commonOf(state),
    server: view,
    leaderHeardAt: at,
    ...beginning(config, at),
    stage: "leading",
    votes: {},
    promoteOp: 0,
    // As at the election: what was written since then is its own.
    base: { position: state.durable.promised, origin: view.origin },
    acks: {},
  };
  const { term } = state.durable;
  const sentence = `resumed leading term ${term}: MySQL stayed writable`;
  return [leader, [
    { kind: "leadOn", term },
    ...heartbeats(config, leader, at),
    { kind: "log", sentence },
  ]];
}

/** As at every start without a pause. */
export function onResumeFailed(state: Fencing): Step {
  return fenceServer(state, { name: "agent_started", witness: false });
}

/** Does the server stay open if the agent is stopped now? The next one leads on. */
export function keepsLeading(state: State): boolean {
  if (state.role === "fencing") return state.lookBy !== null;
  return state.role === "leader" && state.paused && state.stage === "leading" &&
    state.handover === null;
}

function isOpenStill({ incarnation }: Durable, view: ServerView): boolean {
  const sees = view.health === "alive" || view.health === "blocked";
  return sees && view.writable && incarnation !== null && sameRun(incarnation, view.incarnation);
}
